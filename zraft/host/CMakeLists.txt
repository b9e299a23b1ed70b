# SPDX-License-Identifier: Apache-2.0
zraft_layer(host DEPENDS zraft_directories zraft_roles zraft_monitoring zraft_session zraft_client)
target_compile_definitions(zraft_host PRIVATE ZRAFT_VERSION="${PROJECT_VERSION}")
