# The lab: the program `quorate-lab`. cmake/modules.cmake explains quorate_module().

add_compile_definitions(QUORATE_VERSION="${PROJECT_VERSION}")

# ---- These tools need only the Raft core. `make demo` builds them without the server's libraries.

quorate_module(sim FOLDERS sim DEPS base)
quorate_module(explorer FOLDERS explorer LONG Shrink.* DEPS diagnosis raft wire base sim LINK Threads::Threads)
quorate_module(explorer_transcripts FOLDERS explorer/transcripts DEPS explorer)
quorate_module(playground FOLDERS playground DEPS explorer raft base)
quorate_module(course FOLDERS course THREADS DEPS raft wire base LINK Threads::Threads)

quorate_module(lab_cli FOLDERS cli DEPS command_line course explorer raft wire base LINK ZLIB::ZLIB)
quorate_binary(quorate-lab cli/main.cc lab_cli)
quorate_binary(playground_native playground/main.cc playground)

# The core in WebAssembly, which the playground loads. It needs another compiler, so a plain build omits it.
add_custom_target(playground COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/playground/wasm/build.py" "${PROJECT_BINARY_DIR}" VERBATIM)

if(QUORATE_INSTALL)
  install(TARGETS quorate-lab COMPONENT lab)
endif()
if(NOT QUORATE_SERVER)
  return()
endif()

# ---- These tools run whole nodes and servers. `quorate-lab` starts the program quorate-lab-server for them.

quorate_module(sim_runtime
  FOLDERS sim/runtime
  LONG Cluster.Under*:Cluster.Corrupt*:Cluster.After*:Cluster.Nodes*:Cluster.Failing*:Cluster.ADisk*
  DEPS sim_env explorer runtime library transport wal raft wire env base)
quorate_module(sim_server
  FOLDERS sim/server
  LONG StoreCluster.Under*:Recovery.Under*
  DEPS sim_env sim_runtime explorer member server server_grpc server_proto runtime wal raft store base)

quorate_module(bench FOLDERS bench DEPS library runtime env_posix raft wal transport wire env base)
quorate_module(bench_fleet FOLDERS bench/fleet DEPS bench grpc_client server_http server_proto env_tls env_posix env base)
quorate_module(trial
  FOLDERS trial
  THREADS
  DEPS sim_server grpc_client server server_http server_proto env_posix env base)

quorate_module(lab_server_cli
  FOLDERS server_cli
  DEPS lab_cli trial bench_fleet bench sim_server sim_runtime server server_http runtime wal env_posix env raft wire base)
quorate_embed(lab_server_cli playground_page playground.html)
quorate_binary(quorate-lab-server server_cli/main.cc lab_server_cli)
add_dependencies(quorate-lab-server quorate-lab)
file(RELATIVE_PATH data_folder "${CMAKE_INSTALL_FULL_BINDIR}" "${CMAKE_INSTALL_FULL_DATADIR}/quorate")
target_compile_definitions(quorate_lab_server_cli PRIVATE QUORATE_DATA_FOLDER="${data_folder}")

# `bench fleet` loads this library into servers, which do not have the sanitizers of this build.
add_library(quorate-read-delay MODULE bench/fleet/preload/read_delay.cc)
target_include_directories(quorate-read-delay PRIVATE "${PROJECT_SOURCE_DIR}")
target_compile_options(quorate-read-delay PRIVATE -fno-sanitize=all)
target_link_options(quorate-read-delay PRIVATE -fno-sanitize=all)
set_target_properties(quorate-read-delay PROPERTIES LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
add_dependencies(quorate-lab-server quorate-read-delay)

quorate_benchmarks()

if(QUORATE_INSTALL)
  install(TARGETS quorate-lab-server COMPONENT lab)
  install(FILES "${PROJECT_BINARY_DIR}/playground.wasm" DESTINATION "${CMAKE_INSTALL_DATADIR}/quorate" COMPONENT lab OPTIONAL)
endif()
