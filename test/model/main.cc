// SPDX-License-Identifier: Apache-2.0
//
// zraft-model: the model checker of the core (docs/testing.md). Prints a row for each search, and after a failure the
// sequence that leads to it. It takes names of profiles (profiles.cc), features joined by `+` (features.cc), or bounds
// (bounds.h). Commands that prepare the first state (script.h) may follow the bounds, each after a comma:
//
//   zraft-model --states 200000 leases+wipe+hasty
//   zraft-model "members=12 terms=3 lose=1 length=4,timeout 1,settle"
#include <malloc.h>
#include <unistd.h>

#include <cctype>
#include <csetjmp>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <string>
#include <vector>

#include "test/model/features.h"
#include "test/model/leaps.h"
#include "test/model/walks.h"

namespace zraft::model {
namespace {

constexpr const char* usage = R"(usage: zraft-model [OPTION...] WHAT...
  quick, large            run the written profiles of seconds, or of minutes
  NAME                    run one of them (test/model/profiles.cc)
  pairs, triples          run a generated profile for each two or three features (test/model/features.cc)
  FEATURE+FEATURE...      run the generated profile for these
  "BOUNDS[,COMMAND...]"   search within these bounds (test/model/bounds.h), after the commands (script.h)
  --states N              the size of each generated search (default: 1000)
  --part K/N              run only every Nth search, from the Kth on
  --go-on                 do not stop at the first broken law
  --minutes N             limit the processor time of all searches together (default: 30)
  --gigabytes N           limit the memory (default: 8)
Exits with 1 if a law is broken, and with 3 if a limit has stopped a search.
)";

struct Options {
  double minutes = 30;
  double gigabytes = 8;
  std::size_t states = 1000;
  std::size_t part = 1;
  std::size_t parts = 1;
  bool goes_on = false;
};

sigjmp_buf aborted;

// Turns a failed CHECK or a null pointer in the core into a failed search. A step works on a copy of its member, so the
// search stays intact and can print the transcript.
void on_abort(int /*signal*/) {
  siglongjmp(aborted, 1);  // NOLINT(bugprone-signal-handler): the signal is caused by this thread
}

double seconds() { return static_cast<double>(std::clock()) / CLOCKS_PER_SEC; }

double gigabytes() {
  double pages = 0;
  double resident = 0;
  std::ifstream("/proc/self/statm") >> pages >> resident;
  return resident * static_cast<double>(sysconf(_SC_PAGESIZE)) / 1e9;
}

End run_to_end(auto& search, const std::function<bool()>& must_stop) {
  for (const int signal : {SIGABRT, SIGSEGV}) std::signal(signal, on_abort);
  if (sigsetjmp(aborted, 1) != 0) return End::failed;
  return search.run(must_stop);
}

End run_and_report(auto& search, const std::string& name, bool has_transcript, double seconds_max,
                   double gigabytes_max) {
  const double begun = seconds();
  const End end =
      run_to_end(search, [&] { return seconds() - begun > seconds_max || gigabytes() > gigabytes_max * 0.9; });
  const std::string how = end == End::complete  ? "clean"
                          : end == End::stopped ? "STOPPED"
                                                : "FAILED (" + search.broken() + ")";
  std::printf("%s: %s, %zu states, depth %zu, %zu states of one member, %.2f s, %.1f GB\n", name.c_str(), how.c_str(),
              search.states(), search.depth(), search.steps().members(), seconds() - begun, gigabytes());
  if (end == End::failed && has_transcript) std::printf("%s", search.transcript().c_str());
  std::fflush(stdout);
  return end;
}

int run(const Profile& profile, double seconds_max, double gigabytes_max) {
  const Result<Bounds> bounds = parse_bounds(profile.bounds);
  if (!bounds) return std::fprintf(stderr, "zraft-model: %s\n%s", bounds.error().text.c_str(), usage), 2;
  const std::vector<std::string> start = split(profile.start, ',');
  const auto run_as = [&](auto search, const std::string& name, bool has_transcript) {
    return run_and_report(search, name, has_transcript, seconds_max, gigabytes_max);
  };
  if (gigabytes() > gigabytes_max / 8) malloc_trim(0);  // so that an earlier search does not count for the limit
  if (bounds->walks > 0) {
    const End end = run_as(Walks(*bounds, start), profile.name, true);
    return end == End::stopped ? 3 : end == End::failed ? 1 : 0;
  }
  End end = bounds->leaps ? run_as(Leaps(*bounds, start), profile.name, true)
                          : run_as(Search(*bounds, start, Search::Networks::joined), profile.name, false);
  if (end == End::stopped) return 3;
  if (end == End::failed && !bounds->leaps) {
    malloc_trim(0);
    Bounds dense = *bounds;
    dense.heals_every = 1;  // check every state: a different sample might miss the failing one
    end = run_as(Search(dense, start, Search::Networks::exact), profile.name + ", with exact networks", true);
  }
  return end == End::complete ? 0 : 1;
}

std::vector<Profile> profiles_named(const std::string& word, std::size_t states) {
  if (word == "pairs" || word == "triples") return combinations(word == "pairs" ? 2 : 3, states);
  std::vector<Profile> chosen = profiles();
  std::erase_if(chosen, [&](const Profile& one) {
    return word != one.name && word != (one.name.ends_with("_large") ? "large" : "quick");
  });
  if (chosen.empty()) chosen = profiles_with(split(word, '+'), states);
  if (!chosen.empty()) return chosen;
  // A comma before a digit belongs to a list in the bounds.
  std::size_t comma = word.find(',');
  while (comma != std::string::npos && std::isdigit(word[comma + 1]) != 0) comma = word.find(',', comma + 1);
  comma = std::min(comma, word.size());
  return {{word, word.substr(0, comma), word.substr(comma)}};
}

bool set_option(Options& options, std::string_view name, const char* value) {
  if (name == "--minutes") return options.minutes = std::atof(value), true;
  if (name == "--gigabytes") return options.gigabytes = std::atof(value), true;
  if (name == "--states") return std::sscanf(value, "%zu", &options.states) == 1;
  return name == "--part" && std::sscanf(value, "%zu/%zu", &options.part, &options.parts) == 2 && options.part > 0 &&
         options.part <= options.parts;
}

}  // namespace
}  // namespace zraft::model

int main(int count, char** arguments) {  // NOLINT(bugprone-exception-escape): only if the memory runs out
  using namespace zraft::model;
  Options options;
  std::vector<std::string> words;
  for (int at = 1; at < count; ++at) {
    const std::string word = arguments[at];
    if (!word.starts_with("--")) {
      words.push_back(word);
    } else if (word == "--go-on") {
      options.goes_on = true;
    } else if (at + 1 < count && set_option(options, word, arguments[at + 1])) {
      ++at;
    } else {
      return std::fputs(usage, stderr), 2;
    }
  }
  if (words.empty()) return std::fputs(usage, stderr), 2;
  std::vector<Profile> chosen;
  std::size_t number = 0;
  for (const std::string& word : words) {
    for (Profile& profile : profiles_named(word, options.states)) {
      if (number++ % options.parts + 1 == options.part) chosen.push_back(std::move(profile));
    }
  }
  int status = 0;
  for (std::size_t at = 0; at < chosen.size(); ++at) {
    // A search may take twice its share of the remaining time. Generated searches are small, and may take all of it.
    const double left = options.minutes * 60 - seconds();
    const double shares = chosen[at].bounds.contains("states=") ? 1 : static_cast<double>(chosen.size() - at) / 2;
    const int its = left <= 0 ? 3 : run(chosen[at], left / std::max(shares, 1.0), options.gigabytes);
    if (its == 2 || (its == 1 && !options.goes_on)) return its;
    status = status == 1 || its == 1 ? 1 : std::max(status, its);
  }
  return status;
}
