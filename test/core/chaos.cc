// SPDX-License-Identifier: Apache-2.0
//
// See chaos.h.
#include "test/core/chaos.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"
#include "zraft/core/formats.h"

namespace zraft::core::test {
namespace {

constexpr std::size_t network_max = 200;
constexpr MemberId founders = 3;

std::string address_for(MemberId id) { return "host " + std::to_string(id); }

template <class T>
T take_out(std::vector<T>& all, std::size_t at) {
  T one = std::move(all[at]);
  all.erase(all.begin() + static_cast<std::ptrdiff_t>(at));
  return one;
}

void put_checksum(std::string& bytes, std::size_t at, BytesView covered) {
  Bytes checksum;
  Encoder(checksum).u32(crc32c(covered));
  bytes.replace(at, checksum.size(), checksum);
}

}  // namespace

Chaos::Chaos(Draw draw, bool forges) : draw_(std::move(draw)), forges_(forges) {
  for (MemberId id = 1; id <= peers_.size(); ++id) {
    peers_[id - 1].options = {.group = 7,
                              .self = id,
                              .address = address_for(id),
                              .lease_reads = draw_(2) == 1,
                              .command_bytes_max = 200,
                              .message_bytes = 1 + draw_(250),
                              .log_bytes_max = draw_(4) == 1 ? 8'000U : 1'000'000U,
                              .log_bytes_retained = draw_(2) * 300};
    start(peers_[id - 1]);
  }
  for (int round = 0; round < 30; ++round) run_everything();
}

void Chaos::expect(bool holds, const std::string& law) {
  if (!holds && !forges_ && failure.empty()) failure = law;
}

void Chaos::step() {
  Peer& peer = peers_[draw_(peers_.size())];
  const std::uint64_t what = draw_(100);
  if (what < 25) return take(peer);
  if (what < 50) return network_.empty() ? void() : deliver(draw_(network_.size()));
  if (what < 60) return peer.unstored.empty() ? void() : store(peer, draw_(peer.unstored.size()));
  if (what < 65) return perform(peer);
  if (what < 78) return ask(peer);
  if (what < 86) return run_everything();
  if (what < 88) return void(now_ += std::chrono::milliseconds(draw_(draw_(8) == 0 ? 2'500 : 100)));
  if (what < 90) return void(cut_off_ = draw_(4) == 0 ? draw_(peers_.size() + 1) : cut_off_);
  if (what < 91) return crash(peer);
  if (what < 93) return misuse(peer);
  if (what < 95) return expect(!peer.raft->save_snapshot(peer.index, std::to_string(peer.state)), "no snapshot");
  if (forges_) return forge_message();
  if (!peer.offers.empty()) expect(!peer.raft->install(peer.offers[draw_(peer.offers.size())]), "an offer is refused");
}

void Chaos::heal() {
  cut_off_ = 0;
  const std::uint64_t before = commands_;
  for (int round = 0; round < 3'000 && failure.empty(); ++round) {
    run_everything();
    for (Peer& peer : peers_) peer.raft->save_snapshot(peer.index, std::to_string(peer.state));
    const auto leader = std::ranges::find_if(peers_, [](const Peer& peer) { return peer.raft->status().leads; });
    if (leader == peers_.end()) continue;
    const auto is_settled = [&](const Member& member) {
      const Peer& peer = peers_[member.id - 1];
      return peer.asked.empty() && peer.state == leader->state && member.role != Member::Role::future_voter;
    };
    const bool has_command = commands_ > before && applied_.contains(std::to_string(commands_));
    if (has_command && std::ranges::all_of(leader->raft->members(), is_settled)) return;
    if (round % 20 == 0) propose(*leader);
  }
  expect(false, "the group does not recover");
}

// --- the duties of a user ---

void Chaos::start(Peer& peer) {
  std::vector<std::string> files;
  const bool has_files = draw_(2) == 0;
  std::uint64_t last = 0;
  for (const auto& [number, write] : peer.disk) {
    if (files.empty() || !has_files || write.begins_anew || number != last + 1) files.emplace_back();
    files.back() += write.bytes;
    last = number;
  }
  if (draw_(2) == 0) std::ranges::reverse(files);
  Started started = open(peer.options, files, now_);
  if (started.error) {
    expect(started.error.code == Code::not_found, "open() fails: " + started.error.text);
    peer.disk.clear();
    std::vector<Member> first;
    for (MemberId id = 1; id <= founders; ++id) first.push_back({id, address_for(id)});
    started = peer.options.self <= founders ? create(peer.options, first, now_) : join(peer.options, now_);
  }
  peer.raft = std::move(started.raft);
}

// Each write that was not reported as stored ends up whole, lost, truncated or damaged, independently of the others.
void Chaos::crash(Peer& peer) {
  ++counts["crashes"];
  for (Write& write : std::exchange(peer.unstored, {})) {
    const std::uint64_t fate = draw_(4);
    if (fate == 0) continue;
    if (fate == 1) write.bytes.resize(draw_(write.bytes.size()));
    if (fate == 2) write.bytes[draw_(write.bytes.size())] ^= 1;
    counts["torn writes"] += fate == 3 ? 0 : 1;
    peer.disk[write.number] = std::move(write);
  }
  if (forges_ && !peer.disk.empty() && draw_(2) == 0) forge_write(peer);
  peer.unperformed.clear();
  peer.asked.clear();
  peer.index = peer.state = 0;
  start(peer);
}

void Chaos::take(Peer& peer) {
  Output output = peer.raft->take(now_);
  for (Message& message : output.messages) {
    expect(message.address == address_for(message.to), "a message has the address " + message.address);
    const bool is_lost = cut_off_ == message.to || cut_off_ == peer.options.self || message.to - 1 >= peers_.size();
    if (!is_lost && network_.size() < network_max) network_.push_back(std::move(message));
  }
  for (Write& write : output.writes) peer.unstored.push_back(std::move(write));
  if (output.offer) peer.offers.push_back(std::move(*output.offer));
  if (peer.offers.size() > 4) take_out(peer.offers, 0);
  if (!output.tasks.empty()) peer.unperformed.push_back(std::move(output));
}

void Chaos::deliver(std::size_t at) {
  const std::uint64_t fate = draw_(10);
  const Message message = fate == 1 ? network_[at] : take_out(network_, at);
  if (fate == 2) return;
  const Error error = peers_[message.to - 1].raft->receive(message.bytes, now_);
  expect(!error, "a message is refused: " + error.text);
}

void Chaos::store(Peer& peer, std::size_t at) {
  Write write = take_out(peer.unstored, at);
  if (write.begins_anew && draw_(4) != 1) peer.disk.clear();  // like a storage that replaces its only file
  expect(!peer.raft->stored(write.number), "a write is unknown");
  peer.disk[write.number] = std::move(write);
}

void Chaos::perform(Peer& peer) {
  for (const Output& output : std::exchange(peer.unperformed, {})) {
    for (const Task& task : output.tasks) perform(peer, task);
  }
}

void Chaos::perform(Peer& peer, const Task& task) {
  const auto asked = peer.asked.extract(task.request);
  expect(task.request == 0 || asked, "a request ends twice");
  const Asked what = asked ? asked.mapped() : Asked{};
  expect(task.index >= peer.index, "a task has an earlier index than the state");
  if (task.kind == Task::Kind::done) return void(++counts["changes and transfers"]);
  if (task.kind == Task::Kind::read) return ++counts["reads"], expect(what.must_see <= peer.index, "a read is stale");
  if (task.kind == Task::Kind::failed) {
    ++counts[task.code == Code::unknown_outcome ? "unknown outcomes" : "refusals"];
    if (task.code == Code::unknown_outcome || what.command.empty()) return;
    refused_.insert(what.command);
    return expect(!applied_.contains(what.command), "a refused command was applied");
  }
  expect(std::exchange(peer.index, task.index) < task.index, "the tasks go back");
  if (task.kind == Task::Kind::restore) {
    ++counts["restores"];
    peer.state = static_cast<std::uint32_t>(std::strtoul(std::string(task.data).c_str(), nullptr, 10));
  } else {
    peer.state = crc32c(task.data, peer.state + 1);
    expect(applied_.emplace(task.data, task.index).first->second == task.index, "a command is applied twice");
    expect(!refused_.contains(task.data), "a refused command is applied");
    expect(!asked || what.command == task.data, "a proposal ends with another command");
    if (asked) ++counts["commands"], answered_ = std::max(answered_, task.index);
  }
  expect(states_.emplace(task.index, peer.state).first->second == peer.state, "two states differ");
}

void Chaos::run_everything() {
  now_ += std::chrono::milliseconds(100);
  for (int round = 0; round < 3; ++round) {
    for (const Message& message : std::exchange(network_, {}))
      peers_[message.to - 1].raft->receive(message.bytes, now_);
    for (Peer& peer : peers_) {
      while (!peer.unstored.empty()) store(peer, 0);
      if (!peer.offers.empty()) peer.raft->install(take_out(peer.offers, peer.offers.size() - 1));
      take(peer);
      perform(peer);
    }
  }
}

// --- requests ---

void Chaos::ask(Peer& peer) {
  const std::uint64_t what = draw_(40);
  if (what == 1) return change_members(peer);
  if (what == 2) return void(peer.asked[peer.raft->transfer_leadership(draw_(peers_.size() + 2))]);
  if (what > 28) return void(peer.asked[peer.raft->read(now_)].must_see = answered_);
  for (std::uint64_t count = 1 + draw_(4); count > 0; --count) propose(peer);
}

void Chaos::propose(Peer& peer) {
  const std::string command = std::to_string(++commands_);
  peer.asked[peer.raft->propose(command)].command = command;
}

void Chaos::change_members(Peer& peer) {
  std::vector<Member> members = peer.raft->members();
  for (std::uint64_t count = 1 + draw_(2); count > 0; --count) {
    const MemberId id = 1 + draw_(peers_.size());
    std::erase_if(members, [id](const Member& member) { return member.id == id; });
    if (draw_(6) != 1) members.push_back({id, address_for(id), static_cast<Member::Role>(draw_(3))});
  }
  peer.asked[peer.raft->change_members(members)];
}

void Chaos::misuse(Peer& peer) {
  Raft& raft = *peer.raft;
  const std::string long_text(Raft::state_bytes_max + 1, 'x');
  switch (draw_(8)) {
    case 0: return expect(raft.stored(UINT64_MAX - draw_(2)).code == Code::bad_request, "any write is taken");
    case 1: return void(raft.stored(peer.disk.empty() ? 0 : peer.disk.begin()->first));
    case 2: return expect(raft.save_snapshot(raft.status().applied + 1, "").code == Code::bad_request, "any snapshot");
    case 3: return expect(raft.save_snapshot(0, long_text).code == Code::too_large, "any state is taken");
    case 4: return void(peer.asked[raft.propose(long_text)].command = long_text);
    case 5: return void(raft.receive("", Time::min()));
    case 6: return void(peer.asked[raft.read(forges_ && draw_(9) == 1 ? Time::max() : now_)].must_see = answered_);
    default:
      if (!network_.empty()) raft.install({.bytes = network_[draw_(network_.size())].bytes});
  }
}

// --- forgeries ---

std::uint64_t Chaos::odd_number() {
  const std::array<std::uint64_t, 6> near{0, 0, answered_, std::uint64_t{1} << 62, INT64_MAX, UINT64_MAX};
  return near.at(draw_(near.size())) + draw_(8) - 2;
}

void Chaos::scramble(std::string& bytes, std::size_t from, std::size_t to) {
  for (std::uint64_t count = draw_(3); count > 0; --count) {
    const std::size_t at = from + draw_(to - from);
    Bytes other;
    Encoder(other).u64(draw_(2) == 0 ? odd_number() : static_cast<std::uint8_t>(bytes[at]) + draw_(5) - 2);
    other.resize(std::min<std::size_t>(draw_(2) == 0 ? 1 : other.size(), to - at));
    bytes.replace(at, other.size(), other);
  }
}

void Chaos::forge_message() {
  if (network_.empty()) return;
  Message& message = network_[draw_(network_.size())];
  Result<Envelope> envelope = decode_envelope(message.bytes);
  if (!envelope) return;
  ++counts["forged messages"];
  if (draw_(3) == 0) envelope->message.to = {message.to = 1 + draw_(peers_.size())};
  if (draw_(3) == 0) envelope->message.from = {draw_(peers_.size() + 2)};
  if (draw_(3) == 0) envelope->message.term.value += draw_(4);
  if (auto* append = std::get_if<raft::Append>(&envelope->message.body); append != nullptr && draw_(2) == 0) {
    const raft::Position last = append->entries.empty() ? append->previous : append->entries.back().position();
    Bytes members;
    encode(raft::membership_of({{{1 + draw_(6)}, "a"}}), members);
    scramble(members, 0, members.size());
    const ClusterTime time{draw_(4) == 0 ? static_cast<std::int64_t>(odd_number()) : 0};
    append->entries.push_back(raft::Record::make(envelope->group, {{last.term.value + draw_(2)}, next(last.index)},
                                                 static_cast<raft::EntryType>(1 + draw_(5)), time, members));
  }
  message.bytes = encode(*envelope);
  constexpr std::size_t head = 7;
  const std::size_t length = Decoder(BytesView(message.bytes).substr(head - 4)).u32();
  scramble(message.bytes, head, head + length);
  put_checksum(message.bytes, head + length, BytesView(message.bytes).substr(0, head + length));
}

void Chaos::forge_write(Peer& peer) {
  constexpr std::size_t header = 44;
  std::string& bytes = std::next(peer.disk.begin(), static_cast<std::ptrdiff_t>(draw_(peer.disk.size())))->second.bytes;
  if (bytes.size() <= header) return;
  ++counts["forged writes"];
  const std::string newest = peer.disk.rbegin()->second.bytes;
  if (draw_(4) == 0 && newest.size() > header) bytes.replace(header, std::string::npos, newest, header);
  scramble(bytes, draw_(4) == 0 ? 0 : header, std::min<std::size_t>(bytes.size(), 160));
  Bytes length;
  Encoder(length).u64(bytes.size() - header);
  bytes.replace(header - 16, length.size(), length);
  put_checksum(bytes, header - 8, BytesView(bytes).substr(header));
  put_checksum(bytes, header - 4, BytesView(bytes).substr(0, header - 4));
}

}  // namespace zraft::core::test
