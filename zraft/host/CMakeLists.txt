# SPDX-License-Identifier: Apache-2.0
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
zraft_layer(host SOURCES ${sources}
  DEPENDS zraft_directories zraft_roles zraft_monitoring zraft_session zraft_client)
target_compile_definitions(zraft_host PRIVATE ZRAFT_VERSION="${PROJECT_VERSION}")
