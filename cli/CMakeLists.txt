# SPDX-License-Identifier: Apache-2.0
#
# zraft, the command line. The parts that can be tested without a process are a library. CLI11 and nlohmann-json are
# header-only (Debian: libcli11-dev, nlohmann-json3-dev). Only the files that parse arguments or write JSON include
# them.
add_library(zraft_cli STATIC
  archive.cc archiver.cc backup.cc backup_all.cc backup_report.cc bench.cc bench_sessions.cc certs.cc command_line.cc
  commands.cc connecting.cc dates.cc details.cc event_text.cc explanation.cc health_report.cc inspect.cc
  inspection_report.cc latencies.cc line_splitter.cc literal_words.cc lock.cc monitoring.cc monitoring_report.cc
  output.cc places.cc printing.cc recover.cc role.cc running_client.cc s3_settings.cc scan_printer.cc
  session_shell.cc store.cc supervised_command.cc temporary_files.cc transaction_words.cc transfers.cc watch.cc)
target_link_libraries(zraft_cli
  PUBLIC zraft_archive zraft_client zraft_directories zraft_etcd_group zraft_health zraft_machines zraft_roles)
if(zraft_has_server)
  target_sources(zraft_cli PRIVATE server_stores.cc)
  target_link_libraries(zraft_cli PUBLIC zraft_etcd zraft_rocksdb)
else()
  target_sources(zraft_cli PRIVATE ../python/no_server_stores.cc)
endif()

# Buckets need libcurl. tools/archive.sh links zraft_no_bucket instead, because Debian's libcurl cannot be linked
# statically, and a wheel would have to bring all its libraries.
add_library(zraft_no_bucket STATIC no_bucket.cc)
target_link_libraries(zraft_no_bucket PRIVATE zraft_archive)
if(NOT SKBUILD)
  find_package(OpenSSL 3 REQUIRED)
  find_package(CURL 7.88 QUIET)
endif()
if(CURL_FOUND)
  add_library(zraft_bucket STATIC bucket.cc s3_client.cc)
  target_link_libraries(zraft_bucket PRIVATE zraft_archive CURL::libcurl OpenSSL::Crypto)
  target_link_libraries(zraft_cli PUBLIC zraft_bucket)
  add_dependencies(zraft_cli zraft_no_bucket)
  zraft_compile_quickly(zraft_bucket)
else()
  message(STATUS "zraft: leaves out backups to buckets, which need libcurl4-openssl-dev")
  target_link_libraries(zraft_cli PUBLIC zraft_no_bucket)
endif()

# The program is named zraft. The target has another name, because a target zraft would look like the library.
add_executable(zraft-cli main.cc)
target_link_libraries(zraft-cli PRIVATE zraft_cli)
target_compile_definitions(zraft-cli PRIVATE ZRAFT_VERSION="${PROJECT_VERSION}")
set_target_properties(zraft-cli PROPERTIES OUTPUT_NAME zraft)
zraft_compile_quickly(zraft_cli zraft-cli)
