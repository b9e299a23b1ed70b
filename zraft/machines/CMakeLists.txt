# SPDX-License-Identifier: Apache-2.0
#
# The backend `rocksdb` is a library of its own, so that only programs that use it need RocksDB (Debian's
# librocksdb-dev).
zraft_layer(machines SOURCES account_rules.cc change_log.cc cow_map.cc evaluator.cc held_states.cc history_file.cc
  kv_file.cc kv_rules.cc lease_table.cc long_work.cc memory_kv.cc memory_store.cc part_files.cc part_plan.cc quota.cc
  ranges.cc revision_rules.cc store_import.cc token_table.cc versioned_map.cc DEPENDS zraft_node zraft_kv)
if(zraft_has_rocksdb)
  zraft_layer(rocksdb SOURCES rocksdb_files.cc rocksdb_kv.cc DEPENDS zraft_machines PRIVATE rocksdb
    EXPORT zraft_rocksdb)
endif()
