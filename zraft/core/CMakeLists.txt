# SPDX-License-Identifier: Apache-2.0
#
# Its sources need C++23, but a program that links it only C++17.
zraft_layer(core PRIVATE zraft_raft)
set_target_properties(zraft_core PROPERTIES INTERFACE_COMPILE_FEATURES cxx_std_17)
