# SPDX-License-Identifier: Apache-2.0
zraft_layer(health EXPORT none DEPENDS zraft_client zraft_roles)
