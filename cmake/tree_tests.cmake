# SPDX-License-Identifier: Apache-2.0
#
# Tests of the tree as a whole: the layers and the style, the public headers and their reference, the names in
# docs/protocol.md, the page of benchmark results, that each header compiles alone, that another project can use the
# installed package, and that the commands of all pages do what these pages say.
if(ZRAFT_WERROR)
  set(werror -Werror)
endif()
add_test(NAME layers_test COMMAND Python3::Interpreter ${PROJECT_SOURCE_DIR}/test/layers_test.py)
add_test(NAME bench_test COMMAND Python3::Interpreter ${PROJECT_SOURCE_DIR}/test/bench_test.py)
add_test(NAME protocol_test COMMAND Python3::Interpreter ${PROJECT_SOURCE_DIR}/test/protocol_test.py)
add_test(NAME public_headers_test COMMAND Python3::Interpreter
  ${PROJECT_SOURCE_DIR}/test/public_headers_test.py ${CMAKE_CXX_COMPILER} ${werror})
add_test(NAME reference_test COMMAND ${PROJECT_SOURCE_DIR}/tools/reference.sh ${CMAKE_BINARY_DIR}/reference)
add_test(NAME reference_pages COMMAND Python3::Interpreter -B ${PROJECT_SOURCE_DIR}/tools/reference_pages.py
  ${CMAKE_BINARY_DIR}/bin)
zraft_extended(public_headers_test reference_test)
# Where Prometheus is installed, it checks the alert rules.
find_program(PROMTOOL promtool)
if(PROMTOOL)
  add_test(NAME alert_rules COMMAND ${PROMTOOL} check rules ${PROJECT_SOURCE_DIR}/deploy/alerts.yml
    ${PROJECT_SOURCE_DIR}/deploy/archive_alerts.yml)
  add_test(NAME alert_histories COMMAND ${PROMTOOL} test rules ${PROJECT_SOURCE_DIR}/test/alerts_test.yml)
  zraft_extended(alert_rules alert_histories)
endif()
add_test(NAME mutants_apply COMMAND Python3::Interpreter ${PROJECT_SOURCE_DIR}/test/mutants/run.py --check)

# Every header must compile alone. Its own .cc includes it first (test/layers_test.py checks this), which proves it. For
# headers without a .cc, this creates a source file with one line.
file(GLOB_RECURSE headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}
  ${PROJECT_SOURCE_DIR}/zraft/*.h ${PROJECT_SOURCE_DIR}/server/*.h ${PROJECT_SOURCE_DIR}/cli/*.h
  ${PROJECT_SOURCE_DIR}/sim/*.h)
if(NOT zraft_uring)
  list(REMOVE_ITEM headers zraft/node/ring.h)
endif()
set(alone "")
foreach(header ${headers})
  string(REGEX REPLACE "h$" "cc" own ${PROJECT_SOURCE_DIR}/${header})
  if(EXISTS ${own})
    continue()
  endif()
  set(file ${CMAKE_BINARY_DIR}/headers_alone/${header}.cc)
  file(CONFIGURE OUTPUT ${file} CONTENT "#include \"@header@\"\n" @ONLY)
  list(APPEND alone ${file})
endforeach()
if(alone AND NOT ZRAFT_SANITIZE)
  add_library(headers_alone OBJECT ${alone})
  target_include_directories(headers_alone PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(headers_alone PRIVATE zraft_etcd_messages)
endif()

add_test(NAME cmake_search_test COMMAND ${PROJECT_SOURCE_DIR}/test/cmake_search_test.sh ${CMAKE_CXX_COMPILER})
zraft_extended(cmake_search_test)

# These tests build programs against the installed libraries. With sanitizers, these programs would need the same flags.
if(NOT ZRAFT_SANITIZE)
  add_test(NAME install_test
    COMMAND ${PROJECT_SOURCE_DIR}/test/install_test.sh ${CMAKE_BINARY_DIR} ${CMAKE_CXX_COMPILER} ${werror})
  set_tests_properties(install_test PROPERTIES TIMEOUT 600)
  zraft_extended(install_test)
  # Runs or checks the commands of each page. The tutorial builds an example against an installed zraft.
  file(GLOB pages CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/*.md)
  file(GLOB_RECURSE more CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/docs/*.md
    ${PROJECT_SOURCE_DIR}/bench/*.md ${PROJECT_SOURCE_DIR}/deploy/*.md ${PROJECT_SOURCE_DIR}/examples/*.md)
  list(REMOVE_ITEM pages CHANGELOG.md)  # it may name old commands
  foreach(page ${pages} ${more})
    add_test(NAME page_${page}
      COMMAND Python3::Interpreter ${PROJECT_SOURCE_DIR}/test/pages_test.py ${CMAKE_BINARY_DIR} ${page})
    set_tests_properties(page_${page} PROPERTIES LABELS pages TIMEOUT 300)
    zraft_extended(page_${page})
  endforeach()
endif()
