// SPDX-License-Identifier: Apache-2.0
//
// Runs the commands that send one request or, for a long scan, several.
#include "cli/commands.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <thread>
#include <type_traits>
#include <utility>

#include "cli/archiver.h"
#include "cli/backup.h"
#include "cli/backup_all.h"
#include "cli/bench.h"
#include "cli/certs.h"
#include "cli/connecting.h"
#include "cli/explanation.h"
#include "cli/inspect.h"
#include "cli/monitoring.h"
#include "cli/output.h"
#include "cli/printing.h"
#include "cli/recover.h"
#include "cli/role.h"
#include "cli/running_client.h"
#include "cli/scan_printer.h"
#include "cli/store.h"
#include "cli/temporary_files.h"
#include "cli/transfers.h"
#include "zraft/client/completion.h"
#include "zraft/client/kv_client.h"
#include "zraft/net/tls.h"
#include "zraft/roles/roles.h"

namespace zraft::cli {
namespace {

using client::Client;

constexpr Duration explanation_timeout = Duration::seconds(1);
constexpr auto snapshot_look_interval = std::chrono::milliseconds(200);

class Conversation {
 public:
  Conversation(const Command& command, client::KvClient& store)
      : command_(command), store_(store), client_(store.client()) {}

  Outcome operator()(const Create& create) {
    const auto created = create_with_roles(command_, create.group.peers,
                                           [&] { return client_.create_group(create.group, command_.timeout); });
    if (!created && created.error().code == Code::already_present && command_.is_only_if_needed) {
      for (const client::MemberStatus& row : meet_members()) {
        if (row.status.backend.empty() || row.status.backend == create.group.backend) continue;
        return failed({Code::already_present,
                       "the group " + create.group.name + " exists with the backend " + row.status.backend});
      }
      if (const auto whole = client_.ensure_group(create.group, command_.timeout); !whole) return failed(whole.error());
      return done("the group " + create.group.name + " exists already\n", created_json(create.group));
    }
    if (!created) return failed(created.error());
    const std::string count = std::to_string(create.group.peers.size());
    const std::string members = create.group.peers.size() == 1 ? " member" : " members";
    return done("created group " + create.group.name + " with " + count + members + "\n", created_json(create.group));
  }
  Outcome operator()(const Put& put) { return write(kv::Put{put.key, put.value}); }
  Outcome operator()(const Delete& del) {
    if (!command_.is_dry_run) return write(kv::Delete{del.key});
    Outcome found = (*this)(Get{del.key});
    if (found.status == Exit::done && command_.format == Format::table) found.out = "would delete the key\n";
    return found;
  }
  Outcome operator()(const Compare& compare) {
    return write(kv::CompareAndPut{compare.key, compare.expected, compare.value});
  }
  Outcome operator()(const Txn& txn) { return write(txn.transaction); }
  Outcome operator()(const Get& get) {
    const auto answer = ask(kv::Get{get.key}, get.reading);
    if (!answer) return failed(answer.error());
    if (std::holds_alternative<kv::Absent>(*answer)) return {Exit::none, in_json(get_json(get.key, nullptr)), {}};
    const auto* found = std::get_if<kv::Found>(&*answer);
    return found == nullptr ? strange() : done(found->value + "\n", get_json(get.key, found));
  }
  Outcome operator()(const Count& count) {
    const auto answer = ask(kv::Count{count.prefix}, count.reading);
    if (!answer) return failed(answer.error());
    const auto* counted = std::get_if<kv::Counted>(&*answer);
    if (counted == nullptr) return strange();
    return done(std::to_string(counted->count) + "\n", count_json(counted->count));
  }
  // Prints each page when it arrives, because all of them together may not fit into memory.
  Outcome operator()(const Scan& scan) {
    ScanPrinter printer(command_.format, scan.limit);
    Bytes start_after;
    for (bool more = true; more && !printer.is_complete();) {
      const auto left = static_cast<std::uint32_t>(std::min<std::uint64_t>(printer.left(), UINT32_MAX));
      auto answer = ask(kv::Scan{scan.prefix, start_after, left}, scan.reading);
      auto* page = answer ? std::get_if<kv::Page>(&*answer) : nullptr;
      const bool is_strange = answer && (page == nullptr || (page->more && page->items.empty()));
      if (!answer || is_strange) return printer.fail(is_strange ? strange() : failed(answer.error()));
      more = page->more;
      if (more) start_after = page->items.back().key;
      if (!printer.add(*page)) return unprinted();
    }
    return printer.end();
  }
  Outcome operator()(const Status&) {
    const std::vector<client::MemberStatus> rows = client_.status(command_.timeout);
    Outcome outcome = done(status_table(rows), status_json(rows));
    const auto is_there = [](const client::MemberStatus& row) { return row.error.code == Code::ok; };
    if (std::ranges::any_of(rows, is_there)) return outcome;
    const Error why = no_member(command_.group, rows);
    if (why.code == Code::not_found) return cli::failed(command_, why);
    outcome.status = Exit::unreachable;
    outcome.problem = "zraft: " + why.text + "\n";
    return outcome;
  }
  Outcome operator()(const Groups&) {
    const std::vector<client::MemberStatus> rows = client_.status(command_.timeout);
    const auto is_there = [](const client::MemberStatus& row) { return row.error.code == Code::ok; };
    if (!rows.empty() && std::ranges::none_of(rows, is_there)) return cli::failed(command_, no_member("", rows));
    Outcome outcome = done(groups_table(rows), groups_json(rows));
    outcome.problem = silent_nodes(rows);
    return outcome;
  }
  Outcome operator()(const Members&) {
    const std::vector<client::MemberStatus> rows = client_.status(command_.timeout);
    const client::MemberStatus* leader = client::leader_of(rows);
    if (leader == nullptr) {
      const auto is_there = [](const client::MemberStatus& row) { return row.error.code == Code::ok; };
      if (std::ranges::none_of(rows, is_there)) return cli::failed(command_, no_member(command_.group, rows));
      const std::string why = no_leader(rows);
      return cli::failed(command_, {Code::all_failed, why.empty() ? "the leader of the group does not answer" : why});
    }
    return done(members_table(leader->status, rows), members_json(leader->status, rows));
  }
  Outcome operator()(const Change& change) {
    const std::string strangers = non_member_warnings(change.change.gone, meet_members());
    if (const auto changed = change_members(change.change); !changed) return failed(changed.error());
    Outcome members = (*this)(Members{});
    // A leader that has removed itself leaves a short time without one. An empty change waits for the next.
    if (members.status != Exit::done && client_.change_members({.group = command_.group}, nullptr, command_.timeout)) {
      members = (*this)(Members{});
    }
    if (members.status != Exit::done) members = {Exit::done, in_json("{}\n"), members.problem};
    members.problem += strangers + (command_.is_dry_run ? "zraft: the change is possible; nothing was changed\n" : "");
    return members;
  }
  Outcome operator()(const Transfer& transfer) {
    const auto leader = client_.transfer_leadership(command_.group, transfer.peer, command_.timeout);
    if (!leader) return failed(leader.error());
    return done(*leader + " is the leader\n", leader_json(*leader));
  }
  Outcome operator()(const Destroy& destroy) {
    const std::string at = destroy.at.value_or("");
    if (const auto may = check_loss_of_roles(command_, at); !may) return cli::failed(command_, may.error());
    const auto peers = client_.destroy({.group = command_.group,
                                        .peer = destroy.at,
                                        .id = destroy.id,
                                        .is_forced = command_.is_forced,
                                        .is_only_if_needed = command_.is_only_if_needed,
                                        .is_dry_run = command_.is_dry_run},
                                       command_.timeout);
    if (!peers) return cli::failed(command_, peers.error());
    std::string text = "destroyed group " + command_.group + (at.empty() ? "" : " on " + at) + "\n";
    if (command_.is_dry_run) text.clear();
    for (const std::string& peer : command_.is_dry_run ? *peers : std::vector<std::string>()) {
      text += "would destroy group " + command_.group + " on " + peer + "\n";
    }
    if (peers->empty())
      text = "these nodes have no such member of " + command_.group + (destroy.id ? " with this id" : "") +
             "; nothing was changed\n";
    return done(text, destroyed_json(command_.group, at, *peers, command_.is_dry_run));
  }
  Outcome operator()(const Upgrade&) {
    meet_members();
    if (const auto upgraded = client_.upgrade_group(command_.timeout); !upgraded) return failed(upgraded.error());
    return (*this)(Status{});
  }
  Outcome operator()(const Take& take) {
    const std::vector<client::MemberStatus> rows = client_.status(command_.timeout);
    std::vector<client::MemberStatus> taken;
    const auto is_there = [](const client::MemberStatus& row) { return row.error.code == Code::ok; };
    if (std::ranges::none_of(rows, is_there)) return cli::failed(command_, no_member(command_.group, rows));
    for (const client::MemberStatus& row : rows) {
      const bool is_meant = take.at.empty() ? !row.status.is(net::MemberRole::removed) : row.peer == take.at;
      if (is_meant) taken.push_back(take_at(row));
    }
    if (taken.empty()) {
      return cli::failed(command_, {Code::not_found, take.at + " is not a member of the group " + command_.group});
    }
    Outcome outcome = done(taken_table(taken), taken_json(command_.group, taken));
    for (const client::MemberStatus& row : taken) {
      if (row.error.code == Code::ok) continue;
      if (outcome.status == Exit::done) outcome.status = status_of(row.error.code);
      outcome.problem += "zraft: " + row.peer + ": " + row.error.text + "\n";
    }
    return outcome;
  }
  Outcome operator()(const Health&) { return run_health(command_, client_); }
  Outcome operator()(const Spares& spares) { return run_spares(command_, spares, client_); }
  Outcome operator()(const Top& top) { return run_top(command_, top, client_); }
  Outcome operator()(const ConfigureStore& store) { return run_store(command_, store, client_); }
  Outcome operator()(const Why&) { return run_why(command_, client_); }

 private:
  [[nodiscard]] std::string in_json(std::string json) const {
    return command_.format == Format::json ? std::move(json) : std::string();
  }
  [[nodiscard]] Outcome done(std::string text, std::string json) const {
    return {Exit::done, command_.format == Format::json ? std::move(json) : std::move(text), {}};
  }
  // If the group has no leader, the last answer was only that of some member, and does not say why.
  [[nodiscard]] Outcome failed(Error error) {
    const bool may_lack_leader = error.code == Code::not_leader || error.code == Code::timeout ||
                                 error.code == Code::all_failed || error.code == Code::timeout_unknown_outcome;
    const std::string why =
        may_lack_leader ? no_leader(client_.status(std::min(command_.timeout, explanation_timeout))) : std::string();
    const bool is_unknown =
        error.code == Code::timeout_unknown_outcome || std::holds_alternative<Change>(command_.action);
    if (!why.empty()) error.text = is_unknown ? error.text + "; " + why : why;
    return cli::failed(command_, error);
  }
  // The group is not a key-value store.
  [[nodiscard]] Outcome strange() { return failed(kv::not_a_store()); }

  // After the change, its result is read from any member, because the given host may not run any more.
  std::vector<client::MemberStatus> meet_members() {
    return client_.status(std::min(command_.timeout, explanation_timeout));
  }

  // A node must not be without the roles until its former member is destroyed and a new one is added.
  Result<> destroy_former_members(const client::MemberChange& change) {
    for (const client::MemberStatus& row : client_.status(command_.timeout)) {
      const bool is_wanted = std::ranges::find(change.voters, row.peer) != change.voters.end() ||
                             std::ranges::find(change.learners, row.peer) != change.learners.end();
      if (!row.status.is(net::MemberRole::removed) || !is_wanted) continue;
      const auto gone =
          client_.destroy({.group = command_.group, .peer = row.peer, .is_forced = change.is_forced}, command_.timeout);
      if (!gone) return fail(gone);
    }
    return {};
  }

  Result<> change_members(const client::MemberChange& change) {
    if (command_.group == roles::roles_group && !change.is_dry_run) {
      if (Result<> ready = destroy_former_members(change); !ready) return ready;
    }
    const bool is_watched = command_.format == Format::table && ::isatty(STDERR_FILENO) == 1;
    if (!is_watched) return client_.change_members(change, nullptr, command_.timeout);
    ProgressLines lines(stderr);
    return client_.change_members(
        change, [&lines](const client::Waiting& waiting) { lines.tell(waiting); }, command_.timeout);
  }

  // Makes one member write a snapshot. Returns its new status, or the error.
  client::MemberStatus take_at(client::MemberStatus row) {
    if (row.error.code != Code::ok) return row;
    const raft::Index before = row.status.snapshot;
    row.error = client_.ask(row.address, net::SaveSnapshot{command_.group}, command_.timeout).error;
    const bool is_late = row.error.code == Code::timeout || row.error.code == Code::timeout_unknown_outcome;
    if (row.error.code != Code::ok && !is_late) return row;
    // A large snapshot takes longer than an answer may take.
    const auto began = std::chrono::steady_clock::now();
    const bool is_watched = command_.format == Format::table && ::isatty(STDERR_FILENO) == 1;
    while (read_status(row) && is_late && row.status.is_saving) {
      const auto passed = std::chrono::steady_clock::now() - began + std::chrono::nanoseconds(command_.timeout.ns);
      const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(passed).count();
      if (is_watched)
        std::fprintf(stderr, "\r%s writes a snapshot: %s s", row.peer.c_str(), std::to_string(seconds).c_str());
      std::this_thread::sleep_for(snapshot_look_interval);
    }
    if (is_watched && is_late) std::fputc('\n', stderr);
    if (is_late && row.error.code == Code::ok && row.status.snapshot <= before) {
      row.error = {Code::io, "it has not written the snapshot; its log output says why"};
    }
    return row;
  }
  // Returns false and sets the error if the member does not answer.
  bool read_status(client::MemberStatus& row) {
    const net::Reply reply = client_.ask(row.address, net::GetStatus{command_.group}, command_.timeout);
    row.error = reply.error;
    if (const auto* status = std::get_if<net::Status>(&reply.body)) {
      const auto found = std::ranges::find(status->peers, row.status.self, &net::PeerStatus::self);
      if (found != status->peers.end()) row.status = *found;
    }
    return row.error.code == Code::ok;
  }

  Outcome write(const kv::Command& write) {
    const auto answer =
        client::future_of([&](client::Done done) { store_.write(write, command_.timeout, std::move(done)); }).get();
    if (!answer) return failed(answer.error());
    const auto outcome = kv::decode_outcome(*answer);
    if (!outcome) return strange();
    if (const auto* refused = std::get_if<kv::Refused>(&*outcome)) return failed(refused->error);
    if (const auto* conflict = std::get_if<kv::Conflict>(&*outcome)) {
      return {Exit::none, in_json(conflict_json(*conflict)),
              std::holds_alternative<kv::Transaction>(write)
                  ? "zraft: condition " + std::to_string(conflict->condition + 1) + " does not hold\n"
              : conflict->actual ? "zraft: the key has another value\n"
                                 : "zraft: the key does not exist\n"};
    }
    const auto& was_done = std::get<kv::Done>(*outcome);
    if (std::holds_alternative<kv::Delete>(write) && !was_done.existed) {
      return {Exit::none, in_json(done_json(was_done)), {}};
    }
    return done("ok\n", done_json(was_done));
  }

  Result<kv::Answer> ask(const kv::Query& query, net::ReadChoice choice) {
    const auto answer = client_.query(kv::encode(query), command_.timeout, choice);
    if (!answer) return fail(answer);
    auto decoded = kv::decode_answer(*answer);
    return decoded ? std::move(decoded) : std::unexpected(kv::not_a_store());
  }

  const Command& command_;
  client::KvClient& store_;
  Client& client_;
};

// Commands that need no client of the group, or several.
struct Alone {
  const Command& command;

  Outcome operator()(const CreateCertificates& action) const { return run_certs(command, action); }
  Outcome operator()(const ChangeRole& action) const { return run_role(command, action); }
  Outcome operator()(const Bench& action) const {
    // Another state machine than a key-value store could misinterpret the writes.
    const auto store = client::KvClient::connect(settings_of(command, command.group));
    const auto read = store && action.op != Bench::Op::sessions ? (*store)->get("", command.timeout) : std::nullopt;
    if (!read && read.error().code == Code::unsupported) return failed(command, read.error());
    const bool is_live = action.op == Bench::Op::sessions || action.op == Bench::Op::watch;
    return is_live ? run_bench_sessions(command, action) : run_bench(command, action);
  }
  Outcome operator()(const Recover& action) const { return run_recover(command, action); }
  Outcome operator()(const Inspect& action) const { return run_inspect(command, action); }
  Outcome operator()(const Backup& action) const {
    const RemovedAtSignals files({temporary_prefix(), action.file + ".tmp-"});
    return run_backup(command, action);
  }
  // The next backup removes incomplete ones from the directory.
  Outcome operator()(const BackupAll& action) const {
    const RemovedAtSignals files({temporary_prefix()});
    return run_backup_all(command, action);
  }
  Outcome operator()(const Archive& action) const { return run_archiver(command, action); }
  Outcome operator()(const BackupInspect& action) const {
    const RemovedAtSignals files({temporary_prefix()});
    return run_backup_inspect(command, action);
  }
  Outcome operator()(const Restore& action) const {
    const RemovedAtSignals files({temporary_prefix()});
    return run_restore(command, action);
  }
  Outcome operator()(const Watch& action) const { return explained(run_watch(command, action)); }
  Outcome operator()(const Session& action) const { return explained(run_session(command, action)); }
  Outcome operator()(const Lock& action) const { return explained(run_lock(command, action)); }
  Outcome operator()(const Elect& action) const { return explained(run_elect(command, action)); }

 private:
  // Adds which members answer, if the command has failed because the group has no leader.
  [[nodiscard]] Outcome explained(Outcome outcome) const {
    if (outcome.status != Exit::unreachable || outcome.problem.empty()) return outcome;
    const auto client = Client::connect(settings_of(command, command.group));
    if (!client) return outcome;
    const std::string why = no_leader((*client)->status(std::min(command.timeout, explanation_timeout)));
    if (!why.empty()) outcome.problem += "zraft: " + why + "\n";
    return outcome;
  }
};

}  // namespace

bool writes(const Action& action) {
  return std::visit(
      []<class T>(const T& one) {
        if constexpr (std::is_same_v<T, Recover>) return one.applies;
        if constexpr (std::is_same_v<T, Restore>) return !one.is_dry_run;
        if constexpr (std::is_same_v<T, ChangeRole>) return one.what != ChangeRole::What::list;
        if constexpr (std::is_same_v<T, Spares>) return one.is_paused.has_value();
        if constexpr (std::is_same_v<T, ConfigureStore>) return one.wanted != kv::Configure{};
        constexpr bool only_reads = std::is_same_v<T, Get> || std::is_same_v<T, Scan> || std::is_same_v<T, Count> ||
                                    std::is_same_v<T, Status> || std::is_same_v<T, Groups> ||
                                    std::is_same_v<T, Members> || std::is_same_v<T, Health> || std::is_same_v<T, Top> ||
                                    std::is_same_v<T, Why> || std::is_same_v<T, Inspect> ||
                                    std::is_same_v<T, BackupInspect> || std::is_same_v<T, Watch>;
        return !only_reads;
      },
      action);
}

Exit status_of(Code code) {
  switch (code) {
    case Code::ok: return Exit::done;
    case Code::timeout_unknown_outcome: return Exit::unknown;
    case Code::not_leader:
    case Code::timeout:
    case Code::all_failed: return Exit::unreachable;
    default: return Exit::refused;
  }
}

Outcome failed(const Command& command, const Error& error) {
  return {status_of(error.code), command.format == Format::json ? error_json(error) : "",
          "zraft: " + error.text + "\n"};
}

Outcome run(Command command) {
  if (!is_any<CreateCertificates, Archive>(command.action)) {  // an archiver waits for its nodes
    auto loaded = load_certificates(command);
    if (!loaded) return failed(command, loaded.error());
    command.loaded_tls = std::move(*loaded);
  }
  return std::visit(
      [&command](const auto& action) {
        const Alone alone{command};
        if constexpr (requires { alone(action); }) {
          return alone(action);
        } else {
          auto client = client::KvClient::connect(settings_of(command, command.group));
          return client ? Conversation(command, **client)(action) : failed(command, client.error());
        }
      },
      command.action);
}

}  // namespace zraft::cli
