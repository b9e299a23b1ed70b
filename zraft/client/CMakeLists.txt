# SPDX-License-Identifier: Apache-2.0
# The layer admin is part of this library, because it implements methods of Client.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc ../admin/*.cc)
zraft_layer(client SOURCES ${sources} DEPENDS zraft_node zraft_net zraft_kv)
