# External libraries. On Debian, scripts/setup installs them. CMAKE_PREFIX_PATH names other places to search.

# Defines the target quorate_<name> for a library that has no CMake package on Debian.
function(quorate_find_library name header)
  string(TOUPPER "QUORATE_${name}" prefix)
  find_library(${prefix}_LIBRARY ${name} REQUIRED)
  find_path(${prefix}_INCLUDE ${header} REQUIRED)
  add_library(quorate_${name} UNKNOWN IMPORTED)
  set_target_properties(quorate_${name} PROPERTIES
    IMPORTED_LOCATION "${${prefix}_LIBRARY}"
    INTERFACE_INCLUDE_DIRECTORIES "${${prefix}_INCLUDE}")
endfunction()

find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED)
quorate_find_library(xxhash xxhash.h)

if(QUORATE_TOOLS)
  find_package(CLI11 REQUIRED)
  find_package(fmt REQUIRED)
  find_package(ZLIB REQUIRED)
endif()

if(QUORATE_TOOLS AND QUORATE_SERVER)
  find_package(absl REQUIRED)
  if(absl_VERSION VERSION_LESS 20250512)
    # Older versions include <ciso646>, which contains a #warning in current standard libraries.
    target_compile_options(absl::config INTERFACE -Wno-cpp)
  endif()
  find_package(nlohmann_json REQUIRED)
  quorate_find_library(nghttp2 nghttp2/nghttp2.h)
  quorate_find_library(crypt crypt.h)
  quorate_find_library(zstd zstd.h)
  find_library(QUORATE_JEMALLOC_LIBRARY jemalloc)  # optional

  # Arch has no CMake package for RocksDB, and Fedora's requires headers that the shared library doesn't need.
  find_package(RocksDB QUIET)
  if(NOT RocksDB_FOUND)
    quorate_find_library(rocksdb rocksdb/db.h)
    set(QUORATE_ROCKSDB quorate_rocksdb)
  elseif(TARGET RocksDB::rocksdb-shared)
    set(QUORATE_ROCKSDB RocksDB::rocksdb-shared)
  else()
    set(QUORATE_ROCKSDB RocksDB::rocksdb)
  endif()

  # Only Protobuf's own package knows which parts of Abseil it needs. Debian 12 does not have this package.
  find_package(Protobuf CONFIG QUIET)
  if(NOT Protobuf_FOUND)
    find_package(Protobuf MODULE REQUIRED)
  endif()

  find_package(yaml-cpp REQUIRED)
  if(NOT TARGET yaml-cpp::yaml-cpp)  # before version 0.8
    add_library(yaml-cpp::yaml-cpp ALIAS yaml-cpp)
  endif()
endif()

set(QUORATE_HAVE_TESTS OFF)
if(QUORATE_TESTS)
  find_package(GTest QUIET)
  find_package(rapidcheck QUIET)
  if(TARGET GTest::gmock AND TARGET rapidcheck)
    set(QUORATE_HAVE_TESTS ON)
    include(GoogleTest)
  else()
    message(STATUS "The tests are not built: GoogleTest or RapidCheck is not installed (run scripts/setup test)")
  endif()
endif()

set(QUORATE_HAVE_BENCH OFF)
if(QUORATE_BENCH)
  find_package(benchmark QUIET)
  if(benchmark_FOUND)
    set(QUORATE_HAVE_BENCH ON)
  else()
    message(STATUS "The benchmarks are not built: Google Benchmark is not installed (run scripts/setup checks)")
  endif()
endif()
