# SPDX-License-Identifier: Apache-2.0
#
# A port for vcpkg that builds this source tree. The libraries that zraft uses are Debian packages, so install them
# first:
#   tools/install_deps.sh library
#   vcpkg install zraft --overlay-ports=deploy/vcpkg --editable
# With --editable, vcpkg does not install an older build from its cache after the source tree has changed.
# `zraft[server]` has the programs too. They need `tools/install_deps.sh build`.
get_filename_component(source ${CMAKE_CURRENT_LIST_DIR}/../../.. ABSOLUTE)
set(VCPKG_BUILD_TYPE release)
set(VCPKG_POLICY_MISMATCHED_NUMBER_OF_BINARIES enabled)  # there is no debug build

vcpkg_check_features(OUT_FEATURE_OPTIONS options FEATURES server ZRAFT_SERVER)
vcpkg_cmake_configure(SOURCE_PATH ${source} OPTIONS ${options} -DZRAFT_TESTS=OFF -DCMAKE_UNITY_BUILD=ON)
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(CONFIG_PATH lib/cmake/zraft)
if("server" IN_LIST FEATURES)
  vcpkg_copy_tools(TOOL_NAMES zraft zraftd AUTO_CLEAN)
endif()
vcpkg_install_copyright(FILE_LIST ${source}/LICENSE)
