# SPDX-License-Identifier: Apache-2.0
#
# Builds the program and its test against the installed package and Debian's librocksdb-dev, as a project of its own:
#   cmake -S . -B build -DCMAKE_PREFIX_PATH=/where/zraft/was/installed && cmake --build build && ctest --test-dir build
cmake_minimum_required(VERSION 4.4)
project(jobs LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 23)
find_package(zraft REQUIRED)
find_library(ROCKSDB rocksdb REQUIRED)
add_executable(jobs main.cc)
target_link_libraries(jobs PRIVATE zraft::host zraft::backup ${ROCKSDB})

enable_testing()
add_executable(jobs_test test.cc)
target_link_libraries(jobs_test PRIVATE zraft::testing ${ROCKSDB})
add_test(NAME simulated COMMAND jobs_test)
