# SPDX-License-Identifier: Apache-2.0
#
# Builds the program against the installed package, as a project of its own. It needs no compiler for C++:
#   cmake -S . -B build -DCMAKE_PREFIX_PATH=/where/zraft/was/installed && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(c_counter LANGUAGES C)
find_package(zraft REQUIRED COMPONENTS c_node)
add_executable(c_counter main.c)
target_link_libraries(c_counter PRIVATE zraft::c_node)
