# SPDX-License-Identifier: Apache-2.0
#
# zraft, the command line. The parts that can be tested without a process are a library. CLI11 and nlohmann-json are
# header-only (Debian: libcli11-dev, nlohmann-json3-dev). Only the files that parse arguments or write JSON include
# them.
add_library(zraft_cli STATIC
  backup.cc backup_all.cc backup_report.cc bench.cc bench_sessions.cc certs.cc command_line.cc commands.cc connecting.cc
  details.cc event_text.cc explanation.cc health_report.cc inspect.cc inspection_report.cc latencies.cc line_splitter.cc
  literal_words.cc lock.cc monitoring.cc monitoring_report.cc output.cc printing.cc recover.cc role.cc running_client.cc
  scan_printer.cc session_shell.cc store.cc supervised_command.cc temporary_files.cc transaction_words.cc transfers.cc
  watch.cc)
target_link_libraries(zraft_cli
  PUBLIC zraft_backup zraft_client zraft_directories zraft_etcd_group zraft_health zraft_machines zraft_roles)
if(zraft_has_server)
  target_sources(zraft_cli PRIVATE server_stores.cc)
  target_link_libraries(zraft_cli PUBLIC zraft_etcd zraft_rocksdb)
else()
  target_sources(zraft_cli PRIVATE ../python/no_server_stores.cc)
endif()

# The program is named zraft. The target has another name, because a target zraft would look like the library.
add_executable(zraft-cli main.cc)
target_link_libraries(zraft-cli PRIVATE zraft_cli)
target_compile_definitions(zraft-cli PRIVATE ZRAFT_VERSION="${PROJECT_VERSION}")
set_target_properties(zraft-cli PROPERTIES OUTPUT_NAME zraft)
zraft_compile_quickly(zraft_cli zraft-cli)
