# SPDX-License-Identifier: Apache-2.0
#
# Builds the program against the installed package, as a project of its own:
#   cmake -S . -B build -DCMAKE_PREFIX_PATH=/where/zraft/was/installed && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(election LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 23)
find_package(zraft REQUIRED)
add_executable(election main.cc)
target_link_libraries(election PRIVATE zraft::client)
