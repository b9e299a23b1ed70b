# SPDX-License-Identifier: Apache-2.0
#
# The backend `rocksdb` is a library of its own, so that only programs that use it need RocksDB (Debian's
# librocksdb-dev).
file(GLOB sources CONFIGURE_DEPENDS *.cc files/*.cc rules/*.cc store/*.cc)
zraft_layer(machines SOURCES ${sources} DEPENDS zraft_node zraft_kv)
if(zraft_has_rocksdb)
  file(GLOB sources CONFIGURE_DEPENDS rocksdb/*.cc)
  zraft_find_library(rocksdb rocksdb rocksdb/db.h)
  zraft_layer(rocksdb SOURCES ${sources} DEPENDS zraft_machines PRIVATE ${rocksdb} EXPORT zraft_rocksdb)
endif()
