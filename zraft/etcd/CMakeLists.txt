# SPDX-License-Identifier: Apache-2.0
#
# The gRPC and JSON API of etcd. protobuf and nghttp2 are included by this folder only. The generated code is a library
# of its own, so that our warnings do not apply to it.
find_package(ZLIB REQUIRED)  # a dependency of protobuf
find_package(OpenSSL 3 REQUIRED)
find_library(NGHTTP2_LIBRARY nghttp2 REQUIRED)
find_library(CRYPT_LIBRARY crypt REQUIRED)  # libxcrypt, for bcrypt

set(protoc protobuf::protoc)
# The package file of protobuf ignores this variable. In other builds, it may be left from a search for another version.
if(CMAKE_CROSSCOMPILING AND Protobuf_PROTOC_EXECUTABLE)
  set(protoc ${Protobuf_PROTOC_EXECUTABLE})
endif()
file(GLOB protos CONFIGURE_DEPENDS messages/*.proto)
set(generated "")
foreach(name auth election files health kv lock rpc)
  set(output ${CMAKE_CURRENT_BINARY_DIR}/generated/zraft/etcd/messages/${name}.pb)
  add_custom_command(OUTPUT ${output}.cc ${output}.h
    COMMAND ${protoc} --proto_path=${PROJECT_SOURCE_DIR} --cpp_out=${CMAKE_CURRENT_BINARY_DIR}/generated
      zraft/etcd/messages/${name}.proto
    DEPENDS ${protos} VERBATIM)
  list(APPEND generated ${output}.cc)
endforeach()
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/generated)
add_library(zraft_etcd_messages STATIC ${generated})
target_include_directories(zraft_etcd_messages SYSTEM PUBLIC ${CMAKE_CURRENT_BINARY_DIR}/generated)
target_link_libraries(zraft_etcd_messages PUBLIC protobuf::libprotobuf)
target_compile_features(zraft_etcd_messages PUBLIC cxx_std_23)
target_compile_options(zraft_etcd_messages PRIVATE -w)
set_target_properties(zraft_etcd_messages PROPERTIES POSITION_INDEPENDENT_CODE ON UNITY_BUILD OFF)

file(GLOB calls CONFIGURE_DEPENDS *.cc auth/*.cc calls/*.cc cluster/*.cc files/*.cc messages/*.cc transport/*.cc)
zraft_layer(etcd SOURCES ${calls} EXPORT none DEPENDS zraft_etcd_group zraft_host zraft_etcd_messages
  zraft_backup zraft_http zraft_machines PRIVATE ${NGHTTP2_LIBRARY} ${CRYPT_LIBRARY} OpenSSL::Crypto ZLIB::ZLIB)
