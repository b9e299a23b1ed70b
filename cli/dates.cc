// SPDX-License-Identifier: Apache-2.0
//
// See dates.h. The parser removes each part that it recognizes from the text. What remains must be a time zone.
#include "cli/dates.h"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <format>
#include <functional>
#include <map>
#include <optional>
#include <regex>
#include <stdexcept>
#include <vector>

namespace zraft::cli {
namespace {

namespace chrono = std::chrono;
using archive::Date;
using Parts = std::vector<std::string>;

constexpr std::size_t date_text_max = 100;
constexpr int year_min = 2000;
constexpr int year_max = 2200;
constexpr const char* month_pattern = "(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\\.?";

struct Offset {
  chrono::seconds ahead{};  // offset from UTC
  std::string abbreviation;
};
using Zone = std::function<Offset(chrono::sys_seconds)>;

Offset local_offset(chrono::sys_seconds time) {
  const std::time_t seconds = time.time_since_epoch().count();
  std::tm parts{};
  ::tzset();
  ::localtime_r(&seconds, &parts);
  return {.ahead = chrono::seconds(parts.tm_gmtoff), .abbreviation = parts.tm_zone == nullptr ? "" : parts.tm_zone};
}

chrono::sys_seconds seconds_of(Date date) {
  return chrono::sys_seconds(chrono::floor<chrono::seconds>(chrono::nanoseconds(date.ns)));
}

std::string text_at(Date date, chrono::seconds ahead) {
  const auto minutes = std::abs(ahead.count()) / 60;
  const std::string zone =
      ahead.count() == 0 ? "UTC"
                         : std::format("{}{:02}:{:02}", ahead.count() < 0 ? '-' : '+', minutes / 60, minutes % 60);
  return std::format("{:%F %T} {}", seconds_of(date) + ahead, zone);
}

std::string in_lower_case(std::string text) {
  std::ranges::transform(text, text.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return text;
}

// Removes the first match from the text, and returns its capture groups. Returns an empty list if nothing matches.
Parts take_match(std::string& text, const std::string& pattern) {
  std::smatch match;
  if (!std::regex_search(text, match, std::regex(pattern, std::regex::icase))) return {};
  Parts parts(match.begin(), match.end());
  text = match.prefix().str() + " " + match.suffix().str();
  return parts;
}

int number_of(const std::string& digits) { return digits.empty() ? 0 : std::stoi(digits); }

bool is_blank(const std::string& text) { return text.find_first_not_of(" \t\r\n,") == std::string::npos; }

std::optional<Date> parse_relative(std::string text, Date now) {
  static const std::map<char, double> unit_seconds{{'s', 1}, {'m', 60}, {'h', 3600}, {'d', 86'400}, {'w', 604'800}};
  if (const Parts epoch = take_match(text, R"(^\s*@?(\d{10})(\.\d+)?\s*$)"); !epoch.empty()) {
    return Date{} + Duration::seconds(std::stoll(epoch[1])) + chrono::duration<double>(std::stod("0" + epoch[2]));
  }
  if (!take_match(text, R"(^\s*now\s*$)").empty()) return now;
  if (take_match(text, R"(ago\s*$)").empty()) return std::nullopt;
  const std::string amount =
      R"((\d{1,9}(?:\.\d+)?|\ban?\b)\s*(s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?|w|weeks?)(?![a-z]))";
  std::optional<Date> date;
  for (Parts part = take_match(text, amount); !part.empty(); part = take_match(text, amount)) {
    const double count = std::isdigit(static_cast<unsigned char>(part[1][0])) != 0 ? std::stod(part[1]) : 1;
    date = date.value_or(now) - chrono::duration<double>(count * unit_seconds.at(in_lower_case(part[2])[0]));
  }
  return is_blank(text) ? date : std::nullopt;
}

// Removes a calendar date from the text, and returns it. The year is 0 if the text names none.
std::optional<chrono::year_month_day> take_day(std::string& text) {
  const auto day_of = [](const std::string& year, unsigned month, const std::string& day) {
    return chrono::year(number_of(year)) / chrono::month(month) / chrono::day(static_cast<unsigned>(number_of(day)));
  };
  const auto numbered = [](const std::string& month) { return static_cast<unsigned>(number_of(month)); };
  const auto named = [](const std::string& month) {
    return static_cast<unsigned>(std::string("janfebmaraprmayjunjulaugsepoctnovdec").find(in_lower_case(month)) / 3) +
           1;
  };
  if (const Parts p = take_match(text, R"(\b(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?!\d)[T_-]?)"); !p.empty()) {
    return day_of(p[1], numbered(p[2]), p[3]);
  }
  if (const Parts p = take_match(text, R"(\b(\d\d?)\.(\d\d?)\.(\d{4})\b)"); !p.empty()) {
    return day_of(p[3], numbered(p[2]), p[1]);
  }
  std::string month;
  std::string day;
  if (const Parts p = take_match(text, std::format(R"((?:^|\s)(\d\d?)(?:st|nd|rd|th|\.)? +{})", month_pattern));
      !p.empty()) {
    day = p[1];
    month = p[2];
  } else if (const Parts q = take_match(text, std::format(R"(\b{} +(\d\d?)(?:st|nd|rd|th)?(?![\d:]))", month_pattern));
             !q.empty()) {
    month = q[1];
    day = q[2];
  } else {
    return std::nullopt;
  }
  const Parts year = take_match(text, R"((?:^|\s)(2\d{3})(?![\d:]))");
  return day_of(year.empty() ? "" : year[1], named(month), day);
}

std::optional<chrono::nanoseconds> take_time_of_day(std::string& text, bool& is_valid) {
  Parts p = take_match(text, R"((?:^|\s)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?(?!\d)(?:\s*([ap])\.?m\b\.?)?)");
  if (p.empty()) p = take_match(text, R"((?:^|\s)(\d\d?)()()()\s*([ap])\.?m\b\.?)");
  if (p.empty()) return std::nullopt;
  int hour = number_of(p[1]);
  is_valid = hour < (p[5].empty() ? 24 : 13) && number_of(p[2]) < 60 && number_of(p[3]) < 60;
  if (!p[5].empty()) hour = (hour % 12) + (in_lower_case(p[5]) == "p" ? 12 : 0);
  p[4].resize(9, '0');
  return chrono::hours(hour) + chrono::minutes(number_of(p[2])) + chrono::seconds(number_of(p[3])) +
         chrono::nanoseconds(number_of(p[4]));
}

// Removes a time zone from the text, and returns it; the default is the local zone. An abbreviation such as CST is
// ambiguous, so it is only stored in `abbreviation`, and the caller accepts it only if the local zone uses it.
std::optional<Zone> take_zone(std::string& text, std::string& abbreviation) {
  if (const Parts p = take_match(text, R"((?:utc|gmt)?\s*([+-])(\d\d?)(?::?(\d\d))?(?!\d)(?:\s+[a-z]{2,5}\b)?)");
      !p.empty()) {
    const chrono::seconds ahead = chrono::hours(number_of(p[2])) + chrono::minutes(number_of(p[3]));
    if (ahead > chrono::hours(14)) return std::nullopt;
    return [ahead = p[1] == "-" ? -ahead : ahead](chrono::sys_seconds) {
      return Offset{.ahead = ahead, .abbreviation = {}};
    };
  }
  if (const Parts p = take_match(text, R"([a-z]+(?:/[a-z_-]+)+)"); !p.empty()) {
    try {
      return [zone = chrono::locate_zone(p[0])](chrono::sys_seconds time) {
        return Offset{.ahead = zone->get_info(time).offset, .abbreviation = {}};
      };
    } catch (const std::runtime_error&) {
      return std::nullopt;
    }
  }
  if (!take_match(text, R"(\b(z|utc|gmt)\b)").empty()) return [](chrono::sys_seconds) { return Offset{}; };
  if (const Parts p = take_match(text, R"(\b[a-z]{3,5}\b)"); !p.empty()) abbreviation = in_lower_case(p[0]);
  return local_offset;
}

// Returns the dates at which the local time in `zone` equals `shown`: usually one, but none or two when daylight saving
// time begins or ends.
std::map<Date, Offset> dates_showing(chrono::sys_time<chrono::nanoseconds> shown, const Zone& zone) {
  std::map<Date, Offset> dates;
  for (const int days : {-1, 1}) {
    const chrono::seconds ahead = zone(chrono::floor<chrono::seconds>(shown) + chrono::days(days)).ahead;
    const Date date = Date{} + (shown - ahead).time_since_epoch();
    if (Offset then = zone(seconds_of(date)); then.ahead == ahead) dates.emplace(date, std::move(then));
  }
  return dates;
}

}  // namespace

Date present_date() { return Date{} + chrono::system_clock::now().time_since_epoch(); }

Result<Date> parse_date(const std::string& text, Date now) {
  const auto refusal = [&text](const std::string& why) {
    return fail(Code::bad_request, std::format("the time \"{}\" {}", text.substr(0, date_text_max), why));
  };
  const auto invalid =
      refusal(R"(is invalid; write it like "2027-01-05 14:03", "2027-01-05 14:03:20 +01:00" or "10 minutes ago")");
  if (text.size() > date_text_max) return invalid;
  if (const std::optional<Date> date = parse_relative(text, now)) return *date;
  std::string rest =
      std::regex_replace(text, std::regex(R"((\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d))"), "$1-$2-$3 $4:$5:$6");
  const bool has_weekday = !take_match(rest, R"(^\s*(mon|tue|wed|thu|fri|sat|sun)[a-z]*)").empty();
  take_match(rest, R"(\bat\b)");
  const Parts named_day = take_match(rest, R"(\b(today|yesterday)\b)");
  std::optional<chrono::year_month_day> day = take_day(rest);
  bool is_valid = true;
  const auto time_of_day = take_time_of_day(rest, is_valid);
  std::string abbreviation;
  const std::optional<Zone> zone = take_zone(rest, abbreviation);
  if (!is_valid || !zone || !is_blank(rest) || (day ? !named_day.empty() : !time_of_day || has_weekday)) return invalid;
  const chrono::sys_days today = chrono::floor<chrono::days>(seconds_of(now) + (*zone)(seconds_of(now)).ahead);
  if (!day) day = today - chrono::days(!named_day.empty() && in_lower_case(named_day[1]) == "yesterday" ? 1 : 0);
  if (const chrono::year_month_day present(today); day->year() == chrono::year(0)) {
    const bool is_of_last_year = present.month() / present.day() < day->month() / day->day();
    day = (present.year() - chrono::years(is_of_last_year ? 1 : 0)) / day->month() / day->day();
  }
  if (!day->ok() || day->year() < chrono::year(year_min) || day->year() > chrono::year(year_max)) return invalid;
  auto dates = dates_showing(chrono::sys_days(*day) + time_of_day.value_or(chrono::nanoseconds()), *zone);
  if (dates.empty()) return refusal("does not exist in that zone, because summer time skips it");
  std::erase_if(dates, [&abbreviation](const auto& one) {
    return !abbreviation.empty() && in_lower_case(one.second.abbreviation) != abbreviation;
  });
  if (dates.empty())
    return refusal("names a zone other than the local one; write the zone like +01:00, UTC or Europe/Berlin");
  const auto text_of = [](const auto& one) { return text_at(one.first, one.second.ahead); };
  if (dates.size() == 1) return dates.begin()->first;
  return refusal(std::format(R"(occurs twice, because summer time ends; write "{}" or "{}")", text_of(*dates.begin()),
                             text_of(*dates.rbegin())));
}

std::string local_text_of(Date date) { return text_at(date, local_offset(seconds_of(date)).ahead); }

std::string iso_text_of(Date date) {
  const chrono::sys_time<chrono::nanoseconds> time{chrono::nanoseconds(date.ns)};
  return std::format("{:%FT%T}Z", chrono::floor<chrono::milliseconds>(time));
}

}  // namespace zraft::cli
