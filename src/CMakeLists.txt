# The library. cmake/modules.cmake explains quorate_module().

quorate_module(base FOLDERS base)
quorate_module(raft FOLDERS raft DEPS base)
# These files are compiled separately, because GCC inlines fewer hot functions of the core in a very large file.
set_source_files_properties(raft/message.cc raft/configuration.cc raft/entry.cc raft/log.cc raft/term_runs.cc
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
quorate_module(wire FOLDERS wire DEPS raft base LINK quorate_xxhash)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  set_source_files_properties(wire/checksum_avx2.cc PROPERTIES
    COMPILE_OPTIONS -mavx2 SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
endif()
quorate_module(env FOLDERS env DEPS base LINK Threads::Threads)
quorate_module(env_posix FOLDERS env/posix THREADS DEPS env base LINK Threads::Threads)
quorate_module(env_tls FOLDERS env/tls DEPS env base LINK OpenSSL::SSL OpenSSL::Crypto)
quorate_module(wal FOLDERS wal DEPS wire raft env base)
quorate_module(transport FOLDERS transport DEPS wire raft env base)
quorate_module(runtime
  FOLDERS runtime/common runtime/peers runtime/repair runtime/workers runtime/replica runtime/driver runtime
  DEPS raft wal transport wire env base)
# GCC would need 1.7 GB for this module. It collects its garbage earlier, because a split would separate hot functions.
target_compile_options(quorate_runtime PRIVATE $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-expand=25>)
quorate_module(library
  FOLDERS machine node client
  THREADS
  DEPS wire transport env_tls env_posix env base runtime raft)
# The server does not need this part of the library.
quorate_module(library_extras
  FOLDERS c
  THREADS
  DEPS library wire transport env_tls env_posix env base runtime raft)

if(NOT QUORATE_FUZZ)  # the fuzz targets have a precompiled header, which needs the same flags for all code
  quorate_library()
endif()

# The following modules are only for tests, and are not part of libquorate.
quorate_module(sim_env FOLDERS env/sim DEPS env_tls env base)
# Fibers jump to other stacks, which the hardened longjmp() and shadow stacks forbid.
set_source_files_properties(env/sim/fiber.cc PROPERTIES
  COMPILE_OPTIONS "-U_FORTIFY_SOURCE;-fcf-protection=none" SKIP_UNITY_BUILD_INCLUSION ON)
quorate_module(diagnosis FOLDERS diagnosis DEPS base)
quorate_embed(diagnosis timeline_page timeline.html)
quorate_module(conformance
  FOLDERS conformance
  THREADS
  DEPS library_extras library env_posix env base
  LINK ${CMAKE_DL_LIBS})
quorate_module(testing
  FOLDERS testing
  DEPS diagnosis sim_env library runtime raft wire env base
  LINK ${CMAKE_DL_LIBS})
# These files replace functions of the C library. A program that uses only these must not link the whole module.
set_source_files_properties(conformance/file_calls.cc testing/false_clock.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(NOT QUORATE_FUZZ)
  quorate_testing_library(sim_env diagnosis conformance testing)
endif()

# The programs `quorate` and `quorate-lab` share this module.
if(QUORATE_TOOLS)
  quorate_module(command_line FOLDERS command_line DEPS base LINK CLI11::CLI11 fmt::fmt)
target_compile_definitions(quorate_command_line PRIVATE QUORATE_VERSION="${PROJECT_VERSION}")
endif()

if(QUORATE_INSTALL)
  quorate_install()
endif()
