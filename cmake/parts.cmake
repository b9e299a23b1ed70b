# SPDX-License-Identifier: Apache-2.0
#
# Which parts of zraft this build has, and which of them it compiles (docs/reference.md). The core needs no package.
# With ZRAFT_SERVER, all other parts are required. Otherwise a part exists if its packages are installed, so that a
# program needs only the packages of what it links.

# zraft_part(name [NEEDS part...] TARGETS target... HEADERS header package ...) sets zraft_has_<name>. Each header
# stands for the Debian package after it. The property zraft_lacks_<target> lists the packages that a target lacks.
function(zraft_part name)
  cmake_parse_arguments(ARG "" "" "NEEDS;TARGETS;HEADERS" ${ARGN})
  get_directory_property(inherited INCLUDE_DIRECTORIES)
  set(lacks "")
  foreach(part ${ARG_NEEDS})
    list(APPEND lacks ${zraft_lacks_${part}})
  endforeach()
  while(ARG_HEADERS AND NOT ZRAFT_SERVER)
    list(POP_FRONT ARG_HEADERS header package)
    unset(folder)
    find_path(folder ${header} HINTS ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES} ${inherited} ${OPENSSL_INCLUDE_DIR}
      ${OPENSSL_ROOT_DIR}/include ${Protobuf_INCLUDE_DIRS} NO_CACHE)
    # The parent project may build a library such as rocksdb itself.
    string(REGEX REPLACE "^lib|-dev$" "" library ${package})
    if(NOT folder AND NOT TARGET ${library})
      list(APPEND lacks ${package})
    endif()
  endwhile()
  list(REMOVE_DUPLICATES lacks)
  set(zraft_lacks_${name} ${lacks} PARENT_SCOPE)
  if(lacks)
    set(zraft_has_${name} FALSE PARENT_SCOPE)
    list(JOIN lacks " " packages)
    message(STATUS "zraft: leaves out the part ${name}, which needs ${packages}")
    foreach(target ${ARG_TARGETS})
      set_property(GLOBAL PROPERTY zraft_lacks_${target} ${packages})
    endforeach()
  else()
    set(zraft_has_${name} TRUE PARENT_SCOPE)
  endif()
endfunction()

# Sets `result` to the targets of `directory` and of all directories below it.
function(zraft_targets_below directory result)
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  get_directory_property(subdirectories DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(subdirectory ${subdirectories})
    zraft_targets_below(${subdirectory} more)
    list(APPEND targets ${more})
  endforeach()
  set(${result} ${targets} PARENT_SCOPE)
endfunction()

# Called when the parent project has defined all its targets. If these link libraries of zraft, the parent's default
# build compiles only those; --target zraftd still works. A parent that links none has added zraft for its programs.
function(zraft_compile_only_what_is_linked)
  get_property(tree GLOBAL PROPERTY zraft_source_dir)
  zraft_targets_below(${tree} ours)
  zraft_targets_below(${CMAKE_SOURCE_DIR} theirs)
  list(REMOVE_ITEM theirs ${ours})
  foreach(target ${theirs})
    get_property(private TARGET ${target} PROPERTY LINK_LIBRARIES)
    get_property(public TARGET ${target} PROPERTY INTERFACE_LINK_LIBRARIES)
    foreach(library IN LISTS private public)
      if(NOT library MATCHES "zraft(::|_)([a-z_]+)")
        continue()
      endif()
      get_property(packages GLOBAL PROPERTY zraft_lacks_${CMAKE_MATCH_2})
      # A generator expression may link the library only under a condition.
      if(packages AND library STREQUAL CMAKE_MATCH_0)
        message(FATAL_ERROR "${target} links ${library}, which needs more libraries. On Debian, install: ${packages}")
      endif()
      set_target_properties(${ours} PROPERTIES EXCLUDE_FROM_ALL TRUE)
    endforeach()
  endforeach()
endfunction()

zraft_part(host TARGETS storage net snapshots directories roles monitoring host client c simworld testing
  HEADERS openssl/ssl.h libssl-dev liburing.h liburing-dev nlohmann/json.hpp nlohmann-json3-dev)
zraft_part(backup NEEDS host TARGETS backup HEADERS zstd.h libzstd-dev)
zraft_part(rocksdb TARGETS rocksdb HEADERS rocksdb/db.h librocksdb-dev)

# A build that is installed compiles all its targets, so it has the server only if that was asked for.
if(ZRAFT_SERVER OR NOT (PROJECT_IS_TOP_LEVEL OR ZRAFT_INSTALL))
  zraft_part(http NEEDS host TARGETS http HEADERS zlib.h zlib1g-dev brotli/decode.h libbrotli-dev)
  zraft_part(server NEEDS http backup rocksdb TARGETS etcd etcd_group etcd_messages server cli
    HEADERS google/protobuf/message.h libprotobuf-dev nghttp2/nghttp2.h libnghttp2-dev crypt.h libcrypt-dev
      yaml.h libyaml-dev CLI/CLI.hpp libcli11-dev toml++/toml.h libtomlplusplus-dev
      gperftools/malloc_extension.h libgoogle-perftools-dev)
  if(zraft_has_server AND NOT ZRAFT_SERVER)
    find_package(Protobuf QUIET)
    if(NOT TARGET protobuf::protoc OR NOT TARGET protobuf::libprotobuf)
      message(STATUS "zraft: leaves out the part server, which needs protobuf-compiler")
      set(zraft_has_server FALSE)
    endif()
  endif()
else()
  set(zraft_has_http FALSE)
  set(zraft_has_server FALSE)
endif()

if(ZRAFT_INSTALL AND NOT zraft_has_host)
  get_property(packages GLOBAL PROPERTY zraft_lacks_host)
  message(FATAL_ERROR "The installed libraries of zraft need more libraries. On Debian, install: ${packages}")
endif()
if(NOT (ZRAFT_SERVER OR PROJECT_IS_TOP_LEVEL OR ZRAFT_INSTALL))
  set_property(GLOBAL PROPERTY zraft_source_dir ${PROJECT_SOURCE_DIR})
  cmake_language(DEFER DIRECTORY ${CMAKE_SOURCE_DIR} CALL zraft_compile_only_what_is_linked)
endif()
