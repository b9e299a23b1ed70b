# SPDX-License-Identifier: Apache-2.0
#
# liburing is optional: without it, a thread writes the log, and each socket takes a system call of its own. Sets
# zraft_uring to what the libraries link, and zraft_uring_flags to the same for pkg-config. Both may be empty.
set(zraft_uring "")
set(zraft_uring_flags "")
zraft_find_header(is_usable liburing.h)
zraft_find_library(zraft_liburing uring)
if(TARGET uring)
  set(is_usable TRUE)  # the parent project builds it
elseif(NOT zraft_liburing_file)
  set(is_usable FALSE)  # a cross build may see the header of another architecture
elseif(is_usable)
  include(CheckCXXSourceCompiles)
  block()
    get_directory_property(CMAKE_REQUIRED_INCLUDES INCLUDE_DIRECTORIES)
    set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
    check_cxx_source_compiles("#include <liburing.h>
      auto write_with_flags = &io_uring_prep_writev2;" ZRAFT_URING_IS_RECENT)
  endblock()
  set(is_usable ${ZRAFT_URING_IS_RECENT})
endif()
if(NOT is_usable)
  message(STATUS "zraft: does not use io_uring, which is faster and needs liburing 2.2 (Debian: liburing-dev)")
  return()
endif()

# The installed package has its own copy of liburing, so that programs which link it need no liburing-dev. Some systems
# have no archive to copy.
set(zraft_uring ${zraft_liburing})
set(zraft_uring_flags -luring)
if(ZRAFT_INSTALL)
  find_library(ZRAFT_URING_ARCHIVE liburing.a HINTS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES} NO_CMAKE_SYSTEM_PATH)
endif()
if(ZRAFT_INSTALL AND ZRAFT_URING_ARCHIVE)
  set(zraft_uring $<BUILD_INTERFACE:${zraft_uring}> $<INSTALL_INTERFACE:zraft::uring>)
  set(zraft_uring_flags -lzraft_uring)
  install(FILES ${ZRAFT_URING_ARCHIVE} DESTINATION ${CMAKE_INSTALL_LIBDIR} RENAME libzraft_uring.a)
  install(FILES /usr/share/doc/liburing-dev/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME liburing.copyright
    OPTIONAL)
endif()
