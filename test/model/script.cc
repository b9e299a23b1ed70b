// SPDX-License-Identifier: Apache-2.0
//
// See script.h.
#include "test/model/script.h"

#include <bit>
#include <cstdlib>

#include "zraft/raft/describe.h"

namespace zraft::model {
namespace {

constexpr std::size_t settling_max = 1'000;  // the most messages that `settle` delivers in one round

Id number_in(const std::string& word) {
  return static_cast<Id>(std::atoi(word.c_str() + std::min(word.find_first_of("0123456789"), word.size())));
}

}  // namespace

std::vector<Id> Script::sent_as(const std::string& text) const {
  std::vector<Id> found;
  for (const Id id : sent_) {
    if (describe(steps_.message(id)) == text) found.push_back(id);
  }
  return found;
}

std::string Script::command_for(Action action) const {
  std::string verb(kind_names[static_cast<std::size_t>(action.kind)]);
  if (action.kind == Kind::pass) return verb;
  if (action.kind == Kind::deliver) {
    const std::string text = describe(steps_.message(action.argument));
    const std::vector<Id> alike = sent_as(text);
    const auto place = std::ranges::find(alike, action.argument) - alike.begin();
    return verb + (place == 0 ? "" : "#" + std::to_string(place + 1)) + " " + text;
  }
  const bool has_number = changes_members(action.kind) || steps_.bounds().forms_of(action.kind) > 1;
  return verb + " " + std::to_string(action.member + 1) + (has_number ? " " + std::to_string(action.argument) : "");
}

std::string Script::command_for(Failure failure, const Group& group) {
  const auto name = [](unsigned set) { return std::to_string(std::countr_zero(set) + 1); };
  if (failure.stalled != 0) return "heal stalled=" + name(failure.stalled);
  return failure.dead == group.stopped ? "heal" : "heal dead=" + name(failure.dead ^ group.stopped);
}

std::string Script::play(const std::string& command) {
  const std::vector<std::string> words = split(command, ' ');
  if (words.empty()) return {};
  const std::string verb = words.front().substr(0, words.front().find('#'));
  if (verb == "heal") return heal(words);
  if (verb == "pass") return play({.kind = Kind::pass});
  if (verb == "deliver" && words.size() > 1) {
    const std::vector<Id> alike = sent_as(command.substr(words.front().size() + 1));
    const std::size_t place = std::max<Id>(number_in(words.front()), 1) - 1;
    if (place >= alike.size()) return "never sent: " + command;
    return play({Kind::deliver, steps_.envelope(alike[place]).to, alike[place]});
  }
  const auto is_member = [this](const std::string& word) { return number_in(word) - 1 < steps_.bounds().members; };
  if (verb == "settle" && std::all_of(words.begin() + 1, words.end(), is_member)) {
    Set among = words.size() == 1 ? UINT8_MAX : 0;
    for (std::size_t at = 1; at < words.size(); ++at) among |= only(number_in(words[at]) - 1);
    return settle(among);
  }
  if (words.size() < 2 || !is_member(words[1])) return "cannot understand: " + command;
  Action action{.member = static_cast<std::uint8_t>(number_in(words[1]) - 1)};
  if (verb == "stop") return group_.stopped |= only(action.member), "";
  const auto* const name = std::ranges::find(kind_names, verb);
  if (name == kind_names.end()) return "cannot understand: " + command;
  action.kind = static_cast<Kind>(name - kind_names.begin());
  action.argument = words.size() > 2 ? number_in(words[2]) : 0;
  if (action.kind == Kind::read)
    action.argument = std::max<Id>(group_.left[static_cast<std::size_t>(Kind::read)], 1) - 1;
  if (action.kind == Kind::change && action.argument >= steps_.bounds().changes.size()) return "no such membership";
  const auto is_id = [this](Id id) { return id - 1 < steps_.bounds().members; };
  if (action.kind == Kind::replace && !(is_id(lost_in(action.argument)) && is_id(successor_in(action.argument)))) {
    return "no such member";
  }
  if (action.kind == Kind::install) {
    const std::uint8_t from = steps_.facts(group_.members[action.member]).fetches_from;
    action.argument = from == 0 ? none : steps_.facts(group_.members[from - 1U]).snapshot;
    if (action.argument == none) return "not possible: " + command;
  }
  return play(action);
}

std::string Script::play(Action action) {
  const Outcome outcome = take(steps_, group_, action);
  if (outcome.step == nullptr) return "not possible: " + command_for(action);
  for (const Id id : outcome.step->sent) {
    if (std::ranges::find(sent_, id) == sent_.end()) sent_.push_back(id);
    pending_.push_back(id);
  }
  return outcome.broken.empty() ? "" : "BROKEN: " + std::string(outcome.broken);
}

// Runs two rounds: the heartbeats of the second round tell the followers what the first round has committed.
std::string Script::settle(Set among) {
  among &= static_cast<Set>(~group_.stopped);
  std::string broken;
  const auto run = [&](Action action) {
    if (!has(among, action.member) || !runs(steps_, group_, action.member)) return false;
    const std::string said = play(action);
    if (broken.empty() && said.starts_with("BROKEN")) broken = said;
    return said.empty();
  };
  for (int round = 0; round < 2; ++round) {
    for (std::size_t at = 0; at < settling_max; ++at) {
      for (std::uint8_t member = 0; member < steps_.bounds().members; ++member) {
        if (at == 0 && steps_.facts(group_.members[member]).is_leader) run({Kind::tick, member});
        while (steps_.bounds().has_slow_disks && run({Kind::written, member})) continue;
      }
      if (at == pending_.size()) break;
      const Envelope envelope = steps_.envelope(pending_[at]);
      if (has(among, envelope.from)) run({Kind::deliver, envelope.to, pending_[at]});
    }
    pending_.clear();
  }
  return broken;
}

std::string Script::heal(const std::vector<std::string>& words) {
  Failure failure{.dead = group_.stopped};
  if (words.size() > 1) {
    const Id member = number_in(words[1]) - 1;
    if (member >= steps_.bounds().members) return "cannot understand: " + words[1];
    (words[1].starts_with("dead=") ? failure.dead : failure.stalled) |= only(member);
  }
  const std::string_view broken = Liveness(steps_).check(group_, failure);
  return broken.empty() ? "" : "BROKEN: " + std::string(broken);
}

std::string play_start(Steps& steps, const std::vector<std::string>& start, Group& first) {
  Script script(steps);
  for (const std::string& command : start) {
    if (std::string broken = script.play(command); !broken.empty()) return broken;
  }
  first = script.group();
  first.left = steps.bounds().budget;
  return {};
}

std::string transcript_of(Steps& steps, const std::string& broken, const std::vector<std::string>& start,
                          const std::vector<Action>& actions, std::optional<Failure> failure) {
  std::string text = "# " + broken + "\nmodel " + steps.bounds().text + "\n";
  for (const std::string& command : start) text += command + "\n";
  if (actions.empty() && !failure) return text;
  Script script(steps);
  for (const std::string& command : start) static_cast<void>(script.play(command));
  for (const Action& action : actions) {
    const std::string command = script.command_for(action);
    text += command + "\n";
    if (&action != &actions.back()) static_cast<void>(script.play(command));
  }
  return failure ? text + Script::command_for(*failure, script.group()) + "\n" : text;
}

}  // namespace zraft::model
