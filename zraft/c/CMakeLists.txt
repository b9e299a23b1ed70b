# SPDX-License-Identifier: Apache-2.0
#
# Shared libraries that contain all code of zraft that they need. Programs in C, and in languages that can call C, link
# them without a C++ compiler. Each exports only the functions of its header.
function(zraft_c_library name layer)
  add_library(zraft_${name} SHARED ${ARGN})
  target_link_libraries(zraft_${name} PRIVATE ${layer})
  target_link_options(zraft_${name} PRIVATE
    -Wl,--exclude-libs,ALL -Wl,--version-script,${CMAKE_CURRENT_SOURCE_DIR}/zraft_c.map)
  set_target_properties(zraft_${name} PROPERTIES EXPORT_NAME ${name} VERSION ${PROJECT_VERSION} SOVERSION 0
    LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/zraft_c.map)
  target_include_directories(zraft_${name} INTERFACE
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  add_library(zraft::${name} ALIAS zraft_${name})
  if(ZRAFT_INSTALL)
    install(TARGETS zraft_${name} EXPORT zraft LIBRARY COMPONENT library NAMELINK_COMPONENT dev)
  endif()
endfunction()

zraft_c_library(c zraft_client zraft_c.cc)
zraft_c_library(c_node zraft_host zraft_c_node.cc node_machine.cc node_options.cc node_outcome.cc node_remote.cc)
# Threads of the library may still be ending when a program unloads it.
target_link_options(zraft_c_node PRIVATE -Wl,-z,nodelete)

# The node has private copies of OpenSSL, liburing and the C++ library, so that it cannot meet other versions of them in
# a program. libgcc stays shared, because a process must have only one unwinder. A sanitizer needs the shared ones.
set(ZRAFT_C_NODE_HAS_COPIES FALSE CACHE INTERNAL "for test/system/c_node_test.py")
option(ZRAFT_C_NODE_COPIES "link OpenSSL, liburing and the C++ library into libzraft_c_node" ON)
if(NOT ZRAFT_C_NODE_COPIES OR ZRAFT_SANITIZE)
  return()
endif()
include(CheckLinkerFlag)
check_linker_flag(CXX "-shared;-static-libstdc++" ZRAFT_CAN_COPY_CXX)
if(ZRAFT_CAN_COPY_CXX)
  target_link_options(zraft_c_node PRIVATE -static-libstdc++)
else()
  message(STATUS "zraft: libzraft_c_node uses the shared C++ library, because there is no archive")
endif()
# Whole archives leave nothing for the shared libraries that the layers name. OpenSSL 3.2 and later may need zlib and
# zstd, which stay shared.
target_link_options(zraft_c_node PRIVATE -Wl,--as-needed -Wl,--gc-sections)
get_property(uring_folder GLOBAL PROPERTY zraft_folder_of_uring)
get_filename_component(openssl_folder "${OPENSSL_SSL_LIBRARY}" DIRECTORY)
if(OPENSSL_SSL_LIBRARY MATCHES "\\.so" AND EXISTS ${openssl_folder}/libssl.a AND EXISTS ${openssl_folder}/libcrypto.a)
  target_link_libraries(zraft_c_node PRIVATE
    "$<LINK_LIBRARY:WHOLE_ARCHIVE,${openssl_folder}/libssl.a,${openssl_folder}/libcrypto.a>")
  if(ZRAFT_CAN_COPY_CXX)
    set(ZRAFT_C_NODE_HAS_COPIES TRUE CACHE INTERNAL "for test/system/c_node_test.py")
  endif()
  foreach(name z zstd)
    find_library(ZRAFT_C_NODE_${name} NAMES ${name} lib${name}.so.1)
    target_link_libraries(zraft_c_node PRIVATE $<$<BOOL:${ZRAFT_C_NODE_${name}}>:${ZRAFT_C_NODE_${name}}>)
  endforeach()
elseif(NOT OPENSSL_SSL_LIBRARY MATCHES "\\.a$")
  message(STATUS "zraft: libzraft_c_node uses the shared OpenSSL, because there is no libssl.a")
endif()
if(zraft_uring AND EXISTS ${uring_folder}/liburing.a)
  target_link_libraries(zraft_c_node PRIVATE "$<LINK_LIBRARY:WHOLE_ARCHIVE,${uring_folder}/liburing.a>")
endif()
