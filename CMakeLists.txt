cmake_minimum_required(VERSION 3.25)

# Reads the version from the public header. `quorate version` prints it.
file(STRINGS include/quorate/version.h version REGEX "kHeaderVersion\\{")
string(REGEX REPLACE ".*major = ([0-9]+).*minor = ([0-9]+).*patch = ([0-9]+).*" "\\1.\\2.\\3" version "${version}")
project(quorate VERSION ${version} LANGUAGES CXX)

# A project that includes Quorate with add_subdirectory builds only the library, unless it enables more.
option(QUORATE_TESTS "Build the tests, if GoogleTest and RapidCheck are installed" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_BENCH "Build the benchmarks, if Google Benchmark is installed" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_TOOLS "Build `quorate` and `quorate-lab`" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_EXAMPLES "Build examples/" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_INSTALL "Install the library" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_FUZZ "Build the fuzz targets (target `fuzz`, needs clang)" OFF)

# These are paths, because the including project can have CMake modules with the same names.
include(cmake/flags.cmake)
include(cmake/dependencies.cmake)
include(cmake/modules.cmake)
include(cmake/library.cmake)

if(PROJECT_IS_TOP_LEVEL)
  enable_testing()
endif()

# The folders of src/ and testing/. DEPS names the folders whose headers a folder may include (`./dev lint`
# checks this). LINK names external libraries.
quorate_module(base)
quorate_module(raft DEPS base)
# These files are compiled separately, because GCC inlines fewer hot functions of the core in a very large file.
set_source_files_properties(src/raft/message.cc src/raft/configuration.cc src/raft/entry.cc src/raft/log.cc
  src/raft/term_runs.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
quorate_module(wire DEPS raft base LINK quorate_xxhash)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  set_source_files_properties(src/wire/checksum_avx2.cc PROPERTIES
    COMPILE_OPTIONS -mavx2 SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
endif()
quorate_module(env DEPS base LINK Threads::Threads)
quorate_module(env/posix THREADS DEPS env base LINK Threads::Threads)
quorate_module(env/tls DEPS env base LINK ssl crypto)
quorate_module(wal DEPS wire raft env base)
quorate_module(transport DEPS wire raft env base)
quorate_module(runtime DEPS raft wal transport wire env base)
quorate_module(library THREADS DEPS wire transport env/tls env/posix env base runtime raft)

if(NOT QUORATE_FUZZ)  # the fuzz targets have a precompiled header, which needs the same flags for all code
  quorate_library()
endif()
if(QUORATE_INSTALL)
  quorate_install()
endif()
if(QUORATE_EXAMPLES)
  enable_language(C)
  quorate_examples()
endif()
if(NOT QUORATE_TOOLS)
  return()
endif()
include(cmake/server.cmake)

quorate_module(kv DEPS wire base LINK quorate_xxhash absl::btree absl::flat_hash_map)
quorate_module(kv/rocks LONG RocksCrash.* DEPS kv env/posix env base LINK RocksDB::rocksdb-shared)
quorate_proto_library()
quorate_module(server/grpc DEPS base LINK protobuf::libprotobuf)
quorate_module(server/http
  DEPS server/grpc server/proto env base
  LINK quorate_nghttp2 nlohmann_json::nlohmann_json absl::strings protobuf::libprotobuf Threads::Threads)
quorate_module(client DEPS server/http server/grpc server/proto env base LINK quorate_nghttp2 Threads::Threads)
quorate_module(server
  PARTS cluster kv watch lease lock auth metrics console
  DEPS server/grpc server/proto runtime kv wire raft env base
  LINK absl::strings fmt::fmt-header-only nlohmann_json::nlohmann_json protobuf::libprotobuf crypto crypt Threads::Threads)
quorate_module(testing/sim DEPS base)
quorate_module(testing/explorer LONG Shrink.* DEPS raft wire base testing/sim LINK Threads::Threads)
quorate_module(testing/playground DEPS testing/explorer raft base)
quorate_module(testing/sim/env DEPS env/tls env base)
# Fibers jump to other stacks, which the hardened longjmp() and shadow stacks forbid.
set_source_files_properties(testing/sim/env/fiber.cc PROPERTIES
  COMPILE_OPTIONS "-U_FORTIFY_SOURCE;-fcf-protection=none" SKIP_UNITY_BUILD_INCLUSION ON)
quorate_module(testing/sim/runtime
  LONG Cluster.Under*:Cluster.Corrupt*:Cluster.After*:Cluster.Nodes*:Cluster.Failing*:Cluster.ADisk*
  DEPS testing/sim/env testing/explorer runtime library transport wal raft wire env base
  LINK Threads::Threads)
quorate_module(testing/sim/store
  LONG StoreCluster.Under*
  DEPS testing/sim/env testing/sim/runtime testing/explorer server server/grpc server/proto runtime raft kv base
  LINK protobuf::libprotobuf Threads::Threads)
quorate_module(testing/course THREADS DEPS raft wire base LINK Threads::Threads)
quorate_module(testing/bench DEPS library runtime env/posix raft wal transport wire env base LINK Threads::Threads)
quorate_module(testing/bench/etcd
  DEPS testing/bench client server/http server/proto env/tls env/posix env base
  LINK quorate_nghttp2 protobuf::libprotobuf)
quorate_module(testing/live
  THREADS
  DEPS testing/bench testing/course runtime env/posix raft wal transport wire env base
  LINK Threads::Threads)
quorate_module(testing/live/store
  THREADS
  DEPS testing/sim/store client server server/http server/proto env/posix env base
  LINK protobuf::libprotobuf Threads::Threads)
quorate_module(cli/ctl DEPS client server/proto env/tls env/posix env base LINK absl::strings protobuf::libprotobuf crypto Threads::Threads)
# `cli` is listed before `cli/serve`, because it takes longer to compile, and Ninja compiles in this order.
quorate_module(cli DEPS cli/serve cli/ctl server library runtime wal env/tls env/posix env raft wire base LINK CLI11::CLI11 Threads::Threads)
quorate_module(cli/serve
  DEPS server server/http server/grpc kv/rocks kv runtime wal env/tls env/posix env base
  LINK fmt::fmt-header-only yaml-cpp crypto Threads::Threads)
quorate_embed(cli/serve console_page console.html)
quorate_module(testing/server/connections
  THREADS
  DEPS cli/ctl client server/http server/proto env/posix)

quorate_module(testing/explorer/transcripts DEPS testing/explorer)
quorate_module(testing/sim/wal DEPS wal testing/sim/env env/posix)
quorate_module(testing/sim/nodes THREADS DEPS testing/sim/runtime env/posix)
quorate_module(testing/cli
  DEPS cli testing/live/store testing/live testing/bench/etcd testing/bench testing/sim/store testing/sim/runtime
       testing/course testing/explorer server server/http runtime wal env/posix env raft wire base
  LINK CLI11::CLI11 protobuf::libprotobuf Threads::Threads)
quorate_embed(testing/cli timeline_page timeline.html)
quorate_embed(testing/cli playground_page playground.html)
quorate_embed(testing/cli playground_wasm playground.wasm)

quorate_binary(quorate cli)
quorate_binary(quorate-lab testing/cli)
quorate_binary(playground_native testing/playground)
if(QUORATE_HAVE_TESTS)
  enable_language(C)
  quorate_c_programs()
  quorate_repair_model()
endif()
quorate_benchmarks()
quorate_groups_of_tests()
if(QUORATE_FUZZ)
  include(cmake/fuzz.cmake)
  quorate_fuzz_targets()
endif()
