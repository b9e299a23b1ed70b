# SPDX-License-Identifier: Apache-2.0
#
# The package for Python. pyproject.toml builds it for pip. In a build of this tree, python/ of the build directory has
# it, for PYTHONPATH. With nanobind's shared backend, one module serves all versions of Python.
if(NOT SKBUILD)
  set(Python_EXECUTABLE ${ZRAFT_PYTHON})
endif()
find_package(Python 3.15 REQUIRED COMPONENTS Interpreter Development.Module)
execute_process(COMMAND ${Python_EXECUTABLE} -m nanobind --cmake_dir
  OUTPUT_VARIABLE nanobind_ROOT OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
find_package(nanobind 3 CONFIG REQUIRED)

nanobind_add_module(zraft_python BACKEND_MODULE nanobind_backend NB_SUPPRESS_WARNINGS NOMINSIZE native.cc)
target_link_libraries(zraft_python PRIVATE zraft::c_node)
set_target_properties(zraft_python PROPERTIES OUTPUT_NAME _native SUFFIX .abi3.so
  LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/zraft INSTALL_RPATH $ORIGIN)

if(SKBUILD)
  install(TARGETS zraft_python DESTINATION zraft COMPONENT python)
  # A wheel has no symbolic links.
  install(FILES $<TARGET_FILE:zraft_c_node> DESTINATION zraft RENAME libzraft_c_node.so.0 COMPONENT python)
  if(zraft_has_command_line)
    add_dependencies(zraft_python zraft-cli)
    if(ZRAFT_CAN_COPY_CXX)
      target_link_options(zraft-cli PRIVATE -static-libstdc++)
    endif()
    target_link_options(zraft-cli PRIVATE -s -Wl,--as-needed)
    install(TARGETS zraft-cli RUNTIME DESTINATION zraft COMPONENT python)
  endif()
  foreach(package libcli11-dev libssl-dev liburing-dev libzstd-dev nlohmann-json3-dev)
    install(FILES /usr/share/doc/${package}/copyright DESTINATION ${SKBUILD_METADATA_DIR}/licenses RENAME ${package}
      COMPONENT python OPTIONAL)
  endforeach()
  file(GLOB nanobind_license ${nanobind_ROOT}/../../nanobind-*.dist-info/licenses/LICENSE)
  install(FILES ${nanobind_license} DESTINATION ${SKBUILD_METADATA_DIR}/licenses RENAME nanobind
    COMPONENT python OPTIONAL)
else()
  file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} zraft/*.py)
  file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/zraft)
  foreach(source ${sources})
    file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/${source} ${CMAKE_CURRENT_BINARY_DIR}/${source} SYMBOLIC)
  endforeach()
  file(CREATE_LINK ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/zraft ${CMAKE_CURRENT_BINARY_DIR}/zraft/zraft SYMBOLIC)
endif()
