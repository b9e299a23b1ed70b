# SPDX-License-Identifier: Apache-2.0
#
# Tests with real processes: the programs zraftd and zraft on loopback, with data in a temporary directory. They need
# only Python's standard library, but for etcd, which needs gRPC. To run one by hand, with a hundred rounds of kill -9:
#   ZRAFT_BIN=build/release/bin ZRAFT_ROUNDS=100 python3 test/system/kill_test.py
if(NOT TARGET zraft-cli)
  return()
endif()
set(main ports serving lost_disk read_only kill moved archive c_client c_node http etcd store)
set(extended streams lock bad_input stopping stderr log_damage members recover snapshot backup restore earlier_data
  session accounts examples sqlite jobs own_io http_sessions dashboard monitoring prometheus tls etcd_cluster etcd_flags
  etcd_users demo operator)
# Python loads the C library into its own process, and others measure memory: none of them goes with a sanitizer.
if(NOT ZRAFT_SANITIZE)
  list(APPEND extended leader links http_limits)
endif()
set(timeout 180)
if(ZRAFT_SANITIZE)
  set(timeout 600)
endif()
foreach(name ${main} ${extended})
  add_test(NAME system_${name} COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(system_${name} PROPERTIES LABELS system TIMEOUT ${timeout}
    ENVIRONMENT "ZRAFT_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};PYTHONDONTWRITEBYTECODE=1")
endforeach()
list(TRANSFORM extended PREPEND system_)
zraft_extended(${extended})
if(TEST system_leader)
  set_tests_properties(system_leader PROPERTIES RUN_SERIAL ON)  # it compares times with the election timeout
endif()

# The examples, built with the tree, and a C program. test/install_test.sh builds the examples against the installed
# package.
foreach(example counter accounts lock election)
  add_executable(example_${example} ${PROJECT_SOURCE_DIR}/examples/${example}/main.cc)
  target_link_libraries(example_${example} PRIVATE zraft::host zraft::client)
endforeach()
set(sqlite ${PROJECT_SOURCE_DIR}/examples/sqlite)
add_executable(example_sqlite ${sqlite}/main.cc)
target_link_libraries(example_sqlite PRIVATE zraft::host zraft::client SQLite3::SQLite3)
add_executable(example_sqlite_test ${sqlite}/test.cc)
target_link_libraries(example_sqlite_test PRIVATE zraft::testing SQLite3::SQLite3)
add_test(NAME example_sqlite_simulated COMMAND example_sqlite_test 1 3)
set_tests_properties(example_sqlite_simulated PROPERTIES LABELS testing TIMEOUT ${timeout})
set(jobs ${PROJECT_SOURCE_DIR}/examples/jobs)
zraft_find_library(rocksdb rocksdb rocksdb/db.h)
add_executable(example_jobs ${jobs}/main.cc)
target_link_libraries(example_jobs PRIVATE zraft::host zraft::backup ${rocksdb})
add_executable(example_jobs_test ${jobs}/test.cc)
target_link_libraries(example_jobs_test PRIVATE zraft::testing ${rocksdb})
add_test(NAME example_jobs_simulated COMMAND example_jobs_test 1 2)
set_tests_properties(example_jobs_simulated PROPERTIES LABELS testing TIMEOUT ${timeout})
zraft_extended(example_sqlite_simulated example_jobs_simulated)
zraft_find_header(has_asio asio.hpp)
add_executable(example_own_io ${PROJECT_SOURCE_DIR}/examples/own_io/main.cc)
set_target_properties(example_own_io PROPERTIES CXX_STANDARD 17)
target_link_libraries(example_own_io PRIVATE zraft::core)
add_executable(c_client ../c/c_client.c)
set_target_properties(c_client PROPERTIES C_STANDARD 99 C_STANDARD_REQUIRED ON C_EXTENSIONS OFF)
target_compile_definitions(c_client PRIVATE _POSIX_C_SOURCE=200809L)
target_link_libraries(c_client PRIVATE zraft::c)
add_executable(example_c_counter ${PROJECT_SOURCE_DIR}/examples/c_counter/main.c)
set_target_properties(example_c_counter PROPERTIES C_STANDARD 23 C_STANDARD_REQUIRED ON C_EXTENSIONS OFF)
target_link_libraries(example_c_counter PRIVATE zraft::c_node)
add_dependencies(main_tests zraftd zraft-cli c_client example_c_counter example_sqlite)
