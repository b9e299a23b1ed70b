// SPDX-License-Identifier: Apache-2.0
//
// Runs the job queue in the simulator.
//
//   jobs_test [FIRST_SEED [SEEDS]]
#include <zraft/testing/simulation.h>

#include <iostream>

#include "queue.h"

std::string draw_job(zraft::Random& random) { return "job " + std::to_string(random.below(60)); }

zraft::Bytes draw_command(zraft::Random& random) {
  if (random.below(7) == 0) return "nonsense";
  return Order{random.below(2) == 0 ? "add" : "finish", draw_job(random), ""}.text();
}

zraft::Bytes draw_leader_command(zraft::Random& random) {
  return Order{"give", draw_job(random), "worker " + std::to_string(random.below(3))}.text();
}

int main(int argc, char** argv) {
  zraft::testing::Simulation simulation{
      .factory = [] { return std::make_unique<JobQueue>(std::make_shared<Database>()); },
      .command = draw_command,
      .queries = {"waiting", "taken", "done"},
      .context = [](zraft::BytesView command) { return std::make_shared<Order>(Order::parse(command)); },
      .leader_command = draw_leader_command,
  };
  if (argc > 1) simulation.first_seed = std::strtoull(argv[1], nullptr, 10);
  if (argc > 2) simulation.seeds = std::strtoull(argv[2], nullptr, 10);
  const zraft::Result<zraft::testing::Counts> counts = zraft::testing::simulate(simulation);
  std::cout << (counts ? describe(*counts) : counts.error().text) << "\n";
  return counts ? 0 : 1;
}
