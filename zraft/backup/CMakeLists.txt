# SPDX-License-Identifier: Apache-2.0
#
# Only backup_format.cc includes zstd (Debian's libzstd-dev).
zraft_find_library(zstd zstd zstd.h)
zraft_layer(backup DEPENDS zraft_client zraft_directories zraft_session zraft_snapshots PRIVATE ${zstd})
zraft_compile_quickly(zraft_backup)
