// SPDX-License-Identifier: Apache-2.0
//
// See calendar.h. Uses the types of <chrono>, but reads no clock.
#include "zraft/archive/calendar.h"

#include <charconv>
#include <chrono>
#include <format>

namespace zraft::archive {
namespace {

namespace chrono = std::chrono;

template <class Unit>
chrono::sys_time<Unit> time_point_of(Date date) {
  return chrono::floor<Unit>(chrono::sys_time<chrono::nanoseconds>(chrono::nanoseconds(date.ns)));
}

}  // namespace

std::string stamp_of(Date date) { return std::format("{:%Y%m%dT%H%M%S}Z", time_point_of<chrono::milliseconds>(date)); }

std::optional<Date> parse_stamp(std::string_view stamp) {
  if (stamp.size() != stamp_size) return std::nullopt;
  const auto number = [stamp](std::size_t at, std::size_t digits) {
    unsigned value = 0;
    const std::string_view part = stamp.substr(at, digits);
    std::from_chars(part.begin(), part.end(), value);
    return value;
  };
  const chrono::year_month_day day(chrono::year(static_cast<int>(number(0, 4))), chrono::month(number(4, 2)),
                                   chrono::day(number(6, 2)));
  if (!day.ok()) return std::nullopt;
  const Date date = Date{} + chrono::sys_days(day).time_since_epoch() + chrono::hours(number(9, 2)) +
                    chrono::minutes(number(11, 2)) + chrono::seconds(number(13, 2)) +
                    chrono::milliseconds(number(16, 3));
  return stamp_of(date) == stamp ? std::optional(date) : std::nullopt;
}

std::string utc_text_of(Date date) { return std::format("{:%F %T} UTC", time_point_of<chrono::seconds>(date)); }

Date rounded_up(Date date) { return Date{} + chrono::ceil<chrono::seconds>(chrono::nanoseconds(date.ns)); }

}  // namespace zraft::archive
