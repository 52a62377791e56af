# The fuzz targets (preset `fuzz`). Each tests/fuzz/<name>.cc is an executable with the main function of libFuzzer.

# quorate_fuzz(<name> [SEALED] [SOURCES <file>...] [MESSAGES <name>...] [LINK <target>...])
# SEALED: the target defines seal(), which corrects the checksums after a mutation. SOURCES are files of a module, if
# the target does not need the whole module. MESSAGES are files of server/proto.
function(quorate_fuzz name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "SEALED" "" "SOURCES;MESSAGES;LINK")
  if(arg_SEALED)
    list(APPEND arg_LINK fuzz_sealed)
  endif()
  add_executable(fuzz_${name} tests/fuzz/${name}.cc ${arg_SOURCES})
  target_link_libraries(fuzz_${name} PRIVATE quorate_wire fmt::fmt ${arg_LINK})
  target_include_directories(fuzz_${name} PRIVATE "${PROJECT_SOURCE_DIR}")
  if(arg_MESSAGES)
    list(TRANSFORM arg_MESSAGES REPLACE "(.+)" "${CMAKE_BINARY_DIR}/generated/server/proto/\\1.pb.cc")
    set_source_files_properties(${arg_MESSAGES} PROPERTIES GENERATED ON COMPILE_OPTIONS -w)
    target_sources(fuzz_${name} PRIVATE ${arg_MESSAGES})
    target_link_libraries(fuzz_${name} PRIVATE protobuf::libprotobuf)
    target_include_directories(fuzz_${name} SYSTEM PRIVATE "${CMAKE_BINARY_DIR}/generated")
    add_dependencies(fuzz_${name} generate_messages)
  endif()
  target_precompile_headers(fuzz_${name} REUSE_FROM fuzz_headers)
  target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  set_target_properties(fuzz_${name} PROPERTIES
    OUTPUT_NAME "${name}" RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")
  add_dependencies(fuzz fuzz_${name})

  # CI and the nightly tests set different times in QUORATE_FUZZ_SECONDS. A target also fails if an input takes two
  # minutes or allocates 512 MB. With a small quarantine, AddressSanitizer reuses freed memory, which is much faster.
  # The inputs in `found` are part of the corpus, so a target keeps failing until its bug is fixed.
  file(MAKE_DIRECTORY "${CMAKE_BINARY_DIR}/corpus/${name}" "${CMAKE_BINARY_DIR}/found")
  add_test(NAME ${name} WORKING_DIRECTORY "${CMAKE_BINARY_DIR}" COMMAND sh -c
    "exec bin/${name} -max_total_time=\${QUORATE_FUZZ_SECONDS:-5} -max_len=4096 -timeout=120 -malloc_limit_mb=512 \
     -artifact_prefix=found/${name}- corpus/${name} found '${PROJECT_SOURCE_DIR}/tests/fuzz/corpus/${name}'")
  set_tests_properties(${name} PROPERTIES
    TIMEOUT 3600 ENVIRONMENT "ASAN_OPTIONS=quarantine_size_mb=4;UBSAN_OPTIONS=print_stacktrace=1")
endfunction()

function(quorate_fuzz_targets)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "The fuzz targets need clang. Run scripts/setup fuzz, and use the preset `fuzz`.")
  endif()
  add_custom_target(fuzz)
  # All targets share a precompiled header of the standard library, which saves half of the compile time.
  file(GENERATE OUTPUT "${CMAKE_BINARY_DIR}/fuzz_headers.cc" CONTENT "")
  add_library(fuzz_headers OBJECT "${CMAKE_BINARY_DIR}/fuzz_headers.cc")
  target_include_directories(fuzz_headers PRIVATE . src include)
  target_precompile_headers(fuzz_headers PRIVATE
    <algorithm> <array> <charconv> <chrono> <functional> <map> <memory> <optional> <set> <span> <string>
    <variant> <vector>)
  foreach(module IN ITEMS base raft wire env wal)
    target_precompile_headers(quorate_${module} REUSE_FROM fuzz_headers)
  endforeach()

  add_library(fuzz_sealed OBJECT tests/fuzz/sealed.cc)
  target_link_libraries(fuzz_sealed PRIVATE quorate_wire)
  add_library(fuzz_disk STATIC
    src/env/sim/file_content.cc src/env/sim/disk.cc src/env/sim/disk_files.cc
    src/env/sim/crash_survival.cc src/env/sim/directory_tree.cc)
  target_include_directories(fuzz_disk PUBLIC "${PROJECT_SOURCE_DIR}")
  target_link_libraries(fuzz_disk PUBLIC quorate_env)

  quorate_fuzz(message)
  quorate_fuzz(entry SEALED)
  quorate_fuzz(packet SEALED SOURCES src/c/core_packet.cc)
  quorate_fuzz(state SEALED)
  quorate_fuzz(frame SEALED SOURCES src/transport/frame.cc)
  quorate_fuzz(handshake SOURCES src/transport/handshake.cc)
  quorate_fuzz(bundle SOURCES src/runtime/peers/peer_messages.cc)
  quorate_fuzz(census SOURCES src/runtime/peers/discovery_report.cc)
  quorate_fuzz(members SOURCES src/runtime/common/members.cc)
  quorate_fuzz(position SOURCES src/runtime/workers/applied_state.cc)
  quorate_fuzz(peers SEALED SOURCES src/runtime/peers/known_peer_incarnations.cc LINK fuzz_disk)
  quorate_fuzz(identity SEALED LINK quorate_wal fuzz_disk)
  quorate_fuzz(manifest SEALED LINK quorate_wal)
  quorate_fuzz(wal_header SEALED LINK quorate_wal)
  quorate_fuzz(wal_control SEALED LINK quorate_wal)
  quorate_fuzz(wal_recovery SOURCES tests/fuzz/damaged_log.cc LINK quorate_wal fuzz_disk)

  quorate_fuzz(tls LINK quorate_env_tls)
  quorate_fuzz(jwt SOURCES server/auth/json_web_tokens.cc LINK nlohmann_json::nlohmann_json absl::strings OpenSSL::Crypto)
  quorate_fuzz(typed)
  quorate_fuzz(kv_command SOURCES server/store/command_codec.cc)
  quorate_fuzz(grpc_frame SOURCES server/http/grpc_frame.cc)
  quorate_fuzz(http1 SOURCES server/http/http1_parser.cc)
  quorate_fuzz(json SOURCES server/http/json_codec.cc MESSAGES header mvcc kv
    LINK nlohmann_json::nlohmann_json absl::strings)
  file(GLOB snapshot_sources CONFIGURE_DEPENDS server/etcd_snapshot/*.cc)
  list(FILTER snapshot_sources EXCLUDE REGEX "_test\\.cc$")
  quorate_fuzz(snapshot SEALED SOURCES ${snapshot_sources} server/auth/sha256.cc server/grpc/protobuf_log.cc
    MESSAGES mvcc auth_model storage LINK quorate_store fuzz_disk absl::strings OpenSSL::Crypto)
  set(changes_sources changes_file.cc moment.cc sample.cc snapshot_file.cc zstd_frames.cc)
  list(TRANSFORM changes_sources PREPEND server/tools/backup/)
  quorate_fuzz(changes SOURCES ${changes_sources} server/grpc/protobuf_log.cc
    MESSAGES mvcc storage recording LINK fuzz_disk quorate_zstd absl::flat_hash_map absl::strings absl::time)
endfunction()
