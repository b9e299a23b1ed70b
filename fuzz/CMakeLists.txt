# SPDX-License-Identifier: Apache-2.0
#
# One fuzzer for each decoder: fuzz/<name>_fuzz.cc, with seeds in fuzz/corpus/<name>. fuzz/run.sh runs all. To run one:
#   build/fuzz/bin/frame_fuzz -max_total_time=60 build/fuzz/found/frame fuzz/corpus/frame

# Measures the memory that a decoder allocates.
add_library(zraft_fuzzing STATIC memory_peak.cc)
target_link_libraries(zraft_fuzzing PUBLIC zraft_base)

add_custom_target(fuzzers)

# zraft_fuzzer(name [SOURCES ...] DEPENDS ...) builds name_fuzz.cc and SOURCES with libFuzzer.
function(zraft_fuzzer name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS" ${ARGN})
  add_executable(${name}_fuzz ${name}_fuzz.cc ${ARG_SOURCES})
  target_link_libraries(${name}_fuzz PRIVATE zraft_fuzzing ${ARG_DEPENDS})
  target_link_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
  add_dependencies(fuzzers ${name}_fuzz)
endfunction()

# Data from the network.
zraft_fuzzer(frame DEPENDS zraft_net)
zraft_fuzzer(beat DEPENDS zraft_net)
zraft_fuzzer(bulk DEPENDS zraft_net)
zraft_fuzzer(hello DEPENDS zraft_net)
zraft_fuzzer(turned_away DEPENDS zraft_net)
zraft_fuzzer(peer_frame DEPENDS zraft_net)
zraft_fuzzer(request DEPENDS zraft_net)
zraft_fuzzer(reply DEPENDS zraft_net)
zraft_fuzzer(watch_event DEPENDS zraft_net)
zraft_fuzzer(address DEPENDS zraft_net)
zraft_fuzzer(membership DEPENDS zraft_raft)
zraft_fuzzer(record DEPENDS zraft_raft)
zraft_fuzzer(kv_wire DEPENDS zraft_machines)
zraft_fuzzer(revisions DEPENDS zraft_machines)
zraft_fuzzer(etcd_connection SOURCES ../test/etcd/transport/fake_methods.cc DEPENDS zraft_etcd)
zraft_fuzzer(jwt DEPENDS zraft_etcd crypto)
zraft_fuzzer(admin_json DEPENDS zraft_http)

# Data from the disk.
zraft_fuzzer(session_entry DEPENDS zraft_session)
zraft_fuzzer(session_table DEPENDS zraft_session)
zraft_fuzzer(bookmark DEPENDS zraft_session zraft_storage)
zraft_fuzzer(wal
  SOURCES ../test/storage/groups.cc ../test/storage/memory_files.cc
  DEPENDS zraft_storage)
zraft_fuzzer(log_header DEPENDS zraft_storage)
zraft_fuzzer(catalogue DEPENDS zraft_directories)
zraft_fuzzer(manifest DEPENDS zraft_storage)
zraft_fuzzer(backup DEPENDS zraft_backup)
zraft_fuzzer(archive DEPENDS zraft_archive)
zraft_fuzzer(kv_file DEPENDS zraft_machines)
zraft_fuzzer(history_file DEPENDS zraft_machines)
zraft_fuzzer(part_files DEPENDS zraft_machines)
zraft_fuzzer(etcd_database DEPENDS zraft_etcd)
zraft_fuzzer(etcd_snap DEPENDS zraft_etcd)
zraft_fuzzer(etcd_wal DEPENDS zraft_etcd)

# Input of users.
zraft_fuzzer(core SOURCES ../test/core/chaos.cc DEPENDS zraft_core zraft_raft)
zraft_fuzzer(settings DEPENDS zraft_server)
zraft_fuzzer(etcd_yaml DEPENDS zraft_server)
