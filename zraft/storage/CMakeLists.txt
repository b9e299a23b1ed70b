# SPDX-License-Identifier: Apache-2.0
#
# The installed package has its own copy of liburing, so that programs which link it need no liburing-dev.
zraft_layer(storage DEPENDS zraft_node PRIVATE $<BUILD_INTERFACE:uring> $<INSTALL_INTERFACE:zraft::uring>)
if(ZRAFT_INSTALL)
  find_library(ZRAFT_URING_ARCHIVE liburing.a REQUIRED)
  install(FILES ${ZRAFT_URING_ARCHIVE} DESTINATION ${CMAKE_INSTALL_LIBDIR} RENAME libzraft_uring.a)
  install(FILES /usr/share/doc/liburing-dev/copyright DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME liburing.copyright
    OPTIONAL)
endif()
