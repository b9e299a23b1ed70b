# SPDX-License-Identifier: Apache-2.0
#
# A layer comes after those that it needs. cmake/parts.cmake decides which parts this build has.
set(layers base kv raft node session machines)
if(zraft_has_host)
  list(APPEND layers storage net snapshots directories roles monitoring client host c)
endif()
if(zraft_has_backup)
  list(APPEND layers backup)
endif()
if(zraft_has_http)
  list(APPEND layers http)
endif()
if(zraft_has_server)
  list(APPEND layers etcd)
endif()
foreach(layer ${layers})
  add_subdirectory(${layer})
endforeach()
