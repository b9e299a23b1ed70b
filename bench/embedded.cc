// SPDX-License-Identifier: Apache-2.0
//
// Callers inside the process of the leader, as Raft libraries are measured, and groups of any number and size under the
// same total load. All hosts run in this process, with a log each. Each client sends its next command when the previous
// one was answered, to a random group. Prints one line of JSON.
//
//   embedded DIRECTORY MEMBERS GROUPS CLIENTS SECONDS SHARDS
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <semaphore>
#include <string>
#include <thread>
#include <vector>

#include "bench/drivers/tally.h"
#include "zraft/base/move_only_function.h"
#include "zraft/base/random.h"
#include "zraft/host/embed.h"
#include "zraft/kv/messages.h"
#include "zraft/machines/memory_kv.h"
#include "zraft/net/wire.h"

namespace zraft {
namespace {

constexpr std::size_t value_bytes = 256;
constexpr std::uint64_t keys =
    10'000;  // of all groups together, so that the total load does not depend on their number
constexpr Duration timeout = Duration::seconds(10);

[[noreturn]] void give_up(const std::string& why) {
  std::fprintf(stderr, "embedded: %s\n", why.c_str());
  std::_Exit(1);
}

class Cluster {
 public:
  Cluster(const std::string& directory, std::size_t members, std::size_t groups, std::size_t shards)
      : leaders_(groups) {
    std::filesystem::remove_all(directory);
    for (std::size_t number = 0; number < members; ++number) {
      host::EmbedOptions options;
      options.data_dir = directory + "/n" + std::to_string(number);
      options.host.name = "n" + std::to_string(number);
      options.host.listen = "127.0.0.1:0";
      options.host.balance_leaders = false;  // the clients do not follow a leader that moves
      options.shards = shards;
      options.host.on_leadership = [this, number](const std::string& group, bool leads) {
        if (leads) leaders_[std::stoul(group)] = hosts_[number].get();
      };
      auto host = host::EmbeddedHost::start(
          std::move(options), {{"memory", [] { return std::make_unique<machines::MemoryKv>(); }}},
          [](LogLevel level, std::string_view text) {
            if (level == LogLevel::error) std::fprintf(stderr, "%.*s\n", static_cast<int>(text.size()), text.data());
          });
      if (!host) give_up(host.error().text);
      hosts_.push_back(std::move(*host));
    }
    create_groups();
  }

  [[nodiscard]] std::size_t groups() const { return leaders_.size(); }

  // As EmbeddedHost::propose(), without blocking. `done` runs on a thread of the leader's host.
  void propose(std::size_t group, Bytes command, MoveOnlyFunction<void(net::Reply)> done) {
    leaders_[group].load()->submit(net::Propose{std::to_string(group), std::move(command)}, timeout, std::move(done));
  }

 private:
  void create_groups() {
    std::vector<raft::Member> members;
    for (std::size_t i = 0; i < hosts_.size(); ++i) {
      members.push_back({{i + 1}, "n" + std::to_string(i) + "@" + hosts_[i]->address()});
    }
    std::counting_semaphore<> created(0);
    for (std::size_t group = 0; group < groups(); ++group) {
      for (std::size_t i = 0; i < hosts_.size(); ++i) {
        const net::StartPeer wanted{.group = std::to_string(group),
                                    .group_id = {group + 1},
                                    .backend = "memory",
                                    .self = {i + 1},
                                    .peer = members[i].peer,
                                    .membership = raft::membership_of(members)};
        hosts_[i]->submit(wanted, timeout, [&](const net::Reply& reply) {
          if (reply.error.code != Code::ok) give_up(reply.error.text);
          created.release();
        });
      }
    }
    for (std::size_t i = 0; i < groups() * hosts_.size(); ++i) created.acquire();
    for (const auto& leader : leaders_) {
      while (leader == nullptr) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }

  std::vector<std::atomic<host::EmbeddedHost*>> leaders_;  // by group
  std::vector<std::unique_ptr<host::EmbeddedHost>> hosts_;
};

// Its functions run on one thread at a time: that of the host that answered last.
class Client {
 public:
  Client(Cluster& cluster, std::uint64_t seed) : cluster_(cluster), random_(seed) {}

  void next() {
    const std::uint64_t number = random_.below(keys);
    const std::string key = "key" + std::to_string(10'000'000 + number);
    const Clock::time_point begin = Clock::now();
    cluster_.propose(number % cluster_.groups(), kv::encode(kv::Command(kv::Put{key, Bytes(value_bytes, 'v')})),
                     [this, begin](const net::Reply& reply) {
                       if (is_over) return ended.release();
                       reply.error.code == Code::ok ? tally.add(begin, Clock::now()) : void(++tally.errors);
                       next();
                     });
  }

  Tally tally;
  std::atomic<bool> is_over = false;
  std::binary_semaphore ended{0};

 private:
  Cluster& cluster_;
  Random random_;
};

int run(const std::string& directory, std::size_t members, std::size_t groups, std::size_t clients, double seconds,
        std::size_t shards) {
  {
    Cluster cluster(directory, members, groups, shards);
    std::vector<std::unique_ptr<Client>> all;
    const auto begin = Clock::now();
    for (std::size_t i = 0; i < clients; ++i) {
      all.push_back(std::make_unique<Client>(cluster, i + 1));
      all.back()->next();
    }
    std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
    Tally total;
    for (const auto& client : all) client->is_over = true;
    const auto length = Clock::now() - begin;
    for (const auto& client : all) {
      client->ended.acquire();
      total.add(client->tally);
    }
    total.print(length);
  }
  std::filesystem::remove_all(directory);
  return 0;
}

}  // namespace
}  // namespace zraft

int main(int count, char** words) {
  if (count != 7) {
    std::fputs("embedded: invalid usage; see the comment at the start of bench/embedded.cc\n", stderr);
    return 2;
  }
  const auto number = [&](int at) { return static_cast<std::size_t>(std::atoll(words[at])); };
  return zraft::run(words[1], number(2), number(3), number(4), std::atof(words[5]), number(6));
}
