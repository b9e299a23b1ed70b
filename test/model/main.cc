// SPDX-License-Identifier: Apache-2.0
//
// zraft-model: the model checker of the core (docs/model_checker.md). Prints a row for each search, and after a failure
// the sequence that leads to it.
#include <malloc.h>
#include <unistd.h>

#include <csetjmp>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <string>
#include <vector>

#include "test/model/profiles.h"
#include "test/model/search.h"

namespace zraft::model {
namespace {

constexpr const char* usage = R"(usage: zraft-model [--minutes N] [--gigabytes N] WHAT...
  quick, large            run the profiles of seconds, or of minutes
  NAME                    run one profile of test/model/profiles.cc
  "BOUNDS[,COMMAND...]"   search within these bounds (test/model/bounds.h), after the commands (script.h)
  --minutes N             limit the processor time of all searches together (default: 30)
  --gigabytes N           limit the memory (default: 8)
Exits with 1 if a law is broken, and with 3 if a limit has stopped a search.
)";

sigjmp_buf aborted;

// A failed CHECK or a null pointer ends a step of the core. That step works on a copy, and leaves the search intact.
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

Search::End run_to_end(Search& search, const std::function<bool()>& must_stop) {
  for (const int signal : {SIGABRT, SIGSEGV}) std::signal(signal, on_abort);
  if (sigsetjmp(aborted, 1) != 0) return Search::End::failed;
  return search.run(must_stop);
}

int run(const Profile& profile, double seconds_max, double gigabytes_max) {
  const Result<Bounds> bounds = parse_bounds(profile.bounds);
  if (!bounds) return std::fprintf(stderr, "zraft-model: %s\n%s", bounds.error().text.c_str(), usage), 2;
  bool is_suspect = false;
  for (const Search::Networks networks : {Search::Networks::joined, Search::Networks::exact}) {
    malloc_trim(0);  // so that an earlier search does not count for the limit
    const double begun = seconds();
    Search search(*bounds, split(profile.start, ','), networks);
    const Search::End end =
        run_to_end(search, [&] { return seconds() - begun > seconds_max || gigabytes() > gigabytes_max * 0.9; });
    const std::string how = end == Search::End::complete  ? "clean"
                            : end == Search::End::stopped ? "STOPPED"
                                                          : "FAILED (" + search.broken() + ")";
    std::printf("%s%s: %s, %zu states, depth %zu, %zu states of one member, %.1f s, %.1f GB\n",
                std::string(profile.name).c_str(), is_suspect ? ", with exact networks" : "", how.c_str(),
                search.states(), search.depth(), search.steps().members(), seconds() - begun, gigabytes());
    if (end == Search::End::failed && is_suspect) std::printf("%s", search.transcript().c_str());
    std::fflush(stdout);
    if (end == Search::End::complete) return 0;
    if (end == Search::End::stopped && !is_suspect) return 3;
    is_suspect = true;
  }
  return 1;
}

void add_profiles(std::string_view word, std::vector<Profile>& chosen) {
  const std::size_t before = chosen.size();
  for (const Profile& profile : profiles()) {
    if (word == profile.name || word == (profile.name.ends_with("_large") ? "large" : "quick"))
      chosen.push_back(profile);
  }
  if (chosen.size() > before) return;
  const std::size_t comma = std::min(word.find(','), word.size());
  chosen.push_back({word, word.substr(0, comma), word.substr(comma)});
}

}  // namespace
}  // namespace zraft::model

int main(int count, char** arguments) {
  using namespace zraft::model;
  double minutes = 30;
  double gigabytes_max = 8;
  std::vector<Profile> chosen;
  for (int at = 1; at < count; ++at) {
    const std::string_view word = arguments[at];
    if ((word == "--minutes" || word == "--gigabytes") && at + 1 < count) {
      (word == "--minutes" ? minutes : gigabytes_max) = std::atof(arguments[++at]);
    } else {
      add_profiles(word, chosen);
    }
  }
  if (chosen.empty()) return std::fputs(usage, stderr), 2;
  int status = 0;
  for (std::size_t at = 0; at < chosen.size(); ++at) {
    // A search may take twice its share of the time that is left.
    const double share = (minutes * 60 - seconds()) / std::max(static_cast<double>(chosen.size() - at) / 2, 1.0);
    const int its = run(chosen[at], share, gigabytes_max);
    if (its == 1 || its == 2) return its;
    status = std::max(status, its);
  }
  return status;
}
