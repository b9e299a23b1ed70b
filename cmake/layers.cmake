# SPDX-License-Identifier: Apache-2.0
#
# zraft_layer(name DEPENDS ...) defines a library with every .cc of this folder, or with SOURCES. Its name for users is
# zraft::name. EXPORT names its set of installed targets, if that is not `zraft` (cmake/install.cmake).
function(zraft_layer name)
  cmake_parse_arguments(ARG "" "EXPORT" "SOURCES;DEPENDS;PRIVATE" ${ARGN})
  set(sources ${ARG_SOURCES})
  if(NOT sources)
    file(GLOB sources CONFIGURE_DEPENDS *.cc)
  endif()
  if(NOT sources)
    add_library(zraft_${name} INTERFACE)
    set(scope INTERFACE)
    target_link_libraries(zraft_${name} INTERFACE ${ARG_DEPENDS})
  else()
    add_library(zraft_${name} STATIC ${sources})
    set(scope PUBLIC)
    target_link_libraries(zraft_${name} PUBLIC ${ARG_DEPENDS} PRIVATE ${ARG_PRIVATE})
    set_target_properties(zraft_${name} PROPERTIES POSITION_INDEPENDENT_CODE ON)
    # In such code, GCC otherwise inlines no function that another shared library could replace.
    target_compile_options(zraft_${name} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
    # GCC's default of 40 % is too little to inline the moves of strings and the decoders.
    target_compile_options(zraft_${name} PRIVATE $<$<CXX_COMPILER_ID:GNU>:--param=inline-unit-growth=150>
      -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
  endif()
  target_include_directories(zraft_${name} ${scope}
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_compile_features(zraft_${name} ${scope} cxx_std_23)
  add_library(zraft::${name} ALIAS zraft_${name})
  set_target_properties(zraft_${name} PROPERTIES EXPORT_NAME ${name})
  if(NOT ARG_EXPORT)
    set(ARG_EXPORT zraft)
  endif()
  if(ZRAFT_INSTALL AND NOT ARG_EXPORT STREQUAL "none")
    install(TARGETS zraft_${name} EXPORT ${ARG_EXPORT})
    # For pkg-config. A library comes after all libraries that it needs.
    set_property(GLOBAL APPEND PROPERTY zraft_installed ${name})
  endif()
endfunction()

# zraft_compile_quickly(target...) is for code that no request runs. Less optimisation halves its time to compile.
function(zraft_compile_quickly)
  if(ZRAFT_QUICK)
    return()
  endif()
  foreach(target ${ARGN})
    target_compile_options(${target} PRIVATE $<$<CONFIG:RelWithDebInfo,Release>:-O1>
      $<$<CXX_COMPILER_ID:GNU>:--param=inline-unit-growth=40>)
  endforeach()
endfunction()

# zraft_use_tcmalloc(target) links the allocator of gperftools. It is faster than that of glibc, but needs
# 36 MB of memory from the start, so it is not for short commands. Sanitizers need their own allocator.
function(zraft_use_tcmalloc target)
  if(zraft_has_server AND NOT ZRAFT_SANITIZE)
    target_compile_definitions(${target} PRIVATE ZRAFT_TCMALLOC)
    zraft_find_library(tcmalloc tcmalloc_minimal gperftools/malloc_extension.h)
    target_link_libraries(${target} PUBLIC ${tcmalloc})
  endif()
endfunction()
