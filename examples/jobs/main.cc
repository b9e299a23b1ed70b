// SPDX-License-Identifier: Apache-2.0
//
// A replicated job queue. Any process accepts jobs, and only the leader hands them out.
//
//   jobs serve DIRECTORY NAME@HOST:PORT [PEER...]   one process; PEER... are the first members, written like this one
//   jobs local DATABASE NAME...                     adds jobs to a database that is not replicated
//   jobs import DATABASE PEER...                    begins a group with it, at processes that serve without PEER...
//   jobs recover DIRECTORY                          lets the last member go on alone, before it serves again
//
// `serve` answers each line of its input with one line, and stops at the end of the input:
//
//   add NAME | take WORKER | finish NAME | list STATE | count STATE
//   view | note TEXT | join PEER | remove PEER | lead PEER | snapshot | metrics FILE
#include <zraft/backup/backup.h>

#include <fstream>
#include <iostream>
#include <set>

#include "queue.h"

using namespace std::chrono_literals;
using zraft::GroupView;
using zraft::LocalMember;
using zraft::Result;
using Answer = Result<std::string>;

constexpr auto timeout = 30s;

template <class T>
T or_exit(Result<T> result) {
  if (result) return *std::move(result);
  std::cerr << "jobs: " << result.error().text << "\n";
  std::_Exit(1);
}

Answer answer_of(const Result<>& done) { return done ? Answer("ok") : zraft::fail(done); }
Answer answer_of(const Result<zraft::Proposed>& done) { return done ? Answer(done->result) : zraft::fail(done); }

std::string shown(const GroupView& view) {
  if (view.state == GroupView::State::failed) return "failed: " + view.failure.text;
  if (view.state == GroupView::State::removed) return "was removed";
  if (view.state != GroupView::State::runs) return "has no member";
  std::string text = (view.leads ? "leads" : "follows") + (" in term " + std::to_string(view.term.value)) + ":";
  for (const GroupView::Member& member : view.members) text += " " + member.peer + (member.is_lagging ? "(lags)" : "");
  return text;
}

class Server {
 public:
  Server(zraft::Node& node, LocalMember& member, const Database& database)
      : node_(node), member_(member), database_(database) {}

  Answer answer(const std::string& line) {
    const Order order = Order::parse(line);
    const std::string& word = order.job;
    if (order.verb == "take" && !word.empty()) return take(word);
    if (order.verb == "count") return count(word);
    if (order.verb == "list") return member_.query(word, timeout);
    if (order.verb == "view") return shown(member_.view());
    if (order.verb == "note") return change({.notes = {{member_.view().self, word}}});
    if (order.verb == "join") return change({.voters = {word}});
    if (order.verb == "remove") return change({.gone = {word}});
    if (order.verb == "lead") return member_.transfer_leadership(word, timeout);
    if (order.verb == "snapshot") return answer_of(member_.take_snapshot(timeout));
    if (order.verb == "metrics") return write_metrics(word);
    if (order.verb == "give") return zraft::fail(zraft::Code::bad_request, "only the leader gives jobs: use take");
    return answer_of(member_.propose(line, timeout));
  }

 private:
  // The choice is right only in this term: a later leader may have given the job away.
  Answer take(const std::string& worker) {
    const GroupView view = member_.view();
    if (!view.leads) {
      const GroupView::Member* leader = view.leader == view.self ? nullptr : view.find(view.leader);
      return zraft::fail(zraft::Code::not_leader, leader == nullptr ? "try again" : "ask " + leader->note);
    }
    if (std::exchange(term_, view.term) != view.term) offered_.clear();
    const auto order = std::make_shared<Order>("give", "", worker);
    const Result<> read = database_.each("waiting", [&](const std::string& job) {
      if (offered_.insert(job).second) order->job = job;
      return order->job.empty();
    });
    if (!read || order->job.empty()) return read ? Answer("no job") : zraft::fail(read);
    const auto given = member_.propose_in_term(view, order->text(), order, timeout);
    if (given || given.error().code != zraft::Code::timeout_unknown_outcome) offered_.erase(order->job);
    return answer_of(given);
  }

  // After the barrier, the database of this process has every write that was acknowledged before.
  Answer count(const std::string& state) {
    if (auto barrier = member_.read_barrier(timeout); !barrier) return zraft::fail(barrier);
    std::size_t jobs = 0;
    const Result<> read = database_.each(state, [&jobs](const std::string&) { return ++jobs, true; });
    return read ? Answer(std::to_string(jobs)) : zraft::fail(read);
  }

  Answer change(zraft::client::MemberChange change) {
    return answer_of(member_.change_members(std::move(change), timeout));
  }

  Answer write_metrics(const std::string& file) {
    const Answer page = node_.metrics();
    if (!page) return page;
    return std::ofstream(file) << *page << std::flush ? Answer("ok") : zraft::fail(zraft::Code::io, "cannot write");
  }

  zraft::Node& node_;
  LocalMember& member_;
  const Database& database_;
  zraft::raft::Term term_;
  std::set<std::string> offered_;  // in `term_`, with an unknown outcome: these jobs may still be given
};

void serve(const std::string& directory, const std::string& self, const zraft::NewGroup& group) {
  const auto database = std::make_shared<Database>();
  const zraft::LogSink log = zraft::log_to_stderr(zraft::LogLevel::debug);
  const std::size_t at = self.find('@');
  const auto node = or_exit(
      zraft::Node::start({.host = {.name = self.substr(0, at), .listen = self.substr(at + 1)}, .data_dir = directory},
                         {{"jobs", [database] { return std::make_unique<JobQueue>(database); }}}, log));
  const auto on_change = [](const GroupView& view) { std::cerr << "view: " + shown(view) + "\n"; };
  const auto member = or_exit(node->member(group.name, {.on_change = on_change}));
  if (!group.peers.empty()) or_exit(member->ensure_group(group, 60s));
  std::cout << "serves\n" << std::flush;
  Server server(*node, *member, *database);
  for (std::string line; std::getline(std::cin, line);) {
    const Answer answer = server.answer(line);
    // The name of the code tells whether a write may have been applied.
    if (!answer) std::cout << "failed: " << name_of(answer.error().code) << ": " << answer.error().text;
    std::cout << answer.value_or("") << "\n" << std::flush;
  }
  or_exit(node->drain(timeout));
}

void import(const fs::path& path, const zraft::NewGroup& group) {
  if (!fs::exists(path / "CURRENT")) or_exit<void>(zraft::fail({}, path.string() + " is no database"));
  Database database;
  or_exit(database.open(path));
  or_exit(zraft::backup::import_group({.group = group}, [&database](zraft::SnapshotWriter& writer) -> Result<> {
    const auto directory = writer.directory();
    if (!directory) return zraft::fail(directory);
    fs::remove(*directory);  // RocksDB creates it
    return database.checkpoint(*directory);
  }));
}

int main(int argc, char** argv) {
  const std::string verb = argc > 2 ? argv[1] : "";
  if (verb == "serve" && argc > 3) {
    serve(argv[2], argv[3], {.name = "jobs", .peers = {argv + 4, argv + argc}, .backend = "jobs"});
  } else if (verb == "local") {
    Database database;
    or_exit(database.open(argv[2]));
    for (int i = 3; i < argc; ++i) or_exit(checked(database.db().Put({}, std::string("waiting/") + argv[i], "")));
  } else if (verb == "import") {
    import(argv[2], {.name = "jobs", .peers = {argv + 3, argv + argc}, .backend = "jobs"});
  } else if (verb == "recover") {
    const zraft::host::MemberData data = or_exit(zraft::host::recover_group({.data_dir = argv[2]}, "jobs"));
    std::cout << data.peer << " goes on alone, after entry " << data.index.value << "\n";
  } else {
    std::cerr << "usage: jobs serve DIRECTORY SELF [PEER...] | local DATABASE NAME... | import DATABASE PEER... | "
                 "recover DIRECTORY\n";
    return 2;
  }
}
