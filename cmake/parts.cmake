# SPDX-License-Identifier: Apache-2.0
#
# Which parts of zraft this build has, and which of them it compiles (docs/reference.md). The core needs no package.
# With ZRAFT_SERVER, all other parts are required. Otherwise a part exists if its packages are installed, so that a
# program needs only the packages of what it links.

# The folders that the parent project has chosen, and those of the user for single packages. They come first.
get_directory_property(zraft_parent_includes INCLUDE_DIRECTORIES)
get_directory_property(zraft_parent_libraries LINK_DIRECTORIES)
set(zraft_chosen_openssl/ssl.h ${OPENSSL_INCLUDE_DIR})
if(OPENSSL_ROOT_DIR)
  list(APPEND zraft_chosen_openssl/ssl.h ${OPENSSL_ROOT_DIR}/include)
endif()
set(zraft_chosen_yaml.h ${YAML_INCLUDE_DIR})
set(zraft_chosen_nghttp2/nghttp2.h ${NGHTTP2_INCLUDE_DIR})

# Sets `result` to whether the header exists. zraft's own sources then find it, also outside the compiler's folders.
function(zraft_find_header result header)
  unset(zraft_folder)
  find_path(zraft_folder ${header} PATHS ${zraft_chosen_${header}} ${zraft_parent_includes} NO_DEFAULT_PATH
    NO_CMAKE_FIND_ROOT_PATH NO_CACHE)
  find_path(zraft_folder ${header} HINTS ${CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES} NO_CACHE)
  string(REGEX REPLACE "/$" "" zraft_folder "${zraft_folder}")
  set(${result} ${zraft_folder} PARENT_SCOPE)
  set_property(GLOBAL PROPERTY zraft_folder_of_${header} ${zraft_folder})
  if(zraft_folder AND NOT zraft_folder IN_LIST zraft_parent_includes)
    include_directories(SYSTEM ${zraft_folder})
  endif()
endfunction()

# Sets `result` to what a target links for this library. One beside its `header` comes first. The plain name is enough
# if the linker finds it, and also names a target of the parent project. An installed zraft only hints at another
# folder, which its next machine may lack. Also sets the properties zraft_folder_of_<name>, and zraft_flags_of_<name>
# for pkg-config.
function(zraft_find_library result name header)
  get_property(headers GLOBAL PROPERTY zraft_folder_of_${header})
  set(first ${zraft_parent_libraries})
  if(headers)
    cmake_path(GET headers PARENT_PATH prefix)
    list(APPEND first ${prefix}/lib/${CMAKE_LIBRARY_ARCHITECTURE} ${prefix}/lib ${prefix}/lib64)
  endif()
  unset(zraft_file)
  find_library(zraft_file ${name} PATHS ${first} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH NO_CACHE)
  find_library(zraft_file ${name} HINTS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES} NO_CACHE)
  cmake_path(GET zraft_file PARENT_PATH folder)
  set(${result} ${name} PARENT_SCOPE)
  set(flags -l${name})
  if(zraft_file AND NOT TARGET ${name} AND NOT folder IN_LIST CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
    set(flags "-L'${folder}' -Wl,-rpath,'${folder}' ${flags}")
    string(REPLACE "," "$<COMMA>" hint "${flags}")
    set(${result} "$<BUILD_INTERFACE:${zraft_file}>$<INSTALL_INTERFACE:${hint}>" PARENT_SCOPE)
  endif()
  set_property(GLOBAL PROPERTY zraft_flags_of_${name} "${flags}")
  set_property(GLOBAL PROPERTY zraft_folder_of_${name} "${folder}")
endfunction()

# Installed programs find such libraries too.
if(NOT DEFINED CMAKE_INSTALL_RPATH_USE_LINK_PATH)
  set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)
endif()

# zraft_part(name [NEEDS part...] TARGETS target... HEADERS header package ... [IMPORTS target package ...]) sets
# zraft_has_<name>. Each file stands for the Debian package after it. The property zraft_lacks_<target> lists the files
# that a target lacks, each as file=package.
function(zraft_part name)
  cmake_parse_arguments(ARG "" "" "NEEDS;TARGETS;HEADERS;IMPORTS" ${ARGN})
  set(lacks "")
  foreach(part ${ARG_NEEDS})
    list(APPEND lacks ${zraft_lacks_${part}})
  endforeach()
  while(ARG_HEADERS)
    list(POP_FRONT ARG_HEADERS header package)
    zraft_find_header(is_found ${header})
    # The parent project may build a library such as rocksdb itself.
    string(REGEX REPLACE "^lib|-dev$" "" library ${package})
    if(NOT is_found AND NOT TARGET ${library})
      list(APPEND lacks ${header}=${package})
    endif()
  endwhile()
  while(ARG_IMPORTS)
    list(POP_FRONT ARG_IMPORTS target package)
    if(NOT TARGET ${target})
      string(REGEX REPLACE ".*::" "" file ${target})
      list(APPEND lacks ${file}=${package})
    endif()
  endwhile()
  list(REMOVE_DUPLICATES lacks)
  # A parent project that asks for all parts may bring a header with a target of its own.
  if(lacks AND ZRAFT_SERVER AND NOT PROJECT_IS_TOP_LEVEL)
    list(JOIN lacks " " files)
    message(WARNING "zraft: the part ${name} needs files that were not found (file=package of Debian): ${files}")
    set(lacks "")
  endif()
  set(zraft_lacks_${name} ${lacks} PARENT_SCOPE)
  if(lacks)
    set(zraft_has_${name} FALSE PARENT_SCOPE)
    list(TRANSFORM lacks REPLACE ".*=" "" OUTPUT_VARIABLE packages)
    list(JOIN packages " " packages)
    message(STATUS "zraft: leaves out the part ${name}, which needs ${packages}")
    foreach(target ${ARG_TARGETS})
      set_property(GLOBAL PROPERTY zraft_lacks_${target} ${lacks})
    endforeach()
  else()
    set(zraft_has_${name} TRUE PARENT_SCOPE)
  endif()
endfunction()

# Ends the configuration. `lacks` is a list of file=package.
function(zraft_refuse what lacks)
  list(TRANSFORM lacks REPLACE "=.*" "" OUTPUT_VARIABLE files)
  list(TRANSFORM lacks REPLACE ".*=" "" OUTPUT_VARIABLE packages)
  list(JOIN files "\n  " files)
  list(JOIN packages " " packages)
  message(FATAL_ERROR "${what} more libraries. Install the packages that have these files:\n  ${files}\n"
    "On Debian, install: ${packages}\nFor libraries in another place, set CMAKE_PREFIX_PATH, and remove "
    "${CMAKE_BINARY_DIR}/CMakeCache.txt.")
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
      get_property(lacks GLOBAL PROPERTY zraft_lacks_${CMAKE_MATCH_2})
      # A generator expression may link the library only under a condition.
      if(lacks AND library STREQUAL CMAKE_MATCH_0)
        zraft_refuse("${target} links ${library}, which needs" "${lacks}")
      endif()
      set_target_properties(${ours} PROPERTIES EXCLUDE_FROM_ALL TRUE)
    endforeach()
  endforeach()
endfunction()

zraft_part(host TARGETS storage net snapshots directories roles monitoring host client c c_node simworld testing
  HEADERS openssl/ssl.h libssl-dev nlohmann/json.hpp nlohmann-json3-dev)
zraft_part(backup NEEDS host TARGETS backup HEADERS zstd.h libzstd-dev)
zraft_part(rocksdb TARGETS rocksdb HEADERS rocksdb/db.h librocksdb-dev)

# A build that is installed compiles all its targets, so it has the server only if that was asked for.
if(ZRAFT_SERVER OR NOT (PROJECT_IS_TOP_LEVEL OR ZRAFT_INSTALL))
  zraft_part(http NEEDS host TARGETS http HEADERS zlib.h zlib1g-dev brotli/decode.h libbrotli-dev)
  # Since version 22, only the package file of protobuf knows what else to link. The parent project or the user may have
  # chosen. A folder such as conda's that is merely on PATH would bring its other libraries too. A package file that
  # was found stays the choice, even if a later search of the parent has filled the other variables.
  if(NOT TARGET protobuf::libprotobuf AND (Protobuf_DIR OR NOT (Protobuf_INCLUDE_DIR OR Protobuf_LIBRARY)))
    find_package(Protobuf CONFIG QUIET NO_SYSTEM_ENVIRONMENT_PATH)
  endif()
  if(NOT TARGET protobuf::libprotobuf)
    find_package(Protobuf MODULE QUIET)
  endif()
  zraft_part(server NEEDS http backup rocksdb TARGETS etcd etcd_group etcd_messages server cli
    HEADERS nghttp2/nghttp2.h libnghttp2-dev crypt.h libcrypt-dev
      yaml.h libyaml-dev CLI/CLI.hpp libcli11-dev toml++/toml.h libtomlplusplus-dev
      gperftools/malloc_extension.h libgoogle-perftools-dev
    IMPORTS protobuf::libprotobuf libprotobuf-dev protobuf::protoc protobuf-compiler)
else()
  set(zraft_has_http FALSE)
  set(zraft_has_server FALSE)
endif()

set(zraft_has_command_line ${zraft_has_server})
if(SKBUILD AND ZRAFT_PYTHON)
  zraft_part(command_line NEEDS backup TARGETS cli HEADERS CLI/CLI.hpp libcli11-dev)
endif()

if(ZRAFT_SERVER AND NOT zraft_has_server)
  zraft_refuse("The server of zraft needs" "${zraft_lacks_server}")
elseif(ZRAFT_INSTALL AND NOT zraft_has_host)
  zraft_refuse("The installed libraries of zraft need" "${zraft_lacks_host}")
elseif(ZRAFT_PYTHON AND NOT zraft_has_host)
  zraft_refuse("The package of zraft for Python needs" "${zraft_lacks_host}")
elseif(ZRAFT_TESTS AND NOT zraft_has_backup)
  zraft_refuse("The tests of zraft need" "${zraft_lacks_backup}")
endif()
if(NOT (ZRAFT_SERVER OR PROJECT_IS_TOP_LEVEL OR ZRAFT_INSTALL))
  set_property(GLOBAL PROPERTY zraft_source_dir ${PROJECT_SOURCE_DIR})
  cmake_language(DEFER DIRECTORY ${CMAKE_SOURCE_DIR} CALL zraft_compile_only_what_is_linked)
endif()
