# SPDX-License-Identifier: Apache-2.0
#
# liburing is optional: without it, a thread writes the log, and each socket takes a system call of its own. Sets
# zraft_uring to what the libraries link, and zraft_uring_flags to the same for pkg-config. Both may be empty.
set(zraft_uring "")
set(zraft_uring_flags "")
zraft_find_header(uring_headers liburing.h)
zraft_find_library(zraft_liburing uring liburing.h)
get_property(uring_folder GLOBAL PROPERTY zraft_folder_of_uring)
set(is_usable FALSE)
if(TARGET uring)
  set(is_usable TRUE)  # the parent project builds it
elseif(uring_headers AND uring_folder)  # a cross build may see the header of another architecture
  file(STRINGS ${uring_headers}/liburing.h is_usable REGEX "void io_uring_prep_writev2")
endif()
if(NOT is_usable)
  message(STATUS "zraft: does not use io_uring, which is faster and needs liburing 2.2 (Debian: liburing-dev)")
  return()
endif()

# The installed package has its own copy of liburing, so that programs which link it need no liburing-dev. Some systems
# have no archive to copy.
set(zraft_uring ${zraft_liburing})
get_property(zraft_uring_flags GLOBAL PROPERTY zraft_flags_of_uring)
if(ZRAFT_INSTALL)
  find_library(ZRAFT_URING_ARCHIVE liburing.a PATHS ${uring_folder} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
endif()
if(ZRAFT_INSTALL AND ZRAFT_URING_ARCHIVE)
  set(zraft_uring $<BUILD_INTERFACE:${zraft_uring}> $<INSTALL_INTERFACE:zraft::uring>)
  set(zraft_uring_flags -lzraft_uring)
  install(FILES ${ZRAFT_URING_ARCHIVE} DESTINATION ${CMAKE_INSTALL_LIBDIR} RENAME libzraft_uring.a)
  install(FILES /usr/share/doc/liburing-dev/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME liburing.copyright
    OPTIONAL)
endif()
