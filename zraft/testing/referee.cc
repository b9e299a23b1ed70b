// SPDX-License-Identifier: Apache-2.0
//
// See referee.h.
#include "zraft/testing/referee.h"

#include <algorithm>

#include "zraft/base/digest.h"
#include "zraft/base/versions.h"
#include "zraft/node/guarded.h"
#include "zraft/testing/watched_machine.h"

namespace zraft::testing {
namespace {

constexpr std::size_t sample_bytes = 300;
constexpr std::size_t shown_before_difference = 40;
constexpr std::size_t whole_bytes_max = std::size_t{128} << 20;
constexpr std::uint64_t lost_commit_ppm = 5'000;
constexpr std::uint64_t update_ppm = 300'000;

std::uint64_t digest_of(const std::vector<node::Change>& changes) {
  std::uint64_t digest = 0;
  for (const node::Change& change : changes) digest = mix(mix(digest, change.key), change.event);
  return digest;
}

std::string at(raft::Index index) { return "index " + std::to_string(index.value); }

}  // namespace

Referee::Sample::Sample(BytesView bytes) : digest(mix(bytes.size(), bytes)), text("\"") {
  constexpr std::string_view digits = "0123456789abcdef";
  for (const char byte : bytes.substr(0, sample_bytes)) {
    const auto value = static_cast<unsigned char>(byte);
    if (value >= ' ' && value <= '~') {
      text += byte;
    } else {
      text += byte == '\n' ? std::string("\\n") : std::string{'\\', 'x', digits[value / 16], digits[value % 16]};
    }
  }
  text += bytes.size() > sample_bytes ? "\"... (" + std::to_string(bytes.size()) + " bytes)" : "\"";
}

class Referee::ReferenceWitness final : public Witness {
 public:
  explicit ReferenceWitness(Referee& referee) : referee_(referee) {}

  std::shared_ptr<void> context_of(BytesView command) override {
    return referee_.simulation_.context == nullptr ? nullptr : referee_.simulation_.context(command);
  }

  void on_applied(const node::Command& command, const node::Applied& applied) override {
    const Sample data(command.data);
    const Sample result(applied.result);
    referee_.entries_.back() = {.result = referee_.keep(applied.result), .changes = digest_of(applied.changes)};
    ++referee_.unclaimed_[{data, result}];
    referee_.world_.narrate({}, at(command.index) + " is " + data.text + ", with the result " + result.text);
  }

 private:
  Referee& referee_;
};

class Referee::MemberWitness final : public Witness {
 public:
  MemberWitness(Referee& referee, sim::SimHost& host) : referee_(referee), host_(host) {}

  void on_applied(const node::Command& command, const node::Applied& applied) override {
    if (referee_.last() < command.index) return report("applies " + at(command.index) + ", which is not committed");
    const Entry& right = referee_.entries_[command.index.value];
    const bool has_same_result = right.result && right.result->sample == Sample(applied.result);
    if (has_same_result && right.changes == digest_of(applied.changes)) return;
    const std::string what = "applies the command " + Sample(command.data).text + " at " + at(command.index);
    if (!right.result) return report(what + ", which the reference skips as a repetition or for its ended session");
    if (has_same_result) return report(what + " with other changes than the reference");
    report(what + " with the result " + contrast(applied.result, *right.result));
  }

  bool crashes() override {
    if (!referee_.is_crashing_ || !referee_.random_.chance(lost_commit_ppm)) return false;
    ++referee_.counts_.lost_commits;
    referee_.world_.narrate(host_.id(), "crashes between apply() and commit()");
    referee_.world_.kill(host_.process());
    return true;
  }

  void on_snapshot(const Result<>& written, bool is_late) override {
    if (!written && written.error().code != Code::stopped) report("cannot write a snapshot: " + written.error().text);
    if (written) ++referee_.counts_.snapshots;
    if (written && is_late) ++referee_.counts_.late_snapshots;
  }

  void on_restore(const Result<>& restored) override {
    if (!restored && restored.error().code != Code::stopped) report("fails in restore(): " + restored.error().text);
    if (!restored) return;
    ++referee_.counts_.restores;
    referee_.stories_[host_.id()] = "was restored from a snapshot";
  }

 private:
  void report(const std::string& failure) { referee_.report(host_, failure + referee_.story_of(host_)); }

  Referee& referee_;
  sim::SimHost& host_;
};

Referee::Referee(sim::World& world, const Simulation& simulation, const std::string& directory, Counts& counts)
    : world_(world), simulation_(simulation), counts_(counts), random_(world.fork()) {
  const Result<> opened = node::guarded([&] { return open_reference(directory); });
  if (!opened) report("the state machine cannot start: " + opened.error().text);
}

Result<> Referee::open_reference(const std::string& directory) {
  const host::MachinePlace place{.directory = directory, .group = simulated_name};
  auto machine = make_watched(simulation_.factory, place, std::make_unique<ReferenceWitness>(*this));
  if (!machine) return fail(machine);
  if (*machine == nullptr) return fail(Code::bad_request, "the factory returned a null pointer");
  auto opened =
      session::SessionMachine::open(std::move(*machine), session::entries_compared, versions::newest,
                                    {.program_version = simulation_.program_version, .disk = {.place = place}});
  if (!opened) return fail(opened);
  reference_ = std::move(*opened);
  ask_reference();
  return {};
}

Result<> Referee::feed(const raft::Record& record) {
  entries_.emplace_back();
  // An entry of the type `command` can only come from a proposal that is bound to one term, because clients send
  // entries of the type `session`.
  if (record.type() == raft::EntryType::command) {
    ++counts_.in_term;
    const Sample data(record.payload());
    if (!bound_.contains({record.term(), data})) report("the command " + data.text + " is committed in another term");
  }
  if (const auto applied = reference_->apply(record); !applied) return fail(applied);
  if (Result<> committed = reference_->commit(record.index()); !committed) return committed;
  ask_reference();
  return {};
}

// Runs each query on `reference_`, the state machine with which all members are compared, and records the answers. A
// failed query fails the test, because comparing errors would prove nothing about the members' states.
void Referee::ask_reference() {
  for (const Bytes& query : simulation_.queries) {
    const auto answer = node::guarded([&] { return reference_->query(query); });
    entries_.back().answers.push_back(keep(answer ? BytesView(answer->result) : ""));
    if (answer) continue;
    report("the query " + Sample(query).text + " fails after " + at(last()) + ": " + answer.error().text +
           "; each of the queries needs an answer in every state");
  }
}

Referee::Right Referee::keep(BytesView bytes) {
  if (bytes.size() <= sample_bytes) return {.sample = Sample(bytes), .whole = {}};
  if (wholes_.empty() || *wholes_.back() != bytes) {
    for (; whole_bytes_ > whole_bytes_max; wholes_.pop_front()) whole_bytes_ -= wholes_.front()->size();
    wholes_.push_back(std::make_shared<const Bytes>(bytes));
    whole_bytes_ += bytes.size();
  }
  return {.sample = Sample(bytes), .whole = wholes_.back()};
}

// Describes how a member's bytes `wrong` differ from the expected bytes `right`. Shows long texts from shortly before
// their first difference.
std::string Referee::contrast(BytesView wrong, const Right& right) {
  const std::shared_ptr<const Bytes> whole = right.whole.lock();
  if (whole == nullptr) return Sample(wrong).text + ", but the reference has " + right.sample.text;
  const auto equal = static_cast<std::size_t>(std::ranges::mismatch(wrong, *whole).in1 - wrong.begin());
  const std::size_t from = equal - std::min(equal, shown_before_difference);
  const auto shown = [from](BytesView bytes) { return (from == 0 ? "" : "...") + Sample(bytes.substr(from)).text; };
  return shown(wrong) + ", but the reference has " + shown(*whole) + "; they differ from byte " + std::to_string(equal);
}

// Decides whether a starting host runs the earlier or the present release of the user's program. The first host always
// starts with the earlier release, so that the group cannot begin at the version of the present release.
void Referee::choose_release(sim::SimHost& host) {
  if (simulation_.earlier) {
    const bool is_first = runs_earlier_.empty();
    const auto [found, is_new] = runs_earlier_.try_emplace(host.id(), true);
    if (found->second && !is_first && (is_earlier_over_ || random_.chance(update_ppm))) {
      found->second = false;
      counts_.updates += is_new ? 0U : 1U;
    }
    world_.narrate(host.id(), found->second ? "runs the earlier release" : "runs the present release");
  }
  host.set_program_version(runs_earlier_release(host) ? simulation_.earlier->program_version
                                                      : simulation_.program_version);
}

bool Referee::runs_earlier_release(const sim::SimHost& host) const {
  const auto found = runs_earlier_.find(host.id());
  return found != runs_earlier_.end() && found->second;
}

host::Backends Referee::backends_of(sim::SimHost& host) {
  choose_release(host);
  const auto make = [this, &host](const host::MachinePlace& place) -> host::Factory::Made {
    if (place.directory.empty()) return fail(Code::stopped, "the temporary directory cannot be used");
    stories_[host.id()] = host.process().run > 1 ? "was created after a restart of its process" : "";
    const host::Factory& factory = runs_earlier_release(host) ? simulation_.earlier->factory : simulation_.factory;
    return make_watched(factory, place, std::make_unique<MemberWitness>(*this, host));
  };
  return {{simulated_name, make}};
}

void Referee::on_log_line(sim::SimHost& host, std::string_view text) {
  if (text.contains("breaks its contract")) report(host, "logs: " + std::string(text));
}

void Referee::look(sim::SimHost& host, sim::SimHost::RaftCheckers& checkers) {
  if (!host.is_up() || host.has_died()) return;
  for (const auto& [key, group] : host.host()->shards().front()->peers()) {
    const raft::Core& core = group->node().core();
    while (!failure_ && core.log().base().last.index <= last() && last() < core.commit()) {
      const raft::Record& record = core.log().at(next(last()));
      checkers.at(key.first).on_committed(record);
      const Result<> fed = node::guarded([&] { return feed(record); });
      if (!fed) report("the state machine fails at " + at(record.index()) + " without any fault: " + fed.error().text);
    }
    const auto [found, is_new] = members_.try_emplace(key.second);
    if (is_new && members_.size() > simulation_.members) ++counts_.new_members;
    Member& member = found->second;
    if (member.process != host.process()) member = {.process = host.process()};
    if (std::exchange(member.asked, core.applied()) == core.applied()) continue;
    world_.after({}, host.process(), sim::EventKind::task, 0, [this, &host, key = key] { ask(host, key); });
  }
}

void Referee::ask(sim::SimHost& host, directories::PeerKey key) {
  host::Group* const member = host.host()->shards().front()->members().running(key);
  if (member == nullptr) return;
  const Instant deadline = host.moment().now + Duration::seconds(60);
  for (std::size_t query = 0; query < simulation_.queries.size(); ++query) {
    const auto done = [this, &host, key, query](const node::Reply& reply) {
      if (reply.error.code != Code::ok && !reply.is_of_machine) return;
      compare(host, query, reply);
      if (query + 1 == simulation_.queries.size()) members_[key.second].compared = reply.index;
    };
    member->node().query(simulation_.queries[query], node::ReadMode::stale, deadline, done);
  }
}

void Referee::compare(const sim::SimHost& host, std::size_t query, const node::Reply& reply) {
  if (failure_) return;
  ++counts_.comparisons;
  const std::string asked = "the query " + Sample(simulation_.queries[query]).text;
  if (reply.error.code != Code::ok) return report(host, "fails in " + asked + ": " + reply.error.text + story_of(host));
  if (last() < reply.index) return report(host, "claims to have applied " + at(reply.index) + ", which does not exist");
  const Right& right = entries_[reply.index.value].answers[query];
  if (Sample(reply.data) == right.sample) return;
  report(host,
         "answers " + asked + " after " + at(reply.index) + " with " + contrast(reply.data, right) + story_of(host));
}

std::string Referee::story_of(const sim::SimHost& host) const {
  const std::string& story = stories_.at(host.id());
  const std::string release = runs_earlier_release(host) ? ". It runs the earlier release" : "";
  return (story.empty() ? "" : ". This instance " + story) + release;
}

void Referee::on_outcome(const Bytes& command, const client::Outcome& outcome) {
  const Sample data(command);
  if (outcome.error.code != Code::ok) {
    if (outcome.error.code == Code::timeout_unknown_outcome) ++unknown_[data];
    if (outcome.error.code != Code::timeout_unknown_outcome) ++counts_.refused;
    last_refusal_ = outcome.error;
    return;
  }
  ++counts_.acknowledged;
  has_acknowledged_ = true;
  const Sample result(outcome.data);
  if (--unclaimed_[{data, result}] >= 0) return;
  report("a client got the result " + result.text + " for the command " + data.text + " at " +
         at(raft::Index{outcome.index}) + ", but the reference has not applied it with this result");
}

void Referee::on_proposed_in(raft::Term term, const Bytes& command) {
  bound_.emplace(term, Sample(command));
  ++unknown_[Sample(command)];
}

void Referee::on_outcome_in_term(const Bytes& command, const client::Outcome& outcome) {
  --unknown_[Sample(command)];
  if (outcome.error.code == Code::not_leader) ++counts_.after_term;
  on_outcome(command, outcome);
}

void Referee::check_end() {
  if (!has_acknowledged_) report("no command was acknowledged; the last error was: " + last_refusal_.text);
  for (const auto& [applied, count] : unclaimed_) {
    unknown_[applied.first] -= count;
    if (unknown_[applied.first] >= 0) continue;
    report("the command " + applied.first.text + " was applied more often than it was acknowledged");
  }
}

void Referee::report(const std::string& failure) {
  if (failure_) return;
  failure_ = failure;
  world_.narrate({}, failure);
}

void Referee::report(const sim::SimHost& host, const std::string& failure) {
  if (world_.is_alive(host.process())) report(world_.name_of(host.id()) + " " + failure);
}

bool Referee::has_compared(raft::NodeId member, raft::Index index) const {
  const auto found = members_.find(member);
  return found != members_.end() && world_.is_alive(found->second.process) && found->second.compared >= index;
}

}  // namespace zraft::testing
