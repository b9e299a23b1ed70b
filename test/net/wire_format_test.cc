// SPDX-License-Identifier: Apache-2.0
//
// Compares docs/wire_format.md with the code: each hexadecimal example equals the sample of the same name
// (test/net/samples.cc) and can be decoded. test/kv/format_test.cc does the same for the key-value messages, and
// tools/reference_pages.py keeps the tables of the fields current.
#include <gtest/gtest.h>

#include <set>

#include "test/format_document.h"
#include "test/net/join.h"
#include "test/net/samples.h"
#include "zraft/net/wire.h"

namespace zraft::net::test {
namespace {

const std::string document = "wire_format.md";

using zraft::test::examples_of_document;

TEST(WireFormat, W57_EveryExampleInTheDocumentMatchesItsSample) {
  std::set<std::string> formats_shown;
  for (const auto& [name, bytes] : examples_of_document(document)) {
    if (name.starts_with("kv_")) continue;
    const std::size_t blank = name.find(' ');
    ASSERT_NE(blank, std::string::npos) << name << ": an example is named by its format and its sample";
    const std::string format_name = name.substr(0, blank);
    EXPECT_EQ(hex(bytes), hex(sample(format_name, name.substr(blank + 1)))) << name;
    formats_shown.insert(format_name);
  }
  for (const Format& format : formats()) EXPECT_TRUE(formats_shown.contains(format.name)) << format.name;
}

TEST(WireFormat, EveryExampleInTheDocumentCanBeDecoded) {
  const auto examples = examples_of_document(document);
  for (const Format& format : formats()) {
    for (const auto& [name, bytes] : examples) {
      if (!name.starts_with(format.name + " ")) continue;
      const auto again = format.again(bytes);
      ASSERT_TRUE(again.has_value()) << name << ": " << again.error().text;
      EXPECT_EQ(hex(*again), hex(bytes)) << name;
    }
  }
}

}  // namespace
}  // namespace zraft::net::test
