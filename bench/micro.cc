// SPDX-License-Identifier: Apache-2.0
//
// Processor time of the steps of a write, without disk and network: checksums, records, frames, a step of the core, the
// log, and the state machine. Run with `make bench-micro`.
#include <benchmark/benchmark.h>

#include <string>
#include <utility>
#include <vector>

#include "test/storage/manual_loop.h"
#include "test/storage/memory_files.h"
#include "zraft/base/check.h"
#include "zraft/base/checksum.h"
#include "zraft/base/move_only_function.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/net/frame.h"
#include "zraft/net/wire.h"
#include "zraft/raft/core.h"
#include "zraft/storage/wal.h"

namespace zraft {
namespace {

constexpr raft::GroupId group{1};
constexpr std::uint64_t keys = 10'000;
constexpr std::uint64_t log_entries = 1'000;  // the log is cut when it has this many

Bytes command_of(std::uint64_t number, std::size_t value_bytes = 256) {
  return kv::encode(kv::Command(kv::Put{"key" + std::to_string(10'000'000 + number % keys), Bytes(value_bytes, 'v')}));
}

raft::Membership three_voters() {
  return raft::membership_of({{{1}, "n1@10.0.0.1:7101"}, {{2}, "n2@10.0.0.2:7101"}, {{3}, "n3@10.0.0.3:7101"}});
}

raft::Record record_at(std::uint64_t index, BytesView payload) {
  return raft::Record::make(group, {{1}, {index}}, raft::EntryType::command, {}, payload);
}

void count(benchmark::State& state, std::size_t items, std::size_t bytes) {
  const auto rounds = static_cast<std::int64_t>(state.iterations());
  state.SetItemsProcessed(rounds * static_cast<std::int64_t>(items));
  state.SetBytesProcessed(rounds * static_cast<std::int64_t>(bytes));
}

void checksum(benchmark::State& state) {
  const Bytes data(static_cast<std::size_t>(state.range(0)), 'x');
  for ([[maybe_unused]] auto round : state) benchmark::DoNotOptimize(crc32c(data));
  count(state, 1, data.size());
}
BENCHMARK(checksum)->Arg(256)->Arg(4096)->Arg(65536);

void record_encode(benchmark::State& state) {
  const Bytes command = command_of(1);
  for ([[maybe_unused]] auto round : state) benchmark::DoNotOptimize(record_at(7, command));
  count(state, 1, command.size());
}
BENCHMARK(record_encode);

void record_decode(benchmark::State& state) {
  const raft::Record record = record_at(7, command_of(1));
  for ([[maybe_unused]] auto round : state) {
    benchmark::DoNotOptimize(raft::Record::parse(record.owner(), record.bytes()));
  }
  count(state, 1, record.size());
}
BENCHMARK(record_decode);

// A frame with an Append, as a follower receives it.
void frame_decode(benchmark::State& state) {
  const auto entries = static_cast<std::size_t>(state.range(0));
  raft::Append append{.previous = {{1}, {1}}, .commit = {1}, .entries = {}};
  for (std::size_t i = 0; i < entries; ++i) append.entries.push_back(record_at(2 + i, command_of(i)));
  const Pieces body = net::encode(net::PeerFrame{group, {{1}, {2}, {1}, append}});
  const net::FrameHeader header = net::frame_header(node::FrameKind::peer, body);
  Bytes stream(header.data(), header.size());
  for (const Piece& piece : body) stream += piece.bytes;
  net::FrameReader reader;
  for ([[maybe_unused]] auto round : state) {
    BytesView input = stream;
    const auto frame = reader.take(input);
    CHECK(frame && *frame, "the stream contains a whole frame");
    const auto decoded = net::decode_peer_frame((*frame)->body);
    CHECK(decoded.has_value(), "the frame is valid");
    benchmark::DoNotOptimize(decoded->message.term);
  }
  count(state, entries, stream.size());
}
BENCHMARK(frame_decode)->Arg(1)->Arg(64);

// A leader of three members. The benchmark plays the other two, the disk and the state machine.
class Leader {
 public:
  Leader() : core_({.group = group, .self = {1}}, recovered(), now_) {
    now_ = core_.deadline();
    core_.step(now_, raft::Tick{});
    receive(raft::PreVote{{2}, true});
    finish();
    receive(raft::Vote{true});
    finish();
    CHECK(core_.is_leader(), "a candidate with two of three votes leads");
  }

  void propose(const std::vector<Bytes>& commands) {
    for (const Bytes& command : commands) core_.step(now_, raft::Propose{{++request_}, command});
    finish();
    const raft::Position last = core_.log().last();
    if (last.index.value - core_.snapshot().last.index.value > log_entries) {
      core_.step(now_, raft::SnapshotSaved{{last, three_voters(), {1}, core_.log().at(last.index).time()}});
      finish();
    }
  }

 private:
  static raft::Recovered recovered() {
    Bytes members;
    raft::encode(three_voters(), members);
    raft::Recovered found;
    found.entries.push_back(raft::Record::make(group, {{1}, {1}}, raft::EntryType::membership, {}, members));
    return found;
  }

  template <class Body>
  void receive(Body body) {
    core_.step(now_, raft::Receive{{{2}, {1}, core_.term(), std::move(body)}});
  }

  // Until everything is written, acknowledged and applied.
  void finish() {
    for (raft::Output output = core_.take_output(); !output.is_empty(); output = core_.take_output()) {
      if (output.write) core_.step(now_, raft::Written{output.write->id});
      if (core_.is_leader() && output.write && !output.write->entries.empty()) {
        receive(raft::Appended{output.write->entries.back().index(), {}});
      }
      if (!output.apply.empty()) core_.step(now_, raft::Applied{output.apply.back().index()});
    }
  }

  Instant now_{1'000'000'000};
  raft::Core core_;
  std::uint64_t request_ = 0;
};

void core_step(benchmark::State& state) {
  std::vector<Bytes> commands;
  for (std::int64_t i = 0; i < state.range(0); ++i) commands.push_back(command_of(static_cast<std::uint64_t>(i)));
  Leader leader;
  for ([[maybe_unused]] auto round : state) leader.propose(commands);
  count(state, commands.size(), commands.size() * commands[0].size());
}
BENCHMARK(core_step)->Arg(1)->Arg(64);

// Files that discard the writes of the log, so that only the work before them is measured.
class DiscardingFiles final : public test::MemoryFiles {
 public:
  DiscardingFiles(test::MemoryDisk& disk, node::Loop& loop) : MemoryFiles(disk, loop), loop_(loop) {}

  Result<std::unique_ptr<storage::File>> open(const std::string& path, storage::OpenMode mode) override {
    auto file = MemoryFiles::open(path, mode);
    if (!file) return file;
    return std::make_unique<DiscardingFile>(loop_, std::move(*file));
  }

 private:
  class DiscardingFile final : public storage::File {
   public:
    DiscardingFile(node::Loop& loop, std::unique_ptr<File> file) : loop_(loop), file_(std::move(file)) {}
    void write(std::uint64_t, Pieces, bool, MoveOnlyFunction<void(Result<>)> done) override {
      loop_.post([done = std::move(done)]() mutable { done({}); });
    }
    Result<Bytes> read(std::uint64_t offset, std::size_t length) override { return file_->read(offset, length); }
    Result<std::uint64_t> size() override { return file_->size(); }
    Result<> write_now(std::uint64_t offset, BytesView bytes) override { return file_->write_now(offset, bytes); }
    Result<> preallocate(std::uint64_t size) override { return file_->preallocate(size); }
    Result<> sync() override { return file_->sync(); }
    Result<> truncate(std::uint64_t size) override { return file_->truncate(size); }

   private:
    node::Loop& loop_;
    const std::unique_ptr<File> file_;
  };

  node::Loop& loop_;
};

void log_append(benchmark::State& state) {
  const auto entries = static_cast<std::uint64_t>(state.range(0));
  test::MemoryDisk disk;
  test::ManualLoop loop;
  test::ManualWorker worker(loop);
  DiscardingFiles files(disk, loop);
  auto opened = storage::Wal::open(loop, worker, files,
                                   {.owner = "n1", .new_directory_id = 1, .max_segment_size = std::uint64_t{1} << 20});
  CHECK(opened.has_value(), "a disk in memory contains no other log");
  opened->wal->start_group(group, {}, {}, {}, [](const Result<>&) {});
  loop.run();
  const auto log = opened->wal->log_of(group);
  const Bytes command = command_of(1);
  std::uint64_t index = 0;
  std::uint64_t write = 0;
  for ([[maybe_unused]] auto round : state) {
    raft::Write wanted{.id = {++write}, .hard_state = {}, .truncate_from = {}, .base = {}, .entries = {}};
    if (index % log_entries < entries && index > log_entries) {
      wanted.base = raft::SnapshotMeta{{{1}, {index}}, three_voters(), {1}, {}};
    }
    for (std::uint64_t i = 0; i < entries; ++i) wanted.entries.push_back(record_at(++index, command));
    bool is_done = false;
    log->write(std::move(wanted), node::Durability::durable, [&](const Result<>& done) { is_done = done.has_value(); });
    loop.run();
    CHECK(is_done, "files that discard everything do not fail");
  }
  count(state, entries, entries * command.size());
}
BENCHMARK(log_append)->Arg(1)->Arg(64);

void apply(benchmark::State& state) {
  machines::MemoryKv store;
  std::vector<Bytes> commands;
  for (std::uint64_t key = 0; key < keys; ++key) commands.push_back(command_of(key));
  std::uint64_t index = 0;
  for ([[maybe_unused]] auto round : state) {
    ++index;
    benchmark::DoNotOptimize(store.apply({.index = {index}, .time = {}, .data = commands[index * 7919 % keys]}));
  }
  count(state, 1, commands[0].size());
}
BENCHMARK(apply);

}  // namespace
}  // namespace zraft

BENCHMARK_MAIN();
