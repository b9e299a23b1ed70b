# SPDX-License-Identifier: Apache-2.0
#
# The model checker of the core. test/raft links the library, to run the transcripts that it prints.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/main.cc$")
add_library(zraft_model STATIC ${sources})
target_link_libraries(zraft_model PUBLIC zraft_raft)
target_compile_options(zraft_model PRIVATE $<$<CONFIG:RelWithDebInfo>:-O2>)
set_source_files_properties(key.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

add_executable(zraft-model main.cc)
target_link_libraries(zraft-model PRIVATE zraft_model)

# Without optimisation, the searches take many minutes.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_test(NAME model_sample COMMAND zraft-model --part 1/32 pairs)
  add_test(NAME model_quick COMMAND zraft-model quick)
  add_test(NAME model_pairs_1 COMMAND zraft-model --part 1/2 pairs)
  add_test(NAME model_pairs_2 COMMAND zraft-model --part 2/2 pairs)
  set_tests_properties(model_sample model_quick model_pairs_1 model_pairs_2 PROPERTIES LABELS model TIMEOUT 600)
  zraft_extended(model_quick model_pairs_1 model_pairs_2)
endif()
