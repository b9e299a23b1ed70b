# SPDX-License-Identifier: Apache-2.0
#
# `cmake --install` installs the programs, the libraries, the public headers, and a CMake package. find_package(zraft)
# defines the targets zraft::host, zraft::client, zraft::machines, zraft::testing, zraft::c and zraft::c_node; with
# COMPONENTS rocksdb also zraft::rocksdb. With only the COMPONENTS core, c or c_node, it needs no other package.
include(CMakePackageConfigHelpers)
include(${CMAKE_CURRENT_LIST_DIR}/public_headers.cmake)

set(package ${CMAKE_INSTALL_LIBDIR}/cmake/zraft)
set(described zraft zraft_backup zraft_rocksdb zraft_c zraft_c_node zraft_testing zraft_core)
if(ZRAFT_CORE_ONLY)
  set(ZRAFT_PUBLIC_HEADERS zraft/core/raft.h)
  set(described zraft_core)
endif()
foreach(header ${ZRAFT_PUBLIC_HEADERS})
  cmake_path(GET header PARENT_PATH folder)
  install(FILES ${PROJECT_SOURCE_DIR}/${header} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/${folder})
endforeach()
install(EXPORT zraft NAMESPACE zraft:: FILE zraftTargets.cmake DESTINATION ${package})
if(zraft_has_rocksdb)
  install(EXPORT zraft_rocksdb NAMESPACE zraft:: FILE zraftRocksdbTargets.cmake DESTINATION ${package})
endif()
get_property(rocksdb_folder GLOBAL PROPERTY zraft_folder_of_rocksdb)
if(rocksdb_folder IN_LIST CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
  set(rocksdb_folder "")
endif()
configure_package_config_file(${PROJECT_SOURCE_DIR}/cmake/zraftConfig.cmake.in ${CMAKE_BINARY_DIR}/zraftConfig.cmake
  INSTALL_DESTINATION ${package} PATH_VARS CMAKE_INSTALL_LIBDIR)
# Programs that were written for an earlier version build with every later one (docs/versions.md).
write_basic_package_version_file(${CMAKE_BINARY_DIR}/zraftConfigVersion.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${CMAKE_BINARY_DIR}/zraftConfig.cmake ${CMAKE_BINARY_DIR}/zraftConfigVersion.cmake DESTINATION ${package})

# Building zraftd, zraft-cli and zraft_c is enough to install, also when there are more libraries than these need.
get_property(layers GLOBAL PROPERTY zraft_installed)
if(TARGET zraft_c)
  list(TRANSFORM layers PREPEND zraft_ OUTPUT_VARIABLE installed)
  add_dependencies(zraft_c zraft_c_node ${installed})
endif()

# pkg-config, for programs that are built without CMake. `up` leads from the folder of these files to the prefix. Two
# libraries need others that few programs have, so they have files of their own, like the simulator and the
# core alone.
string(REGEX REPLACE "[^/]+" ".." up ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
list(REMOVE_ITEM layers backup core rocksdb simworld testing)
list(REVERSE layers)
list(TRANSFORM layers PREPEND "-lzraft_")
list(JOIN layers " " libraries)
get_property(zstd_flags GLOBAL PROPERTY zraft_flags_of_zstd)
get_property(rocksdb_flags GLOBAL PROPERTY zraft_flags_of_rocksdb)
foreach(name ${described})
  if(NOT name STREQUAL "zraft" AND NOT TARGET ${name})
    continue()
  endif()
  configure_file(${CMAKE_CURRENT_LIST_DIR}/${name}.pc.in ${CMAKE_BINARY_DIR}/${name}.pc @ONLY)
  install(FILES ${CMAKE_BINARY_DIR}/${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endforeach()

# The programs, with the man pages and shell completions that are made of their --help.
function(install_program target component)
  install(TARGETS ${target} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ${component})
  install(CODE "
    set(share \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_DATADIR}\")
    set(zsh \"\${share}/zsh/site-functions\")
    if(CMAKE_INSTALL_PREFIX MATCHES \"/usr$\" AND EXISTS /etc/debian_version)
      set(zsh \"\${share}/zsh/vendor-completions\")
    endif()
    execute_process(COMMAND \"${PROJECT_SOURCE_DIR}/tools/help_pages.py\" \"$<TARGET_FILE:${target}>\"
      \${share} \${zsh} RESULT_VARIABLE failed)
    if(failed)
      message(WARNING \"No man pages and completions of ${target}: tools/help_pages.py failed\")
    endif()" COMPONENT ${component})
endfunction()
if(ZRAFT_SERVER)
  install_program(zraftd server)
  install_program(zraft-cli cli)
endif()
