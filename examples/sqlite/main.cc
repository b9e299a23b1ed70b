// SPDX-License-Identifier: Apache-2.0
//
// One process of a replicated SQL database. It runs each line of its input as SQL, and prints the answers in order.
//
//   sqlite DIRECTORY NAME@HOST:PORT [PEER...]
//
// PEER... are the first members, written like this one. Without them, it waits for `zraft add` or `zraft restore`.
#include <deque>
#include <future>
#include <iostream>

#include "database.h"

using namespace std::chrono_literals;

template <class T>
T or_exit(zraft::Result<T> result) {
  if (result) return *std::move(result);
  std::cerr << "sqlite: " << result.error().text << "\n";
  std::_Exit(1);
}

// The name of the code tells whether a write may have been applied.
std::string shown(const zraft::Error& error) {
  return "failed: " + std::string(name_of(error.code)) + ": " + error.text;
}

int main(int argc, char** argv) {
  if (argc < 3) or_exit<void>(zraft::fail({}, "usage: sqlite DIRECTORY NAME@HOST:PORT [PEER...]"));
  const std::string self = argv[2];
  const std::size_t at = self.find('@');
  const zraft::NewGroup group{.name = "sql", .peers = {argv + 3, argv + argc}, .backend = "sqlite"};
  std::ios::sync_with_stdio(false);
  const auto node = or_exit(
      zraft::Node::start({.host = {.name = self.substr(0, at), .listen = self.substr(at + 1)}, .data_dir = argv[1]},
                         {{"sqlite", [] { return std::make_unique<Database>(); }}}));
  const auto member = or_exit(node->member(group.name));
  if (!group.peers.empty()) or_exit(member->ensure_group(group, 60s));
  std::cout << "serves\n" << std::flush;

  std::deque<std::future<zraft::Result<zraft::Proposed>>> answers;
  const auto print_until = [&answers](std::size_t left) {
    for (; answers.size() > left; answers.pop_front()) {
      const zraft::Result<zraft::Proposed> done = answers.front().get();
      std::cout << (done ? done->result : shown(done.error())) << "\n" << std::flush;
    }
  };
  for (std::string sql; std::getline(std::cin, sql);) {
    const bool is_query = sqlite3_strnicmp(sql.c_str(), "SELECT", 6) == 0;
    print_until(is_query ? 0 : 63);  // up to 64 writes are in flight, and a query waits for them
    if (is_query) {
      const zraft::Result<zraft::Bytes> rows = member->query(sql, 60s);
      std::cout << (rows ? *rows : shown(rows.error())) << "\n" << std::flush;
    } else {
      answers.push_back(member->begin_propose(sql, 60s));
    }
    if (std::cin.rdbuf()->in_avail() <= 0) print_until(0);
  }
  print_until(0);
  or_exit(node->wait());
}
