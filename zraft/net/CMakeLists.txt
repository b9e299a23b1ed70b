# SPDX-License-Identifier: Apache-2.0
#
# Only the tls*.cc include OpenSSL. With OpenSSL's own package file, which Conan prefers, SSL does not bring Crypto.
find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED)
zraft_layer(net DEPENDS zraft_node Threads::Threads PRIVATE OpenSSL::SSL OpenSSL::Crypto ${zraft_uring})
target_compile_definitions(zraft_net PRIVATE $<$<BOOL:${zraft_uring}>:ZRAFT_URING>)
