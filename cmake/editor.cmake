# SPDX-License-Identifier: Apache-2.0
#
# Writes the flags with which clangd reads every file of the tree (.clangd). compile_commands.json cannot serve it after
# a unity build, because it then lists only the generated units.
set(flags -xc++ -std=c++23 -Wall -Wextra -Wno-missing-field-initializers -I${PROJECT_SOURCE_DIR}
  -isystem${PROJECT_BINARY_DIR}/zraft/etcd/generated "-DZRAFT_SOURCE_DIR=\"${PROJECT_SOURCE_DIR}\""
  "-DZRAFT_VERSION=\"${PROJECT_VERSION}\"")
# Otherwise clangd would take the standard library of the system's GCC, which may be older.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-libgcc-file-name OUTPUT_VARIABLE libgcc)
  cmake_path(GET libgcc PARENT_PATH gcc_folder)
  list(APPEND flags --gcc-install-dir=${gcc_folder})
endif()
list(JOIN flags "\n" flags)
file(WRITE ${ZRAFT_EDITOR_FOLDER}/compile_flags.txt "${flags}\n")
