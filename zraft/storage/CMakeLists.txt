# SPDX-License-Identifier: Apache-2.0
file(GLOB sources CONFIGURE_DEPENDS *.cc)
if(zraft_uring)
  list(FILTER sources EXCLUDE REGEX "/no_ring_io.cc$")
else()
  list(FILTER sources EXCLUDE REGEX "/ring_io.cc$")
endif()
zraft_layer(storage SOURCES ${sources} DEPENDS zraft_node PRIVATE ${zraft_uring})
