cmake_minimum_required(VERSION 4.4)

# Reads the version from the public header. `quorate version` prints it.
file(STRINGS include/quorate/version.h version REGEX "kHeaderVersion\\{")
string(REGEX REPLACE ".*major = ([0-9]+).*minor = ([0-9]+).*patch = ([0-9]+).*" "\\1.\\2.\\3" version "${version}")
project(quorate VERSION ${version} LANGUAGES CXX)

if(NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
  message(FATAL_ERROR "Quorate needs Linux, so open this folder in its dev container (.devcontainer).")
endif()

# A project that includes Quorate with add_subdirectory builds only the library, unless it enables more.
option(QUORATE_TESTS "Build the tests, if GoogleTest and RapidCheck are installed" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_BENCH "Build the benchmarks, if Google Benchmark is installed" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_TOOLS "Build `quorate` and `quorate-lab`" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_SERVER "With QUORATE_TOOLS, also build `quorate`, and the tools of the lab that need the server" ON)
option(QUORATE_CLI "Without QUORATE_TOOLS, build a `quorate` that has no server" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_EXAMPLES "Build examples/" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_INSTALL "Install the library and the programs" ${PROJECT_IS_TOP_LEVEL})
option(QUORATE_FUZZ "Build the fuzz targets (target `fuzz`, needs clang)" OFF)

# These are paths, because the including project can have CMake modules with the same names.
include(cmake/flags.cmake)
include(cmake/dependencies.cmake)
include(cmake/modules.cmake)
include(cmake/library.cmake)

if(PROJECT_IS_TOP_LEVEL)
  enable_testing()
endif()

add_subdirectory(src)  # the library
if(QUORATE_EXAMPLES)
  enable_language(C)
  quorate_examples()
endif()
if(QUORATE_TESTS)
  enable_language(C)
  quorate_c_programs()
endif()
if(QUORATE_TOOLS AND QUORATE_SERVER)
  add_subdirectory(server)
  add_subdirectory(lab)
  add_subdirectory(tests)
elseif(QUORATE_TOOLS)
  add_subdirectory(lab)
elseif(QUORATE_CLI)
  quorate_cli_without_server()
endif()
quorate_groups_of_tests()
if(QUORATE_FUZZ)
  include(cmake/fuzz.cmake)
  quorate_fuzz_targets()
endif()
