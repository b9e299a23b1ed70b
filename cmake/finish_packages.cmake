# SPDX-License-Identifier: Apache-2.0
#
# Run by CPack before it builds the packages (cmake/packages.cmake). Removes debug information from the
# libraries, adds the changelogs, and compresses the man pages, as Debian's policy requires.
string(TIMESTAMP now "%a, %d %b %Y %H:%M:%S +0000" UTC)
foreach(component ${CPACK_COMPONENTS_ALL})
  string(TOUPPER ${component} prefix)
  set(name ${CPACK_DEBIAN_${prefix}_PACKAGE_NAME})
  set(root ${CPACK_TEMPORARY_DIRECTORY}/${component}/usr)
  file(GLOB archives ${root}/lib/*.a)
  foreach(archive ${archives})
    execute_process(COMMAND strip --strip-debug --enable-deterministic-archives ${archive}
      COMMAND_ERROR_IS_FATAL ANY)
  endforeach()
  file(GLOB copies ${root}/lib/*/libstdc++.so.6)
  if(copies)
    execute_process(COMMAND strip --strip-unneeded --remove-section=.comment ${copies} COMMAND_ERROR_IS_FATAL ANY)
  endif()
  set(changelog ${root}/share/doc/${name}/changelog.Debian)
  file(WRITE ${changelog} "zraft (${CPACK_PACKAGE_VERSION}-${CPACK_DEBIAN_PACKAGE_RELEASE}) unstable; urgency=medium

  * CHANGELOG.md in the source tree lists the changes.

 -- ${CPACK_PACKAGE_CONTACT}  ${now}
")
  file(GLOB pages ${root}/share/man/man*/*)
  execute_process(COMMAND gzip -9n ${changelog} ${pages} COMMAND_ERROR_IS_FATAL ANY)
endforeach()
