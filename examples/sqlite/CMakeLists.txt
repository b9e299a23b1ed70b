# SPDX-License-Identifier: Apache-2.0
#
# Builds the program and its test against the installed package and Debian's libsqlite3-dev, as a project of its own:
#   cmake -S . -B build -DCMAKE_PREFIX_PATH=/where/zraft/was/installed && cmake --build build && ctest --test-dir build
cmake_minimum_required(VERSION 4.4)
project(sqlite LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 23)
find_package(zraft REQUIRED)
find_package(SQLite3 REQUIRED)
if(NOT TARGET SQLite3::SQLite3)  # its name since CMake 4.3
  add_library(SQLite3::SQLite3 ALIAS SQLite::SQLite3)
endif()
add_executable(sqlite main.cc)
target_link_libraries(sqlite PRIVATE zraft::host zraft::client SQLite3::SQLite3)

enable_testing()
add_executable(sqlite_test test.cc)
target_link_libraries(sqlite_test PRIVATE zraft::testing SQLite3::SQLite3)
add_test(NAME simulated COMMAND sqlite_test)
