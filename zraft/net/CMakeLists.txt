# SPDX-License-Identifier: Apache-2.0
#
# Only the tls* include OpenSSL. With OpenSSL's own package file, which Conan prefers, SSL does not bring Crypto.
find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED)
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
zraft_layer(net SOURCES ${sources}
  DEPENDS zraft_node Threads::Threads PRIVATE OpenSSL::SSL OpenSSL::Crypto ${zraft_uring})
target_compile_definitions(zraft_net PRIVATE $<$<BOOL:${zraft_uring}>:ZRAFT_URING>)
