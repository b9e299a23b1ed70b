# SPDX-License-Identifier: Apache-2.0
#
# Only the command line uses this layer, so it is not installed.
zraft_find_library(zstd zstd zstd.h)
zraft_layer(archive EXPORT none DEPENDS zraft_backup zraft_machines PRIVATE ${zstd})
zraft_compile_quickly(zraft_archive)
