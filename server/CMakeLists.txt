# The server: the program `quorate`. cmake/modules.cmake explains quorate_module().

include(../cmake/server.cmake)
add_compile_definitions(QUORATE_VERSION="${PROJECT_VERSION}")

quorate_module(flags FOLDERS flags DEPS base LINK fmt::fmt)
quorate_module(store FOLDERS store DEPS wire env base LINK quorate_xxhash absl::btree absl::flat_hash_map fmt::fmt)
quorate_module(store_rocks
  FOLDERS store/rocks
  LONG RocksCrash.*
  DEPS store env_posix env base
  LINK ${QUORATE_ROCKSDB})

quorate_proto_library()
quorate_module(server_grpc FOLDERS grpc DEPS server_proto env base LINK protobuf::libprotobuf fmt::fmt)
quorate_module(server_http
  FOLDERS http
  DEPS server_grpc server_proto env base
  LINK quorate_nghttp2 nlohmann_json::nlohmann_json absl::strings)

quorate_module(server_logging
  FOLDERS logging
  DEPS env_posix env base
  LINK fmt::fmt absl::strings absl::time nlohmann_json::nlohmann_json ZLIB::ZLIB)
quorate_module(server
  FOLDERS api auth stats cluster calls watch lease lock etcd_snapshot maintenance monitoring services
  BATCH 14
  DEPS server_logging server_grpc server_proto runtime store wire raft env_tls env_posix env base
  LINK absl::strings nlohmann_json::nlohmann_json OpenSSL::Crypto quorate_crypt)
quorate_module(member
  FOLDERS config member
  DEPS flags server server_logging server_http server_grpc store_rocks store runtime wal wire env_tls env_posix env base
  LINK yaml-cpp::yaml-cpp)
quorate_embed(member console_page console.html)

# The operator's tools. A running member uses none of them.
quorate_module(migrate
  FOLDERS tools/restore tools/migrate
  DEPS member server server_logging server_proto store_rocks store runtime wal wire env_posix env base
  LINK absl::strings nlohmann_json::nlohmann_json)
quorate_module(grpc_client FOLDERS tools/grpc_client DEPS server_http server_grpc server_proto env base)
quorate_module(ctl FOLDERS tools/ctl DEPS flags grpc_client server_proto env_tls env_posix env base)
quorate_module(backup
  FOLDERS tools/backup
  DEPS ctl grpc_client server server_logging server_http server_proto store wire env base
  LINK quorate_zstd absl::time nlohmann_json::nlohmann_json)

quorate_module(cli
  FOLDERS cli
  DEPS command_line backup migrate member ctl server server_logging server_http server_grpc store_rocks flags
       library runtime wal env_tls env_posix env raft wire base
  LINK CLI11::CLI11)
quorate_binary(quorate cli/main.cc cli)
if(QUORATE_SANITIZE MATCHES "thread")
  target_link_options(quorate PRIVATE "LINKER:--version-script=${PROJECT_SOURCE_DIR}/cmake/tsan.map")
endif()
if(QUORATE_INSTALL)
  install(TARGETS quorate COMPONENT server)
endif()
