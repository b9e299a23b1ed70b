# SPDX-License-Identifier: Apache-2.0
#
# The Debian packages, which `make packages` builds with CPack from the release build: zraft-server, zraft, libzraft and
# libzraft-dev. Each is one install component. Files that make sense only in a package are not part of
# `cmake --install`. tools/etcd_package.sh adds etcd-server.
set(debian ${PROJECT_SOURCE_DIR}/deploy/debian)
set(systemd ${PROJECT_SOURCE_DIR}/deploy/systemd)

# The settings of the package are those of server/zraftd.toml, with another data directory.
file(READ ${PROJECT_SOURCE_DIR}/server/zraftd.toml settings)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS server/zraftd.toml)
string(REPLACE "data = \"data/n1\"" "data = \"/var/lib/zraft\"" settings "${settings}")
if(NOT settings MATCHES "/var/lib/zraft")
  message(FATAL_ERROR "server/zraftd.toml has no line: data = \"data/n1\"")
endif()
file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/zraftd.toml CONTENT "${settings}" @ONLY)

# Relative to /usr.
install(FILES ${CMAKE_BINARY_DIR}/zraftd.toml DESTINATION ../etc/zraft COMPONENT server EXCLUDE_FROM_ALL)
install(FILES ${systemd}/zraftd.service DESTINATION lib/systemd/system COMPONENT server EXCLUDE_FROM_ALL)
install(FILES ${systemd}/zraft.sysusers DESTINATION lib/sysusers.d RENAME zraft.conf
  COMPONENT server EXCLUDE_FROM_ALL)
install(FILES ${systemd}/zraft.tmpfiles DESTINATION lib/tmpfiles.d RENAME zraft.conf
  COMPONENT server EXCLUDE_FROM_ALL)

# Debian's C++ library is older than that of the compiler, so each package has a copy. That of a program is shared with
# RocksDB and protobuf: beside a static copy, their std::call_once would crash.
if(ZRAFT_CAN_COPY_CXX AND NOT ZRAFT_SANITIZE)
  target_link_options(zraft_c PRIVATE -static-libstdc++)
endif()
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6
  OUTPUT_VARIABLE cxx_library OUTPUT_STRIP_TRAILING_WHITESPACE)
function(zraft_add_cxx_library target component package)
  file(REAL_PATH ${cxx_library} file)
  install(FILES ${file} DESTINATION lib/${package} RENAME libstdc++.so.6 COMPONENT ${component} EXCLUDE_FROM_ALL)
  set_property(TARGET ${target} APPEND PROPERTY INSTALL_RPATH $ORIGIN/../lib/${package})
  # Otherwise CMake would pad the path in the build with empty entries, which stand for the working directory.
  set_target_properties(${target} PROPERTIES BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH_USE_LINK_PATH ON)
endfunction()
zraft_add_cxx_library(zraftd server zraft-server)
zraft_add_cxx_library(zraft-cli cli zraft)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "zraft maintainers <zraft@example.org>")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_OUTPUT_FILE_PREFIX ${PROJECT_SOURCE_DIR}/build/packages)
set(CPACK_STRIP_FILES ON)
set(CPACK_PRE_BUILD_SCRIPTS ${PROJECT_SOURCE_DIR}/cmake/finish_packages.cmake)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE 1)
set(CPACK_DEBIAN_PACKAGE_PRIORITY optional)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

# zraft_package(component name section description)
function(zraft_package component name section description)
  string(TOUPPER ${component} prefix)
  install(FILES ${debian}/copyright DESTINATION share/doc/${name} COMPONENT ${component} EXCLUDE_FROM_ALL)
  set(CPACK_COMPONENTS_ALL ${CPACK_COMPONENTS_ALL} ${component} PARENT_SCOPE)
  set(CPACK_DEBIAN_${prefix}_PACKAGE_NAME ${name} PARENT_SCOPE)
  set(CPACK_DEBIAN_${prefix}_PACKAGE_SECTION ${section} PARENT_SCOPE)
  set(CPACK_DEBIAN_${prefix}_DESCRIPTION "${description}" PARENT_SCOPE)
endfunction()

zraft_package(server zraft-server database "replicated key-value and coordination server
A node of a zraft cluster. It stores replicated groups with Raft, and serves
keys, locks, leader election and watches.")
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS
  "systemd | systemd-standalone-sysusers, systemd | systemd-standalone-tmpfiles")
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS zraft)
# The etcd-server of 0.6.0 needs exactly its own version of this package. Without this line, apt would remove it, and so
# stop its member, if an upgrade named only this package.
set(CPACK_DEBIAN_SERVER_PACKAGE_PROVIDES "zraft-server (= 0.6.0-1)")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA
  ${debian}/conffiles ${debian}/postinst ${debian}/prerm ${debian}/postrm)

zraft_package(cli zraft database "command line of the zraft key-value and coordination server
Reads and writes keys, manages groups and their members, makes backups, and
repairs the data of stopped nodes.")

zraft_package(library libzraft libs "client and node of zraft for C
The shared libraries for programs in C, and in languages that can call C.")

zraft_package(dev libzraft-dev libdevel "libraries and headers of zraft for C and C++
For clients, and for programs that replicate their own state machine. The C++
libraries are static.")
set(CPACK_DEBIAN_DEV_PACKAGE_DEPENDS
  "libzraft (= ${PROJECT_VERSION}-${CPACK_DEBIAN_PACKAGE_RELEASE}), libssl-dev (>= 3)")
set(CPACK_DEBIAN_DEV_PACKAGE_SUGGESTS librocksdb-dev)
include(CPack)
