// SPDX-License-Identifier: Apache-2.0
//
// Runs the database in the simulator: a bank whose commands often fail in the middle.
//
//   sqlite_test [FIRST_SEED [SEEDS]]       with TRACE=1 in the environment, it prints what happens
#include <zraft/testing/simulation.h>

#include <iostream>

#include "database.h"

zraft::Bytes draw_command(zraft::Random& random) {
  const std::string id = std::to_string(random.below(20));
  const std::string amount = std::to_string(random.below(100));
  switch (random.below(6)) {
    case 0: return "CREATE TABLE accounts(id INTEGER PRIMARY KEY, balance CHECK (balance >= 0))";
    case 1: return "INSERT INTO accounts VALUES (" + id + ", " + amount + ")";
    case 2: return "INSERT OR ROLLBACK INTO accounts VALUES (" + id + ", " + amount + ")";
    case 3: return "DELETE FROM accounts WHERE id = " + id + " RETURNING balance";
    case 4: return "UPDATE accounts SET balance = abs(random()) WHERE id = " + id;
    default:
      return "UPDATE accounts SET balance = balance + 1; UPDATE accounts SET balance = balance - " + amount +
             " WHERE id = " + id;
  }
}

int main(int argc, char** argv) {
  zraft::testing::Simulation simulation{
      .factory = [] { return std::make_unique<Database>(); },
      .command = draw_command,
      .queries = {"SELECT * FROM accounts ORDER BY id"},
  };
  if (argc > 1) simulation.first_seed = std::strtoull(argv[1], nullptr, 10);
  if (argc > 2) simulation.seeds = std::strtoull(argv[2], nullptr, 10);
  if (std::getenv("TRACE") != nullptr) simulation.trace = [](std::string_view line) { std::cout << line << "\n"; };
  const zraft::Result<zraft::testing::Counts> counts = zraft::testing::simulate(simulation);
  std::cout << (counts ? describe(*counts) : counts.error().text) << "\n";
  return counts ? 0 : 1;
}
