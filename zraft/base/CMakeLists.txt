# SPDX-License-Identifier: Apache-2.0
zraft_layer(base)
target_compile_options(zraft_base PUBLIC $<$<COMPILE_LANGUAGE:CXX>:${zraft_library_flags}>)
