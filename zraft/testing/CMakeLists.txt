# SPDX-License-Identifier: Apache-2.0
zraft_layer(testing DEPENDS zraft_simworld)
