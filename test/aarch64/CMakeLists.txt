# SPDX-License-Identifier: Apache-2.0
#
# A project of its own, for run.sh: the layers up to `storage`, whose only library is liburing, and two test programs.
cmake_minimum_required(VERSION 3.25)
project(zraft_aarch64 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_UNITY_BUILD ON)
add_subdirectory(/usr/src/googletest googletest EXCLUDE_FROM_ALL SYSTEM)

get_filename_component(top ../.. ABSOLUTE)
add_compile_options(-Wall -Wextra -Wpedantic -Wconversion -Werror -Wno-missing-field-initializers
  -Wno-subobject-linkage)
include_directories(${top})
include_directories(SYSTEM ${URING}/usr/include)

foreach(layer base raft node storage)
  file(GLOB sources CONFIGURE_DEPENDS ${top}/zraft/${layer}/*.cc)
  list(FILTER sources EXCLUDE REGEX "/no_ring_io.cc$")
  add_library(${layer} STATIC ${sources})
  target_link_libraries(${layer} PUBLIC ${below})
  set(below ${layer})
endforeach()
target_link_libraries(storage PRIVATE ${URING}/usr/lib/aarch64-linux-gnu/liburing.a)

foreach(layer base storage)
  file(GLOB sources CONFIGURE_DEPENDS ${top}/test/${layer}/*.cc)
  add_executable(${layer}_tests ${sources})
  target_link_libraries(${layer}_tests PRIVATE ${layer} gtest_main)
  target_compile_definitions(${layer}_tests PRIVATE ZRAFT_SOURCE_DIR="${top}")
endforeach()
