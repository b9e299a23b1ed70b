# SPDX-License-Identifier: Apache-2.0
#
# zraft_simworld runs real hosts with any state machine in a simulated world: network, disks, faults, and the checker of
# Raft. It is installed for zraft::testing, so it needs no more packages than a host.
# zraft_simcluster adds the key-value store, with its clients and checkers, and the service runs. zraft-sim is the
# program.
zraft_layer(simworld DEPENDS zraft_host zraft_client
  SOURCES world.cc partitions.cc network.cc disk.cc files.cc mirror.cc damage.cc raft_checker.cc sim_host.cc operator.cc
    uplinks.cc forger.cc nemesis.cc churn.cc)
if(NOT ZRAFT_TESTS)
  return()
endif()

add_library(zraft_simhistory STATIC history.cc linearizability.cc)
target_link_libraries(zraft_simhistory PUBLIC zraft_simworld)

add_library(zraft_simcluster STATIC kv_machines.cc kv_client.cc kv_model.cc revision_messages.cc session_checker.cc
                               log_bound.cc
                               session_client.cc session_clients.cc watch_client.cc revision_checker.cc follower.cc
                               lease_holder.cc locker.cc front_end.cc users.cc restorer.cc scenario.cc
                               cluster.cc cluster_healed.cc connectivity.cc snapshot_state.cc
                               ledger.cc caller.cc local_caller.cc service_cluster.cc service_steps.cc forming_run.cc)
target_link_libraries(zraft_simcluster PUBLIC zraft_simhistory zraft_backup zraft_machines zraft_etcd_group)

add_executable(zraft-sim main.cc)
target_link_libraries(zraft-sim PRIVATE zraft_simcluster)
zraft_use_tcmalloc(zraft-sim)
