// SPDX-License-Identifier: Apache-2.0
//
// Calendar dates for the archive. Log entries carry only cluster time, so the archiver records how cluster time maps to
// its own wall clock.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "zraft/base/time.h"

namespace zraft::archive {

struct Date {
  std::int64_t ns = 0;  // nanoseconds since 1970, in UTC; 0 means that the date is unknown

  friend constexpr auto operator<=>(Date, Date) = default;
  friend constexpr Duration operator-(Date a, Date b) { return Instant{a.ns} - Instant{b.ns}; }
  friend constexpr Date operator+(Date a, Duration b) { return {saturating::add(a.ns, b.ns)}; }
  friend constexpr Date operator-(Date a, Duration b) { return {saturating::subtract(a.ns, b.ns)}; }
};

using Calendar = std::function<Date()>;  // returns the present date; thread-safe

// Converts the cluster times in the entries of one term to dates: date = epoch + cluster time. The exact epoch is
// unknown, so this struct holds a lower and an upper bound for it.
struct Epoch {
  Date earliest;
  Date latest;

  [[nodiscard]] Date earliest_at(ClusterTime time) const { return earliest + Duration::nanoseconds(time.ns); }
  [[nodiscard]] Date latest_at(ClusterTime time) const { return latest + Duration::nanoseconds(time.ns); }
  static void list(auto& self, auto& fields) { fields(self.earliest, self.latest); }
};

// A stamp is a date in the form "20270105T140300.000Z". Stamps sort in date order.
constexpr std::size_t stamp_size = 20;
[[nodiscard]] std::string stamp_of(Date date);
[[nodiscard]] std::optional<Date> parse_stamp(std::string_view stamp);

// "2027-01-05 14:03:00 UTC", without the fraction of the second.
[[nodiscard]] std::string utc_text_of(Date date);
// The first whole second that is not before `date`.
[[nodiscard]] Date rounded_up(Date date);

}  // namespace zraft::archive
