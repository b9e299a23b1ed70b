# SPDX-License-Identifier: Apache-2.0
#
# The part of the API of etcd that the simulator runs as well. It needs neither protobuf nor nghttp2.
zraft_layer(etcd_group EXPORT none DEPENDS zraft_client zraft_roles)
