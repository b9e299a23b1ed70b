// SPDX-License-Identifier: Apache-2.0
//
// See archive_world.h.
#include "test/backup/archive_world.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "zraft/backup/restore_job.h"
#include "zraft/base/checksum.h"
#include "zraft/base/codec.h"

namespace zraft::archive::test {
namespace {

constexpr Date first_date{1'800'000'000'000'000'000};
constexpr std::size_t restoring_host = 4;

class MemoryOutput final : public backup::Output {
 public:
  MemoryOutput(ObjectStore& store, std::string name) : store_(store), name_(std::move(name)) {}
  Result<> append(BytesView bytes) override {
    bytes_ += bytes;
    return {};
  }
  Result<> finish() override { return store_.put(name_, bytes_); }

 private:
  ObjectStore& store_;
  const std::string name_;
  Bytes bytes_;
};

}  // namespace

Result<> MemoryObjects::may_fail() {
  return random_.chance(failure_ppm) ? fail(Code::io, "the store is interrupted") : Result<>();
}

Result<> MemoryObjects::put(const std::string& name, BytesView bytes) {
  if (Result<> good = may_fail(); !good) return good;
  if (is_full) return fail(Code::no_space, "the disk is full");
  objects[name] = bytes;
  ++puts;
  return may_fail();
}

Result<std::unique_ptr<backup::Output>> MemoryObjects::begin(const std::string& name, std::uint64_t /*size*/) {
  return std::make_unique<MemoryOutput>(*this, name);
}

Result<Bytes> MemoryObjects::get(const std::string& name, std::uint64_t offset, std::size_t length) {
  if (const Result<> good = may_fail(); !good) return fail(good);
  if (!objects.contains(name)) return fail(Code::not_found, name + " is missing");
  return objects[name].substr(std::min<std::size_t>(offset, objects[name].size()), length);
}

Result<std::vector<ObjectStore::Listed>> MemoryObjects::list(const std::string& folder) {
  if (const Result<> good = may_fail(); !good) return fail(good);
  std::vector<Listed> listed;
  for (const std::string& name : names(folder + "/")) {
    const std::string rest = name.substr(folder.size() + 1);
    const Listed one{
        .name = rest.substr(0, rest.find('/')), .size = objects[name].size(), .is_folder = rest.contains('/')};
    if (listed.empty() || listed.back().name != one.name) listed.push_back(one);
  }
  return listed;
}

Result<> MemoryObjects::remove(const std::string& name) {
  if (Result<> good = may_fail(); !good) return good;
  is_full = is_full && !objects.contains(name);
  objects.erase(name);
  return may_fail();
}

std::vector<std::string> MemoryObjects::names(const std::string& prefix) const {
  std::vector<std::string> found;
  for (auto at = objects.lower_bound(prefix); at != objects.end() && at->first.starts_with(prefix); ++at) {
    found.push_back(at->first);
  }
  return found;
}

struct ArchiveWorld::Process {
  Process(sim::World& its_world, sim::Fabric& its_fabric, sim::HostId host, Duration delay)
      : world(its_world), fabric(its_fabric), id(world.start(host, 0)), worker(world, id, delay) {}
  ~Process() {
    world.kill(id);
    fabric.on_end(id, sim::Ending::killed);
  }
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;
  Process(Process&&) = delete;
  Process& operator=(Process&&) = delete;

  sim::World& world;
  sim::Fabric& fabric;
  sim::Process id;
  sim::SimLoop loop{world, id};
  sim::SimNetwork network{fabric, id, world.name_of(id.host)};
  sim::SimWorker worker;
  sim::Disk disk{world, id.host, {}};
  sim::SimFiles files{disk, id};
  std::optional<Archiver> archiver;
};

ArchiveWorld::ArchiveWorld(bool has_snapshots, MemoryObjects* shared) : store(shared == nullptr ? own_store : *shared) {
  for (std::size_t n = 0; n < archiver_hosts_.size(); ++n) {
    archiver_hosts_.at(n) = hosts.host(1).world.add_host("a" + std::to_string(n));
  }
  for (std::size_t n = 1; n <= restoring_host; ++n) {
    hosts.host(n).watcher = this;
    if (!has_snapshots) hosts.shelves(n).snapshot = Error{.code = Code::unsupported, .text = "it has no snapshots"};
  }
  hosts.start();
  hosts.create({1, 2, 3});
  hosts.wait([this] { return hosts.leader() != 0; });
}

ArchiveWorld::~ArchiveWorld() {
  archivers_ = {};
  hosts.each([](host::test::HostWorld& one) { one.end(); });
}

Date ArchiveWorld::now() { return first_date + (hosts.host(1).world.now() - Instant{}); }

void ArchiveWorld::on_applied(const directories::CatalogueEntry& peer, const raft::Record& record,
                              const node::Outcome& /*outcome*/) {
  if (peer.group_id != raft::GroupId{77} || record.type() != raft::EntryType::command) return;
  ledger.try_emplace(record.index(), Written{.command = Bytes(record.payload()), .applied = now()});
}

void ArchiveWorld::write(std::size_t count, Duration pause, std::size_t bytes) {
  for (std::size_t n = 0; n < count; ++n, run(pause)) {
    const std::uint64_t leader = hosts.leader();
    if (leader == 0 || hosts.host(1).world.is_paused(hosts.host(leader).id)) continue;
    const net::Propose write{.group = "kv", .data = std::to_string(now().ns) + Bytes(bytes, '.')};
    static_cast<void>(hosts.host(leader).ask(write, Duration::milliseconds(50)));
  }
}

std::string ArchiveWorld::content_at(raft::Index index) const {
  Bytes content;
  std::size_t count = 0;
  for (auto at = ledger.begin(); at != ledger.upper_bound(index); ++at, ++count)
    Encoder(content).bytes(at->second.command);
  return std::to_string(count) + "/" + std::to_string(crc32c(content));
}

void ArchiveWorld::start_archiver(std::size_t number) {
  const Result<Volume> past = read_past(store);
  if (!past) return;
  sim::World& world = hosts.host(1).world;
  auto& process = archivers_.at(number) =
      std::make_unique<Process>(world, hosts.host(1).fabric, host_of_archiver(number), store_delay);
  process->archiver.emplace(Seams{.loop = process->loop,
                                  .network = process->network,
                                  .worker = process->worker,
                                  .store = store,
                                  .calendar = [this] { return now() + clock_error; },
                                  .log = [this](LogLevel, std::string_view text) { logged_.emplace_back(text); }},
                            settings, *past, world.fork());
}

void ArchiveWorld::kill_archiver(std::size_t number) { archivers_.at(number).reset(); }

void ArchiveWorld::stop_archiver(std::size_t number) {
  bool has_stopped = false;
  archiver(number)->stop([&has_stopped] { has_stopped = true; });
  EXPECT_TRUE(hosts.wait([&has_stopped] { return has_stopped; }));
  kill_archiver(number);
}

Archiver* ArchiveWorld::archiver(std::size_t number) {
  Process* const process = archivers_.at(number).get();
  return process != nullptr && process->archiver ? &*process->archiver : nullptr;
}

void ArchiveWorld::wait_until_archived() {
  const Date asked = now();
  const auto is_archived = [&] {
    const ArchiverReport report = archiver()->report();
    const auto has_full = [](const ArchiverReport::Group& group) { return group.last_full != Date{}; };
    return !report.groups.empty() && std::ranges::all_of(report.groups, has_full) && asked < now() - report.lag;
  };
  EXPECT_TRUE(hosts.wait(is_archived)) << testing::PrintToString(
      std::vector(logged_.end() - std::min(std::ssize(logged_), 20L), logged_.end()));
}

bool ArchiveWorld::has_logged(const std::string& part) const {
  return std::ranges::any_of(logged_, [&part](const std::string& line) { return line.contains(part); });
}

Result<ArchiveWorld::Restored> ArchiveWorld::restore(const Wanted& wanted, const std::string& group) {
  Process process(hosts.host(1).world, hosts.host(1).fabric, archiver_hosts_.back(), store_delay);
  const Result<Extracted> extracted = extract(store, wanted, Purpose::new_group, process.files);
  if (!extracted) return fail(extracted);
  destroy(group, restoring_host);
  std::optional<Result<backup::Restoration>> restored;
  const backup::RestoreJob job(process.loop, process.network, {.group = group, .peers = {"n4@n4:1"}},
                               source_of(*extracted, Date{}), process.world.fork(),
                               [&restored](Result<backup::Restoration> how) { restored = std::move(how); });
  hosts.wait([&restored] { return restored.has_value(); });
  if (!restored || !*restored) return fail(restored.value_or(fail(Code::timeout, "the restore did not end")));
  host::test::HostWorld& host = hosts.host(restoring_host);
  net::Reply read;
  hosts.wait([&] { return (read = host.told(net::Query{.group = group, .data = ""})).error.code == Code::ok; });
  if (read.error.code != Code::ok) return std::unexpected(read.error);
  return Restored{.index = extracted->last.index,
                  .content = std::get<net::Data>(read.body).data,
                  .first = std::get<net::Status>(host.told(net::GetStatus{.group = group}).body).peers.front().first,
                  .notes = extracted->notes};
}

void ArchiveWorld::destroy(const std::string& group, std::size_t host) {
  const net::Reply reply = hosts.host(host).told(net::GetStatus{.group = group});
  const auto* const status = std::get_if<net::Status>(&reply.body);
  if (status == nullptr) return;
  const net::PeerStatus& member = status->peers.front();
  const net::DestroyPeer destruction{
      .group = group, .group_id = member.group_id, .self = member.self, .ends_group = true};
  EXPECT_EQ(hosts.host(host).told(destruction).error.text, "");
}

raft::Index ArchiveWorld::expect_exact(Moment moment) {
  const Result<Restored> restored = restore(moment);
  EXPECT_TRUE(restored) << restored.error().text;
  if (!restored) return {};
  EXPECT_EQ(restored->content, content_at(restored->index));
  EXPECT_GT(restored->first, raft::Index{raft::indexes_skipped_min});
  if (const auto* index = std::get_if<raft::Index>(&moment)) {
    EXPECT_EQ(restored->index, *index);
  }
  const auto later = ledger.upper_bound(restored->index);
  if (const auto* date = std::get_if<Date>(&moment)) {
    EXPECT_TRUE(later == ledger.begin() || sent(std::prev(later)->second) <= *date) << "it has a later write";
    EXPECT_TRUE(later == ledger.end() || *date - Duration::seconds(1) < later->second.applied) << "it lacks a write";
  }
  return restored->index;
}

}  // namespace zraft::archive::test
