# SPDX-License-Identifier: Apache-2.0
#
# The admin port, and the connections for HTTP that it shares with the API of etcd.
zraft_find_library(z z zlib.h)
zraft_find_library(brotli brotlidec brotli/decode.h)
zraft_find_library(brotli_common brotlicommon brotli/decode.h)  # for a static brotli
zraft_layer(http EXPORT none DEPENDS zraft_host zraft_client zraft_health PRIVATE ${z} ${brotli} ${brotli_common})
file(READ dashboard.html ZRAFT_DASHBOARD)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS dashboard.html)
configure_file(dashboard.cc.in dashboard.cc @ONLY)
target_sources(zraft_http PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/dashboard.cc)
