# External libraries. All of them are Debian packages, which scripts/setup installs.

find_package(Threads REQUIRED)
if(QUORATE_TOOLS)
  find_package(CLI11 REQUIRED)
  find_package(absl REQUIRED)
  find_package(fmt REQUIRED)
  find_package(nlohmann_json REQUIRED)
  find_package(RocksDB REQUIRED)
  find_package(Protobuf REQUIRED)
  find_package(spdlog 1.10 REQUIRED)
  find_package(yaml-cpp REQUIRED)
  find_package(ZLIB REQUIRED)

  find_library(QUORATE_NGHTTP2_LIBRARY nghttp2 REQUIRED)
  find_path(QUORATE_NGHTTP2_INCLUDE nghttp2/nghttp2.h REQUIRED)
  add_library(quorate_nghttp2 UNKNOWN IMPORTED)
  set_target_properties(quorate_nghttp2 PROPERTIES
    IMPORTED_LOCATION "${QUORATE_NGHTTP2_LIBRARY}"
    INTERFACE_INCLUDE_DIRECTORIES "${QUORATE_NGHTTP2_INCLUDE}")

  find_library(QUORATE_JEMALLOC_LIBRARY jemalloc)  # optional
endif()

find_library(QUORATE_XXHASH_LIBRARY xxhash REQUIRED)
find_path(QUORATE_XXHASH_INCLUDE xxhash.h REQUIRED)
add_library(quorate_xxhash UNKNOWN IMPORTED)
set_target_properties(quorate_xxhash PROPERTIES
  IMPORTED_LOCATION "${QUORATE_XXHASH_LIBRARY}"
  INTERFACE_INCLUDE_DIRECTORIES "${QUORATE_XXHASH_INCLUDE}")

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
    message(STATUS "The benchmarks are not built: Google Benchmark is not installed (run scripts/setup test)")
  endif()
endif()
