# SPDX-License-Identifier: Apache-2.0
#
# Benchmarks in C++. They are not part of the default build: `make bench-micro` and `make bench-peers` build them.
find_package(benchmark QUIET)
if(benchmark_FOUND)
  add_executable(micro micro.cc ../test/storage/memory_files.cc)
  target_link_libraries(micro PRIVATE zraft_storage zraft_net zraft_machines benchmark::benchmark)
endif()

# For bench/sqlite_costs.py. A build with tests has this program already.
find_package(SQLite3 QUIET)
if(SQLite3_FOUND AND NOT TARGET example_sqlite)
  if(NOT TARGET SQLite3::SQLite3)  # its name since CMake 4.3
    add_library(SQLite3::SQLite3 ALIAS SQLite::SQLite3)
  endif()
  add_executable(example_sqlite ../examples/sqlite/main.cc)
  target_link_libraries(example_sqlite PRIVATE zraft::host zraft::client SQLite3::SQLite3)
endif()

add_executable(embedded embedded.cc)
target_link_libraries(embedded PRIVATE zraft_host zraft_machines)
zraft_use_tcmalloc(embedded)  # like zraftd

# With the default allocator, like the program of a user.
add_executable(counter_load drivers/counter_load.cc)
target_link_libraries(counter_load PRIVATE zraft_host)
add_executable(floor_load drivers/floor_load.cc)
target_link_libraries(floor_load PRIVATE zraft_base Threads::Threads)
add_executable(core_load drivers/core_load.cc)
target_link_libraries(core_load PRIVATE zraft_core)

# For bench/networks.py, and for runbooks over slow links.
add_executable(slow_link drivers/slow_link.cc)
