// SPDX-License-Identifier: Apache-2.0
//
// Times as people type them, in the zone of Berlin.
#include "cli/dates.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace zraft::cli {
namespace {

class Dates : public testing::Test {
 public:
  Dates(const Dates&) = delete;
  Dates& operator=(const Dates&) = delete;
  Dates(Dates&&) = delete;
  Dates& operator=(Dates&&) = delete;

 protected:
  // NOLINTBEGIN(concurrency-mt-unsafe)
  Dates() { ::setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1); }
  ~Dates() override { ::unsetenv("TZ"); }
  // NOLINTEND(concurrency-mt-unsafe)

  [[nodiscard]] std::string parsed(const std::string& text) const {
    const Result<archive::Date> date = parse_date(text, now_);
    return date ? iso_text_of(*date) : date.error().text;
  }

  const archive::Date now_ = archive::parse_stamp("20270105T150000.000Z").value_or(archive::Date{});
};

TEST_F(Dates, AreUnderstoodInManyForms) {
  for (const char* text : {"2027-01-05 14:03",
                           " 2027-1-5  14:03:00\r\n",
                           "2027-01-05T14:03",
                           "2027-01-05-14:03",
                           "2027-01-05T13:03:00Z",
                           "2027-01-05t13:03z",
                           "2027-01-05 13:03 UTC",
                           "2027-01-05T15:03:00+02:00",
                           "2027-01-05 08:03 -0500",
                           "2027-01-05 18:33 GMT+5:30",
                           "2027/01/05 14:03",
                           "05.01.2027 14:03",
                           "5.1.2027, 14:03",
                           "14:03",
                           "today at 14:03",
                           "2:03 PM",
                           "2:03p.m.",
                           "5 Jan 2027 14:03",
                           "January 5th, 2027 at 2:03pm",
                           "Jan  5 14:03:00",
                           "Tue Jan  5 14:03:00 CET 2027",
                           "Tue, 05 Jan 2027 13:03:00 GMT",
                           "Tue 2027-01-05 14:03:00 CET",
                           "2027-01-05 14:03:00 +0100 CET",
                           "20270105T130300Z",
                           "20270105T130300.000Z",
                           "@1799154180",
                           "117 minutes ago",
                           "1h57m ago",
                           "1 hour, 57 min ago",
                           "2027-01-05 08:03 America/New_York"}) {
    EXPECT_EQ(parsed(text), "2027-01-05T13:03:00.000Z") << text;
  }
  EXPECT_EQ(parsed("Dec 31 23:50"), "2026-12-31T22:50:00.000Z");
  EXPECT_EQ(parsed("yesterday 12:30 am"), "2027-01-03T23:30:00.000Z");
  EXPECT_EQ(parsed("2027-01-05"), "2027-01-04T23:00:00.000Z");
  EXPECT_EQ(parsed("2027-07-05 14:03:20,25"), "2027-07-05T12:03:20.250Z");
  EXPECT_EQ(parsed("an hour ago"), "2027-01-05T14:00:00.000Z");
  EXPECT_EQ(parsed("2027-10-31 02:30 CEST"), "2027-10-31T00:30:00.000Z");
  EXPECT_EQ(local_text_of(now_), "2027-01-05 16:00:00 +01:00");
  EXPECT_EQ(parse_date(local_text_of(now_), archive::Date{}), now_);
}

TEST_F(Dates, AreNeverGuessed) {
  for (const char* text : {"", "soon", "1/5/2027 14:03", "2027-02-30 14:03", "2027-01-05 24:03", "2027-01-05 14",
                           "14:03 pm", "14.03", "12345", "5 minutes", "2 months ago", "monday 14:03", "yesterday",
                           "14:03 +99", "14:03 Mars/Base", "99999999999999999999 s ago", "9999-01-01", "14:03 14:04"}) {
    EXPECT_TRUE(parsed(text).contains("is invalid; write it like")) << text << ": " << parsed(text);
  }
  EXPECT_TRUE(parsed("2027-01-05 14:03 CST").contains("other than the local one"));
  EXPECT_TRUE(parsed("2027-03-28 02:30").contains("does not exist"));
  EXPECT_TRUE(parsed("2027-10-31 02:30").contains(R"("2027-10-31 02:30:00 +02:00" or "2027-10-31 02:30:00 +01:00")"));
}

}  // namespace
}  // namespace zraft::cli
