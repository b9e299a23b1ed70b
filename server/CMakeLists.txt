# SPDX-License-Identifier: Apache-2.0
#
# zraftd. The parts that can be tested without a process are a library. CLI11, toml++ and nlohmann-json are header-only
# (Debian: libcli11-dev, libtomlplusplus-dev, nlohmann-json3-dev), and only one file includes each of them.
find_library(YAML_LIBRARY yaml REQUIRED)
file(GLOB etcd_flags CONFIGURE_DEPENDS etcd_flags/*.cc)
add_library(zraft_server STATIC certificates.cc client_warnings.cc command_line.cc handshake_checks.cc heap_trimmer.cc
  line_writer.cc log_lines.cc memory_monitor.cc memory_limit.cc memory_settings.cc port_opener.cc reload.cc
  setting_kinds.cc settings.cc settings_file.cc settings_for_etcd.cc settings_for_tls.cc settings_table.cc
  start_checks.cc systemd.cc wording.cc ${etcd_flags})
target_link_libraries(zraft_server PUBLIC zraft_host zraft_machines PRIVATE zraft_http ${YAML_LIBRARY})
target_compile_definitions(zraft_server PRIVATE TOML_EXCEPTIONS=0)
zraft_use_tcmalloc(zraft_server)

add_executable(zraftd cluster_start.cc forced_start.cc main.cc rehearsal.cc running_etcd.cc)
target_link_libraries(zraftd PRIVATE zraft_server zraft_etcd zraft_http zraft_rocksdb)
# Debug builds, including those with sanitizers, check the invariants after every step.
target_compile_definitions(zraftd PRIVATE
  ZRAFT_VERSION="${PROJECT_VERSION}" ZRAFT_CHECK_LAWS=$<IF:$<CONFIG:Debug>,true,false>)
zraft_compile_quickly(zraft_server zraftd)
