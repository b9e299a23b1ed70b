# SPDX-License-Identifier: Apache-2.0
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
zraft_layer(client SOURCES ${sources} DEPENDS zraft_node zraft_net zraft_kv)
