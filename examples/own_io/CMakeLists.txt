# SPDX-License-Identifier: Apache-2.0
#
# Builds the program against the installed package, as a project of its own. It needs Debian's libasio-dev.
#   cmake -S . -B build -DCMAKE_PREFIX_PATH=/where/zraft/was/installed && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(own_io LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 17)
find_package(zraft REQUIRED COMPONENTS core)
add_executable(own_io main.cc)
target_link_libraries(own_io PRIVATE zraft::core)
