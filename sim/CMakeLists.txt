# SPDX-License-Identifier: Apache-2.0
#
# zraft_simworld contains the simulated world, network and disk, and the checkers. It depends only on the seams and the
# core.
# zraft_simcluster runs whole clusters of real hosts in that world. zraft-sim is the program.
add_library(zraft_simworld STATIC world.cc partitions.cc network.cc disk.cc files.cc history.cc linearizability.cc
            damage.cc raft_checker.cc)
target_link_libraries(zraft_simworld PUBLIC zraft_node zraft_storage)
target_include_directories(zraft_simworld PUBLIC ${PROJECT_SOURCE_DIR})

add_library(zraft_simcluster STATIC sim_host.cc kv_client.cc kv_model.cc revision_messages.cc session_checker.cc
                               session_client.cc session_clients.cc watch_client.cc revision_checker.cc follower.cc
                               lease_holder.cc locker.cc front_end.cc operator.cc restorer.cc scenario.cc forger.cc
                               nemesis.cc churn.cc cluster.cc cluster_healed.cc connectivity.cc snapshot_state.cc)
target_link_libraries(zraft_simcluster PUBLIC zraft_simworld zraft_host zraft_client zraft_backup zraft_machines
                      zraft_etcd_group)

add_executable(zraft-sim main.cc)
target_link_libraries(zraft-sim PRIVATE zraft_simcluster)
zraft_use_tcmalloc(zraft-sim)
