// SPDX-License-Identifier: Apache-2.0
//
// See rehearsal.h.
#include "server/rehearsal.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include "server/client_warnings.h"
#include "server/cluster_start.h"
#include "server/handshake_checks.h"
#include "server/heap_trimmer.h"
#include "server/memory_limit.h"
#include "server/start_checks.h"
#include "server/wording.h"
#include "zraft/directories/catalogue.h"
#include "zraft/etcd/auth/credentials.h"
#include "zraft/etcd/files/data_directory.h"

namespace zraft::server {
namespace {

using Kind = Finding::Kind;

// How often to try reading etcd's database. A read can fail because a compaction in the running etcd replaces pages.
constexpr int reading_attempts = 4;
constexpr std::uint64_t log_space_bytes = std::uint64_t{128} << 20;
// Disk space needed, as a multiple of the store's size (docs/capacity.md).
constexpr std::uint64_t snapshots_on_disk = 3;

// Estimates how long the migration stops writes. In that time, every member scans its etcd files (`survey`), imports
// them and writes a snapshot. Then one member verifies and loads its snapshot, followed by the other members. The
// factors were measured with bench/swap_pause.py, with three members on one disk.
Duration expected_pause(Duration survey, Duration import, std::uint64_t bytes, Duration election_timeout) {
  constexpr std::uint64_t verified_per_millisecond = 250'000;
  const auto verifying = Duration::milliseconds(static_cast<std::int64_t>(bytes / verified_per_millisecond));
  return election_timeout * 3 + survey * 2 + import * 3 + verifying;
}

std::string seconds_of(Duration time) {
  const std::int64_t seconds = time.to_milliseconds() / 1000 + 1;
  return seconds == 1 ? "a second" : std::to_string(seconds) + " seconds";
}

// Fails unless `needed` more bytes of memory are available. The dry run must never trigger the OOM killer, because
// Kubernetes then kills all processes of the container, including etcd.
Result<> check_spare_memory(std::uint64_t needed) {
  constexpr std::uint64_t margin_bytes = std::uint64_t{16} << 20;  // for memory use that grows before the next check
  if (needed + margin_bytes > spare_memory()) return_free_memory(free_heap_bytes());
  const std::uint64_t spare = spare_memory();
  if (needed + margin_bytes <= spare) return {};
  return fail(Code::no_space, "the import was not tried to its end: it needs at least " +
                                  mebibytes_of(needed + margin_bytes) +
                                  " more memory, and the machine and the cgroup " + "can spare " + mebibytes_of(spare) +
                                  ". Rehearse from outside the container, give it " +
                                  "more memory, or rehearse on another machine with a restored snapshot");
}

class Rehearsal {
 public:
  Rehearsal(const Settings& settings, const std::function<void(const Finding&)>& tell, const RehearsalOptions& options)
      : settings_(settings), tell_(tell), options_(options), directory_(etcd_directory_of(settings.cluster)) {
    directory_.may_be_in_use = options.is_beside_etcd;
    directory_.may_read = [this](std::size_t bytes) { return may_read(bytes); };
  }

  bool run() {
    const std::optional<etcd::DirectorySurvey> found = read_files();
    check_settings(!found || found->members.size() > 1);
    if (found) {
      if (options_.is_beside_etcd) check_earlier_zraft();
      check_members(*found);
      check_disk(found->store_bytes);
      if (check_memory(found->store_memory)) check_import(*found);
      for (const std::string& text :
           warnings_for_clients(found->minor_version, found->may_have_logins, settings_.auth)) {
        say(Kind::warning, text);
      }
    }
    if (is_stopped()) return false;
    if (problems_ != 0) {
      const bool may_pass = options_.wait_for_peers && problems_ == problems_with_peers_;
      tell_({Kind::problem, std::string("verdict: do not swap this member. Mend the problems above, and ") +
                                (may_pass ? "wait for the next verdict" : "rehearse again")});
      if (!may_pass || !await_peers()) return false;
    }
    tell_({Kind::good, "verdict: this member will serve after the swap"});
    return true;
  }

 private:
  // Retries the failed handshakes until all succeed, because another member may just be restarting with zraft too.
  // Returns false if the dry run is stopped first.
  bool await_peers() {
    while (!refusing_urls_.empty()) {
      if (!options_.wait_for_peers()) return false;
      std::erase_if(refusing_urls_, [this](const std::string& url) {
        const bool accepts = check_handshake_with(settings_, url).empty();
        if (accepts) say(Kind::good, "this member and " + url + " accept each other");
        return accepts;
      });
    }
    return !is_stopped();
  }

  [[nodiscard]] bool is_stopped() const { return options_.is_stopped && options_.is_stopped(); }

  // Called before `bytes` of etcd's files are read; fails if the memory is short. Measures the memory again after every
  // 2 MiB, because the data that is read may stay in memory, and the running etcd may grow too.
  Result<> may_read(std::size_t bytes) {
    constexpr std::size_t checked_every_bytes = std::size_t{2} << 20;
    if (bytes < unchecked_bytes_) {
      unchecked_bytes_ -= bytes;
      return {};
    }
    Result<> fits = check_spare_memory(bytes);
    unchecked_bytes_ = fits ? checked_every_bytes : 0;
    return fits;
  }

  void say(Kind kind, const std::string& text) {
    if (is_stopped()) return;
    problems_ += kind == Kind::problem ? 1 : 0;
    tell_({kind, in_terms_of(settings_, text)});
  }

  void report_all(const std::vector<std::string>& problems, const std::string& otherwise) {
    for (const std::string& problem : problems) say(Kind::problem, problem);
    if (problems.empty()) say(Kind::good, otherwise);
  }

  void check_settings(bool has_peers) {
    std::vector<std::string> problems = check_own_certificates(settings_, has_peers);
    std::ranges::move(check_listeners(settings_), std::back_inserter(problems));
    std::ranges::move(check_log_files(settings_), std::back_inserter(problems));
    if (const auto jwt = etcd::Credentials::load_jwt(settings_.auth); !jwt) problems.push_back(jwt.error().text);
    report_all(problems, "the settings and certificates of this member work");
  }

  std::optional<etcd::DirectorySurvey> read_files() {
    std::error_code error;
    if (!std::filesystem::exists(directory_.member + "/snap/db", error) && !error) {
      const std::string place = std::filesystem::absolute(directory_.member, error);
      const bool is_swapped =
          std::filesystem::exists(settings_.host.data_dir + "/" + directories::catalogue_path, error);
      if (is_swapped) {
        say(Kind::problem, "zraft has taken over " + place + " already, so there is nothing to rehearse");
      } else {
        say(Kind::problem, "there is no data of etcd in " + place +
                               ", so zraft would begin without it. Use the flags, variables and working directory of "
                               "etcd, in its container if it has one");
      }
      return std::nullopt;
    }
    for (int attempt = 1;; ++attempt) {
      std::vector<std::string> warnings;
      const auto began = std::chrono::steady_clock::now();
      auto found =
          etcd::survey(directory_, [&warnings](LogLevel, std::string_view text) { warnings.emplace_back(text); });
      survey_time_ = Duration::nanoseconds(std::chrono::nanoseconds(std::chrono::steady_clock::now() - began).count());
      if (!found && is_worth_repeating(found.error()) && attempt < reading_attempts) continue;
      for (const std::string& warning : warnings) say(Kind::warning, warning);
      if (found) return std::move(*found);
      say(Kind::problem, found.error().text);
      return std::nullopt;
    }
  }

  [[nodiscard]] bool is_worth_repeating(const Error& why) const { return why.code != Code::no_space && !is_stopped(); }

  void check_earlier_zraft() {
    if (const auto problem = check_directories(settings_)) return say(Kind::problem, *problem);
    if (const Result<> good = check_remains(settings_); !good) say(Kind::problem, good.error().text);
  }

  // Checks what answers at this member's own peer URL. It is no problem if nothing answers, because the URL need not be
  // reachable from the member's own machine.
  void check_own_url(const std::string& url, bool has_peers) {
    const PeerKind kind = kind_of_peer(settings_, url);
    if (kind == PeerKind::proxy && has_peers) say(Kind::problem, problem_of_proxy(url));
    if (etcd::is_in_use(directory_)) return urls_.push_back(url);
    if (kind != PeerKind::etcd) return;
    say(Kind::problem, "etcd runs at " + url + ", but not on the files in " + directory_.member +
                           ", which may be old. Use the flags of that etcd, in its container if it has one");
  }

  void check_members(const etcd::DirectorySurvey& found) {
    if (std::ranges::count(found.members, found.member_id, &etcd::Member::id) == 0) {
      return say(Kind::problem, etcd::removal_of(directory_.places()).text);
    }
    if (settings_.cluster.is_forced_alone && found.members.size() > 1) {
      say(Kind::problem,
          "force_new_cluster is set, so the next start would cut this member off from the others. Remove it");
    }
    if (found.has_corruption) {
      say(Kind::problem,
          "etcd has the alarm CORRUPT, and the swap gives all members the data of one. First replace those that differ "
          "in `etcdctl endpoint hashkv --cluster`, and run etcdctl alarm disarm");
    }
    if (found.lacks_space && found.minor_version <= 5) {
      say(Kind::problem,
          "etcd has the alarm NOSPACE, so the import could not tell which of its last writes it has refused. First run "
          "etcdctl alarm disarm");
    }
    raft::Membership membership;
    for (const etcd::Member& member : found.members) {
      if (is_stopped()) return;
      if (const Result<> put = etcd::put_member(membership, member, ""); !put) {
        say(Kind::problem, put.error().text + ". Change it with etcdctl member update " + etcd::text_of_id(member.id));
        continue;
      }
      const std::string& url = member.peer_urls.front();
      if (member.id != found.member_id) {
        urls_.push_back(url);
        const std::vector<std::string> problems = check_handshake_with(settings_, url);
        report_all(problems, "this member and " + url + " accept each other");
        problems_with_peers_ += static_cast<int>(problems.size());
        if (!problems.empty()) refusing_urls_.push_back(url);
      } else if (options_.is_beside_etcd) {
        check_own_url(url, found.members.size() > 1);
      }
    }
  }

  void check_disk(std::uint64_t store_bytes) {
    for (const std::string& folder : {directory_.member, directory_.member + "/snap", directory_.wal_folder()}) {
      if (::access(folder.c_str(), W_OK) == 0) continue;
      return say(Kind::problem,
                 "this user cannot write to " + folder + ". Rehearse, and run zraft, as the user of etcd");
    }
    std::error_code error;
    const std::uint64_t free = std::filesystem::space(directory_.member, error).available;
    const std::uint64_t free_for_log = std::filesystem::space(directory_.wal_folder(), error).available;
    const std::uint64_t wanted = store_bytes * snapshots_on_disk + log_space_bytes;
    const std::string has = "the disk of " + directory_.member + " has " + mebibytes_of(free) + " free";
    if (free_for_log < log_space_bytes) {
      say(Kind::problem, "zraft needs " + mebibytes_of(log_space_bytes) + " for its log in " + directory_.wal_folder() +
                             ", and there are " + mebibytes_of(free_for_log) + ". Free space there");
    } else if (free < wanted) {
      say(free < store_bytes + log_space_bytes ? Kind::problem : Kind::warning,
          has + ", and zraft needs up to " + mebibytes_of(wanted) + " besides the files of etcd. Free space there");
    } else {
      say(Kind::good, has + "; zraft needs up to " + mebibytes_of(wanted));
    }
  }

  // Reports whether a store that needs `store_memory` bytes fits into the node's memory. Returns true if it does, and
  // if enough memory is free right now for a trial import.
  bool check_memory(std::uint64_t store_memory) {
    if (const Result<> fits = check_memory_for(store_memory, settings_); !fits) {
      say(Kind::problem, fits.error().text);
      return false;
    }
    const std::uint64_t store_memory_max = settings_.host.host.quota_bytes;
    const std::string text = what_stays_in_memory() + " take " + mebibytes_of(store_memory) + " of the " +
                             mebibytes_of(store_memory_max) + " that the memory allows";
    if (store_memory > store_memory_max / 5 * 4) {
      say(Kind::warning,
          text + ". There zraft refuses writes, whatever the quota: give it more memory if they may grow so far");
    } else {
      say(Kind::good, text);
    }
    const Result<> fits = check_spare_memory(store_memory + store_memory / 2);
    if (!fits) say(Kind::problem, fits.error().text);
    return fits.has_value();
  }

  // Requests etcd's hash at `revision` from each member, and returns the responses by URL. Later calls return nothing,
  // because hashing pauses etcd's writes, and the operator has agreed to only one pause.
  [[nodiscard]] std::map<std::string, std::string> ask_for_hashes(std::int64_t revision) {
    if (!options_.asks_for_hashes || std::exchange(has_asked_for_hashes_, true)) return {};
    const std::string question = R"({"revision":)" + std::to_string(revision) + "}";
    std::map<std::string, std::string> answers;
    for (const std::string& url : urls_) {
      if (is_stopped()) break;
      if (auto answer = get_from_peer(settings_, url, "/members/hashkv", question)) answers[url] = std::move(*answer);
    }
    return answers;
  }

  void check_import(const etcd::DirectorySurvey& found) {
    const auto ask = [this](std::int64_t revision) { return ask_for_hashes(revision); };
    Result<etcd::TrialImport> trial = etcd::try_import(directory_, ask, options_.is_stopped);
    for (int attempt = 1; !trial && is_worth_repeating(trial.error()) && attempt < reading_attempts; ++attempt) {
      trial = etcd::try_import(directory_, ask, options_.is_stopped);
    }
    if (!trial) return say(Kind::problem, trial.error().text);
    say(Kind::good, "the data can be imported, and its database has the revision " + std::to_string(trial->revision));
    check_hashes(*trial);
    check_quota(trial->database_bytes);
    const Duration pause =
        expected_pause(survey_time_, trial->import_time, found.store_bytes, settings_.host.host.election_timeout);
    say(Kind::good, "expect about " + seconds_of(pause) + " without writes, from the end of etcd on a majority");
  }

  // Reports whether the imported data matches the hash of each etcd member. This matters because the migration copies
  // one member's data to all others, including any silent corruption. If no hashes were requested, tells the operator
  // how long hashing would pause etcd's writes. The import time is an upper bound for that pause.
  void check_hashes(const etcd::TrialImport& trial) {
    std::string same;
    std::string different;
    for (const auto& [url, is_same] : trial.is_same_as) (is_same ? same : different) += " " + url;
    if (!options_.asks_for_hashes) {
      if (!options_.is_beside_etcd) return;
      say(Kind::warning,
          "the data was not compared with the hashes of etcd, because each member then pauses its "
          "writes for up to " +
              seconds_of(trial.import_time) +
              ", one after the other. To allow that, "
              "run zraftd rehearse --hashes PID, or use --rehearse-with-hashes");
    } else if (!different.empty()) {
      say(Kind::problem, "the data differs from that of etcd at" + different +
                             ". Rehearse again if etcd has compacted meanwhile. Otherwise compare the members with "
                             "`etcdctl endpoint hashkv --cluster`, and replace one that differs. If none does, report "
                             "this as a fault of zraft");
    } else if (same.empty()) {
      say(Kind::warning,
          "no etcd gave a hash to compare the data with. To compare, rehearse while etcd runs on this member and has a "
          "key that was written after its last compaction");
    } else {
      say(Kind::good, "it has the hash of etcd at" + same);
    }
  }

  void check_quota(std::uint64_t bytes) {
    const std::uint64_t quota = settings_.cluster.quota_bytes;
    if (quota == 0) return;
    const std::string text = "the store counts " + mebibytes_of(bytes) + " of its quota of " + mebibytes_of(quota);
    if (bytes < quota) return say(Kind::good, text);
    say(Kind::problem, text + ", so it would take no writes. Run etcdctl compact, or raise --quota-backend-bytes");
  }

  const Settings& settings_;
  const std::function<void(const Finding&)>& tell_;
  const RehearsalOptions& options_;
  etcd::DataDirectory directory_;
  std::vector<std::string> urls_;  // the first peer URL of each member
  Duration survey_time_;
  std::size_t unchecked_bytes_ = 0;  // bytes that may still be read before the memory is measured again
  bool has_asked_for_hashes_ = false;
  int problems_ = 0;
  int problems_with_peers_ = 0;
  std::vector<std::string> refusing_urls_;
};

}  // namespace

bool rehearse(const Settings& settings, const std::function<void(const Finding&)>& tell,
              const RehearsalOptions& options) {
  return Rehearsal(settings, tell, options).run();
}

}  // namespace zraft::server
