# SPDX-License-Identifier: Apache-2.0
zraft_layer(directories DEPENDS zraft_snapshots)
zraft_compile_quickly(zraft_directories)
