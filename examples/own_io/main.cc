// SPDX-License-Identifier: Apache-2.0
//
// A replicated counter on zraft::core, with Asio's event loop, UDP, and a log in a plain file.
//
//   own_io DIRECTORY new MEMBER OTHER...   prepares one of the first members of a new group
//   own_io DIRECTORY MEMBER                runs a member; without data, it waits until the leader reaches it
//   own_io DIRECTORY                       tests the log file
//
// A MEMBER is ID=IP:PORT. Each line of the input gets one line of output, which begins with the number of that line:
//
//   add NUMBER | get | status | join MEMBER | remove ID | lead ID
#include <algorithm>
#include <asio.hpp>
#include <iostream>
#include <map>
#include <sstream>

#include "log_file.h"

namespace core = zraft::core;
using asio::ip::udp;

constexpr core::Index entries_between_snapshots = 200;

core::Time now() { return std::chrono::steady_clock::now(); }
std::uint64_t number_of(std::string_view text) { return std::strtoull(std::string(text).c_str(), nullptr, 10); }

std::optional<udp::endpoint> endpoint_of(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  std::error_code error;
  const auto ip = asio::ip::make_address_v4(address.substr(0, colon), error);
  if (error || colon == std::string::npos) return std::nullopt;
  return udp::endpoint(ip, static_cast<unsigned short>(number_of(address.substr(colon + 1))));
}

// Its id is 0 if the text is invalid, and the core refuses that.
core::Member member_of(const std::string& text) {
  const std::string address = text.substr(text.find('=') + 1);
  return {endpoint_of(address) ? number_of(text) : 0, address};
}

class Counter {
 public:
  Counter(LogFile& log, std::unique_ptr<core::Raft> raft, const udp::endpoint& own)
      : log_(log), raft_(std::move(raft)), socket_(loop_, own) {}

  void run() {
    socket_.non_blocking(true);
    receive_message();
    read_line();
    turn();
    loop_.run();
  }

 private:
  // Follows every call of the core.
  void turn() {
    core::Output output = raft_->take(now());
    for (const core::Message& message : output.messages) send(message);
    for (core::Write& write : output.writes) store(std::move(write));
    for (const core::Task& task : output.tasks) perform(task);
    for (const std::string& line : output.lines) std::cerr << line + "\n";
    timer_.expires_at(output.deadline);
    timer_.async_wait([this](std::error_code cancelled) { cancelled ? void() : turn(); });
    tend_snapshots(output.offer);
    if (raft_->status().is_removed) loop_.stop();
  }

  void send(const core::Message& message) {
    std::error_code lost;  // the core sends it again
    if (const auto to = endpoint_of(message.address)) socket_.send_to(asio::buffer(message.bytes), *to, 0, lost);
  }

  void receive_message() {
    socket_.async_receive(asio::buffer(datagram_), [this](std::error_code failed, std::size_t size) {
      const core::Error error = failed ? core::Error() : raft_->receive({datagram_.data(), size}, now());
      if (error) std::cerr << error.text + "\n";
      turn();
      receive_message();
    });
  }

  // The disk has a thread of its own, so a slow sync delays no heartbeat.
  void store(core::Write write) {
    asio::post(disk_, [this, write = std::move(write)] {
      log_.store(write);
      asio::post(loop_, [this, number = write.number] {
        raft_->stored(number);
        turn();
      });
    });
  }

  void perform(const core::Task& task) {
    using Kind = core::Task::Kind;
    if (task.kind == Kind::apply) sum_ += number_of(task.data);
    if (task.kind == Kind::restore) sum_ = number_of(task.data);
    if (task.request == 0) return;
    const bool is_unknown = task.code == core::Code::unknown_outcome;
    const std::string failure = (is_unknown ? "unknown: " : "failed: ") + std::string(task.data);
    answer(lines_.extract(task.request).mapped(), task.kind == Kind::failed ? failure
                                                  : task.kind == Kind::done ? "ok"
                                                                            : std::to_string(sum_));
  }

  // The state is so small that it travels inside the offer.
  void tend_snapshots(const std::optional<core::Offer>& offer) {
    const core::Status status = raft_->status();
    const bool is_due = status.applied >= status.snapshot + entries_between_snapshots;
    if (is_due) raft_->save_snapshot(status.applied, std::to_string(sum_));
    if (offer) raft_->install(*offer);
    if (is_due || offer) asio::post(loop_, [this] { turn(); });
  }

  void read_line() {
    asio::async_read_until(input_, asio::dynamic_buffer(text_), '\n', [this](std::error_code ended, std::size_t size) {
      if (ended) return;
      std::string verb, word;
      std::istringstream(text_.substr(0, size)) >> verb >> word;
      text_.erase(0, size);
      ++line_;
      if (const core::Request request = begin(verb, word)) lines_[request] = line_;
      turn();
      read_line();
    });
  }

  // Returns 0 if the line is answered already.
  core::Request begin(const std::string& verb, const std::string& word) {
    if (verb == "add" && number_of(word) > 0) return raft_->propose(word);
    if (verb == "get") return raft_->read(now());
    if (verb == "lead") return raft_->transfer_leadership(number_of(word));
    std::vector<core::Member> members = raft_->members();
    const auto named =
        std::find_if(members.begin(), members.end(), [&](auto& one) { return one.id == number_of(word); });
    if (verb == "join" && named == members.end()) {
      members.push_back(member_of(word));
      members.back().role = core::Member::Role::future_voter;
      return raft_->change_members(members);
    }
    if (verb == "remove" && named != members.end()) {
      members.erase(named);
      return raft_->change_members(members);
    }
    answer(line_,
           verb == "status" ? status() : "failed: add NUMBER, get, status, join NEW_MEMBER, remove ID or lead ID");
    return 0;
  }

  std::string status() const {
    const core::Status status = raft_->status();
    std::string text = (status.leads ? "leads" : "follows " + std::to_string(status.leader)) + ", snapshot " +
                       std::to_string(status.snapshot) + ", voters";
    for (const core::Member& member : raft_->members()) {
      if (member.role == core::Member::Role::voter) text += " " + std::to_string(member.id);
    }
    return text;
  }

  static void answer(std::uint64_t line, const std::string& text) {
    std::cout << line << " " << text << "\n" << std::flush;
  }

  LogFile& log_;
  const std::unique_ptr<core::Raft> raft_;
  std::uint64_t sum_ = 0;                         // the replicated state
  std::map<core::Request, std::uint64_t> lines_;  // that wait for their answer
  std::uint64_t line_ = 0;
  std::string text_, datagram_ = std::string(65536, '\0');
  asio::io_context loop_;
  udp::socket socket_;
  asio::steady_timer timer_{loop_};
  asio::posix::stream_descriptor input_{loop_, ::dup(STDIN_FILENO)};
  asio::thread_pool disk_{1};
};

int fail(const std::string& why) { return std::cerr << "own_io: " << why << "\n", 1; }

int test(LogFile& log) {
  const core::Error error = core::check_storage({
      [&](const core::Write& write) { return log.store(write), true; },
      [&] { return std::vector{log.read()}; },
  });
  return error ? fail(error.text) : 0;
}

int main(int argc, char** argv) try {
  if (argc < 2) return fail("usage: own_io DIRECTORY new ID=IP:PORT... | DIRECTORY ID=IP:PORT | DIRECTORY");
  LogFile log(argv[1]);
  if (argc == 2) return test(log);
  const bool is_new = argc > 3 && argv[2] == std::string("new");
  if (argc > 3 && !is_new) return fail("only `new` takes several members");
  std::vector<core::Member> members;
  std::transform(argv + (is_new ? 3 : 2), argv + argc, std::back_inserter(members), member_of);
  core::Options options{/*group=*/1, members[0].id, members[0].address};
  options.message_bytes = options.command_bytes_max = 1'000;  // for one datagram
  options.log_bytes_retained = 10'000;
  core::Started started = core::open(options, {log.read()}, now());
  const bool is_empty = started.error.code == core::Code::not_found;
  if (is_new && !is_empty) return fail("the directory has a member already");
  if (is_empty) started = is_new ? core::create(options, members, now()) : core::join(options, now());
  if (started.error) return fail(started.error.text);
  if (is_new) return log.store(started.raft->take(now()).writes.at(0)), 0;
  Counter(log, std::move(started.raft), *endpoint_of(options.address)).run();
} catch (const std::exception& error) {
  return fail(error.what());
}
