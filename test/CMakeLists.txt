# SPDX-License-Identifier: Apache-2.0
#
# Each folder becomes one test program: test/<name>/*_test.cc is built as <name>_tests. FOLDER gives it another name. A
# folder with other needs has its own CMakeLists.txt.
find_package(GTest REQUIRED)
find_package(Python3 3.15 REQUIRED COMPONENTS Interpreter)
include(GoogleTest)

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # Clang's -Wconversion includes -Wsign-conversion, GCC's does not, and `for (const std::uint64_t id : {1, 2})` should
  # be allowed.
  add_compile_options(-Wno-sign-conversion)
  # Tests often leave out the last fields of a message.
  add_compile_options(-Wno-missing-field-initializers)
endif()

# The code under test is built as the preset says. The tests themselves are built with settings that compile fast.
add_compile_options($<$<CONFIG:RelWithDebInfo>:-O1> $<$<CONFIG:RelWithDebInfo>:-g0>)
if(ZRAFT_SANITIZE OR ZRAFT_QUICK)
  add_compile_options(-O0)
endif()
set(environment "TSAN_OPTIONS=suppressions=${CMAKE_CURRENT_SOURCE_DIR}/tsan.supp")
set(unit_timeout 120)
if(CMAKE_CROSSCOMPILING_EMULATOR)
  set(unit_timeout 1800)
endif()

# zraft_extended(test...) leaves these tests of the current folder to `make test-extended`. That is for tests that take
# long, compare times, or need a browser, Prometheus or Doxygen.
function(zraft_extended)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS extended)
endfunction()

# What `make test` builds: all but the programs that only extended tests run.
add_custom_target(main_tests DEPENDS zraft-model zraft-sim)

function(zraft_tests name)
  cmake_parse_arguments(ARG "" "FOLDER" "DEPENDS" ${ARGN})
  if(NOT ARG_FOLDER)
    set(ARG_FOLDER ${name})
  endif()
  file(GLOB sources CONFIGURE_DEPENDS ${ARG_FOLDER}/*.cc)
  if(NOT zraft_has_rocksdb)
    list(FILTER sources EXCLUDE REGEX "/rocksdb_[^/]*$")
  endif()
  if(sources)
    add_executable(${name}_tests ${sources})
    add_dependencies(main_tests ${name}_tests)
    target_link_libraries(${name}_tests PRIVATE ${ARG_DEPENDS} GTest::gtest_main)
    target_compile_definitions(${name}_tests PRIVATE ZRAFT_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
    if(ZRAFT_SANITIZE)
      # Four processes for the tests of a folder, because a process with a sanitizer starts slowly.
      foreach(part RANGE 3)
        add_test(NAME ${name}_${part} COMMAND ${name}_tests --gtest_brief=1)
        set_tests_properties(${name}_${part} PROPERTIES LABELS ${name} TIMEOUT 1200
          ENVIRONMENT "${environment};GTEST_TOTAL_SHARDS=4;GTEST_SHARD_INDEX=${part}")
      endforeach()
    else()
      gtest_discover_tests(${name}_tests DISCOVERY_TIMEOUT 60
        PROPERTIES LABELS ${name} TIMEOUT ${unit_timeout} ENVIRONMENT ${environment})
    endif()
  endif()
endfunction()

zraft_tests(base DEPENDS zraft_base)
zraft_tests(kv DEPENDS zraft_kv)
add_subdirectory(model)
zraft_tests(raft DEPENDS zraft_model)
zraft_tests(core DEPENDS zraft_core zraft_raft)
zraft_tests(thesis DEPENDS zraft_raft)
zraft_tests(node DEPENDS zraft_node)
foreach(name thesis node)
  if(TARGET ${name}_tests)
    target_sources(${name}_tests PRIVATE raft/cluster_laws.cc raft/core_cluster.cc)
  endif()
endforeach()
zraft_tests(session DEPENDS zraft_session)
zraft_tests(storage DEPENDS zraft_storage)
zraft_tests(net DEPENDS zraft_net)
zraft_tests(net_real DEPENDS zraft_net)
if(TARGET net_real_tests)
  # Checks the system calls with strace.
  add_test(NAME net_real_zero_copy
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/net_real/zero_copy_test.py $<TARGET_FILE:net_real_tests>)
  set_tests_properties(net_real_zero_copy PROPERTIES LABELS net_real TIMEOUT 120 SKIP_RETURN_CODE 77)
endif()
if(zraft_has_rocksdb)
  zraft_tests(machines DEPENDS zraft_rocksdb)
else()
  zraft_tests(machines DEPENDS zraft_machines)
  target_compile_definitions(machines_tests PRIVATE ZRAFT_WITHOUT_ROCKSDB)
endif()
zraft_tests(host DEPENDS zraft_host zraft_machines zraft_simworld)
if(TARGET host_tests)
  target_sources(host_tests PRIVATE storage/memory_files.cc)
endif()
zraft_tests(client DEPENDS zraft_client)
zraft_tests(sim DEPENDS zraft_simcluster)
find_package(SQLite3 REQUIRED)
if(NOT TARGET SQLite3::SQLite3)  # its name since CMake 4.3
  add_library(SQLite3::SQLite3 ALIAS SQLite::SQLite3)
endif()
zraft_tests(testing DEPENDS zraft_testing SQLite3::SQLite3)
zraft_tests(embed DEPENDS zraft_host zraft_machines)
zraft_tests(c DEPENDS zraft_c_node)
zraft_tests(api DEPENDS zraft_host zraft_client zraft_machines)
zraft_tests(backup DEPENDS zraft_archive zraft_host zraft_simworld)
if(TARGET backup_tests)
  target_sources(backup_tests PRIVATE host/host_world.cc host/snapshot_world.cc host/transfer_world.cc)
endif()
zraft_tests(etcd_group FOLDER etcd/group DEPENDS zraft_etcd_group)

# So far the tests of the libraries.
if(NOT zraft_has_server)
  return()
endif()
include(${PROJECT_SOURCE_DIR}/cmake/tree_tests.cmake)
find_package(OpenSSL 3 REQUIRED)
find_package(ZLIB REQUIRED)
zraft_tests(http DEPENDS zraft_http zraft_machines)
zraft_tests(etcd_calls FOLDER etcd/calls DEPENDS zraft_etcd zraft_machines OpenSSL::Crypto)
zraft_tests(etcd_cluster FOLDER etcd/cluster DEPENDS zraft_etcd zraft_simworld)
if(TARGET etcd_cluster_tests)
  target_sources(etcd_cluster_tests PRIVATE host/host_world.cc)
endif()
zraft_tests(etcd_files FOLDER etcd/files DEPENDS zraft_etcd)
zraft_tests(etcd_transport FOLDER etcd/transport DEPENDS zraft_etcd ${NGHTTP2_LIBRARY} ZLIB::ZLIB)
if(TARGET etcd_transport_tests)
  target_sources(etcd_transport_tests PRIVATE net_real/real_world.cc)
endif()
zraft_tests(server DEPENDS zraft_server zraft_etcd)
zraft_tests(cli DEPENDS zraft_cli)
add_subdirectory(system)
if(ZRAFT_PYTHON)
  add_executable(counter_member python/counter_member.cc)
  target_link_libraries(counter_member PRIVATE zraft::host)
  add_dependencies(main_tests counter_member zraft_python)
  foreach(name member interpreter processes reports objects testing mistakes)
    add_test(NAME python_${name}
      COMMAND ${ZRAFT_PYTHON} -m pytest -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/python/${name}_test.py)
    set_tests_properties(python_${name} PROPERTIES LABELS python TIMEOUT 300 ENVIRONMENT
      "ZRAFT_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};PYTHONPATH=${PROJECT_BINARY_DIR}/python;PYTHONDONTWRITEBYTECODE=1")
  endforeach()
  zraft_extended(python_interpreter python_reports python_objects python_testing python_mistakes)
endif()

# The clients of test/chaos/run.py, which is run by hand.
add_executable(chaos_load chaos/load.cc)
target_link_libraries(chaos_load PRIVATE zraft_simhistory zraft_client)
