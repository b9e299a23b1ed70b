// SPDX-License-Identifier: Apache-2.0
//
// Parses and prints dates for users. A date without a time zone is in the zone of this process, which TZ can set.
#pragma once

#include <string>

#include "zraft/archive/calendar.h"
#include "zraft/base/result.h"

namespace zraft::cli {

[[nodiscard]] archive::Date present_date();

// Accepts forms such as "2027-01-05 14:03", "2027-01-05T14:03:20Z", "5 Jan 2027 2:03pm Europe/Berlin", the output of
// `date`, "14:03" (today), "yesterday 14:03", "10 minutes ago" and "@1799157780". Never guesses: it refuses "1/5/2027",
// and an hour that the end of summer time repeats. Errors: bad_request.
[[nodiscard]] Result<archive::Date> parse_date(const std::string& text, archive::Date now);

// "2027-01-05 14:03:00 +01:00", in the zone of this process. parse_date() accepts it.
[[nodiscard]] std::string local_text_of(archive::Date date);
// "2027-01-05T13:03:00.000Z"
[[nodiscard]] std::string iso_text_of(archive::Date date);

}  // namespace zraft::cli
