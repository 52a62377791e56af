# The functions that the CMakeLists.txt of src/, server/, lab/ and tests/ use.

set_property(GLOBAL PROPERTY QUORATE_MODULES "")
set_property(GLOBAL PROPERTY QUORATE_TESTS "")
set_property(GLOBAL PROPERTY QUORATE_THREAD_TESTS "")

# quorate_module(<name> FOLDERS <folder>... [DEPS <module>...] [LINK <target>...] [THREADS] [LONG <filter>] [BATCH <number>])
# Compiles the sources of the folders into the library quorate_<name>, and their *_test.cc into the program
# <name>_test. A new file needs no change in CMakeLists.txt.
# FOLDERS, DEPS: a folder may include the folders that are listed before it, and the modules in DEPS, which must be
# declared earlier. `./dev lint` checks this, so folders cannot include each other in a circle.
# LINK: external libraries.
# THREADS: the tests use threads, and also run with ThreadSanitizer.
# LONG: a GoogleTest filter for tests that take minutes with sanitizers. `make test` and `./dev test asan` omit them.
# BATCH: a unity build compiles at most this many sources as one file, so that no compiler needs more than 1.5 GB.
function(quorate_module name)
  cmake_parse_arguments(PARSE_ARGV 1 arg "THREADS" "LONG;BATCH" "FOLDERS;DEPS;LINK")
  list(TRANSFORM arg_FOLDERS APPEND "/*.cc" OUTPUT_VARIABLE patterns)
  file(GLOB sources CONFIGURE_DEPENDS ${patterns})
  set(tests ${sources})
  list(FILTER tests INCLUDE REGEX "_test\\.cc$")
  list(FILTER sources EXCLUDE REGEX "(_test|/main)\\.cc$")

  set(library "quorate_${name}")
  set(scope PUBLIC)
  if(sources)
    add_library(${library} STATIC ${sources})
    if(NOT arg_BATCH)
      set(arg_BATCH 0)
    endif()
    set_target_properties(${library} PROPERTIES UNITY_BUILD ${QUORATE_UNITY} UNITY_BUILD_BATCH_SIZE ${arg_BATCH})
    foreach(source IN LISTS QUORATE_APART)
      set_source_files_properties("${PROJECT_SOURCE_DIR}/${source}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    endforeach()
    if(name IN_LIST QUORATE_O1_MODULES)
      target_compile_options(${library} PRIVATE -O1)
    endif()
  else()
    set(scope INTERFACE)
    add_library(${library} INTERFACE)
  endif()
  target_include_directories(${library} ${scope}
    "${PROJECT_SOURCE_DIR}/src" "${PROJECT_SOURCE_DIR}/include" "${PROJECT_SOURCE_DIR}")
  list(TRANSFORM arg_DEPS PREPEND quorate_)
  target_link_libraries(${library} ${scope} ${arg_DEPS} ${arg_LINK})
  set_property(GLOBAL APPEND PROPERTY QUORATE_MODULES ${library})

  if(tests AND QUORATE_HAVE_TESTS)
    set(options "")
    if(arg_THREADS)
      list(APPEND options THREADS)
    endif()
    if(arg_LONG)
      list(APPEND options LONG "${arg_LONG}")
    endif()
    quorate_test(${name}_test ${options} SOURCES ${tests} LINK ${library})
  endif()
endfunction()

# quorate_test(<target> SOURCES <file>... LINK <target>... [THREADS] [LONG <filter>])
# Adds a test program. `all_tests` builds all of them; a plain build does not.
# All tests share a precompiled header of the test libraries, which saves a third of their compile time. Modules have
# no precompiled header, so that each source includes what it uses. The release preset compiles tests without
# optimization, which saves another third. The code that they test is optimized.
function(quorate_test target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "THREADS" "LONG" "SOURCES;LINK")
  if(NOT TARGET quorate_test_headers)
    file(GENERATE OUTPUT "${PROJECT_BINARY_DIR}/test_headers.cc" CONTENT "")
    add_library(quorate_test_headers OBJECT EXCLUDE_FROM_ALL "${PROJECT_BINARY_DIR}/test_headers.cc")
    target_link_libraries(quorate_test_headers PRIVATE GTest::gmock rapidcheck Threads::Threads)
    target_precompile_headers(quorate_test_headers PRIVATE
      <gmock/gmock.h> <gtest/gtest.h> <rapidcheck.h>)
    target_compile_options(quorate_test_headers PRIVATE "SHELL:${QUORATE_TEST_FLAGS}")
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
      # Without timestamps, ccache recognizes an unchanged precompiled header.
      target_compile_options(quorate_test_headers PRIVATE "SHELL:-Xclang -fno-pch-timestamp")
    endif()
  endif()
  add_executable(${target} EXCLUDE_FROM_ALL ${arg_SOURCES})
  set_property(GLOBAL APPEND PROPERTY QUORATE_TESTS ${target})
  target_precompile_headers(${target} REUSE_FROM quorate_test_headers)
  target_compile_options(${target} PRIVATE "SHELL:${QUORATE_TEST_FLAGS}")
  target_link_libraries(${target} PRIVATE ${arg_LINK} GTest::gmock GTest::gtest_main
                                          rapidcheck)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ${QUORATE_UNITY} UNITY_BUILD_BATCH_SIZE 0
    RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
  set(labels unit)
  if(arg_THREADS)
    set(labels threads)
    set_property(GLOBAL APPEND PROPERTY QUORATE_THREAD_TESTS ${target})
  endif()
  if(arg_LONG)
    quorate_register_tests(${target} ${target} "-${arg_LONG}" ${labels})
    quorate_register_tests(${target}_long ${target} "${arg_LONG}" long)
  else()
    quorate_register_tests(${target} ${target} "*" ${labels})
  endif()
endfunction()

# Registers each test of an executable in ctest. With sanitizers or coverage, the whole executable is one test, because
# starting a process takes longer than most tests.
function(quorate_register_tests name target filter label)
  if(QUORATE_SANITIZE OR QUORATE_COVERAGE)
    add_test(NAME ${name} COMMAND ${target} "--gtest_filter=${filter}"
      WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
    set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 3600)
  else()
    gtest_discover_tests(${target} TEST_LIST ${name} TEST_FILTER "${filter}"
      DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 60 NO_PRETTY_VALUES
      WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}" PROPERTIES LABELS ${label} TIMEOUT 600)
  endif()
endfunction()

# Adds the program build/<name>, which consists of the source `main` and a module.
function(quorate_binary name main module)
  add_executable(${name} "${main}")
  target_link_libraries(${name} PRIVATE quorate_${module})
  target_link_options(${name} PRIVATE LINKER:--as-needed)  # Abseil consists of dozens of shared libraries
  if(QUORATE_JEMALLOC_LIBRARY AND NOT QUORATE_SANITIZE)
    target_link_libraries(${name} PRIVATE "${QUORATE_JEMALLOC_LIBRARY}")  # docs/internals/adr/0017
  endif()
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
endfunction()

# Adds a file of web/dist to a module. The module's code declares it as
# `namespace quorate::web { std::string_view <name>(); }`.
function(quorate_embed module name file)
  set(path "${PROJECT_SOURCE_DIR}/web/dist/${file}")
  set(source "${PROJECT_BINARY_DIR}/embedded/${name}.cc")
  configure_file("${PROJECT_SOURCE_DIR}/cmake/embedded.cc.in" "${source}" @ONLY)
  set_source_files_properties("${source}" PROPERTIES OBJECT_DEPENDS "${path}" SKIP_UNITY_BUILD_INCLUSION ON)
  target_sources(quorate_${module} PRIVATE "${source}")
endfunction()

# Adds the program repair_model. Only the nightly tests build and run it.
function(quorate_repair_model)
  add_executable(repair_model EXCLUDE_FROM_ALL "${PROJECT_SOURCE_DIR}/tests/repair_model.cc")
  target_include_directories(repair_model PRIVATE "${PROJECT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/src")
  target_compile_options(repair_model PRIVATE -Wno-conversion)  # its states consist of single bytes
  set_target_properties(repair_model PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
endfunction()

function(quorate_benchmarks)
  file(GLOB sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/lab/bench/programs/*.cc")
  if(NOT QUORATE_HAVE_BENCH)
    return()
  endif()
  get_property(modules GLOBAL PROPERTY QUORATE_MODULES)
  list(REMOVE_ITEM modules quorate_conformance quorate_testing)  # they replace functions of the C library
  foreach(source IN LISTS sources)
    cmake_path(GET source STEM stem)
    add_executable(bench_${stem} "${source}")
    target_link_libraries(bench_${stem} PRIVATE ${modules} benchmark::benchmark
                                                benchmark::benchmark_main)
    set_target_properties(bench_${stem} PROPERTIES
      RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
  endforeach()
endfunction()

# Adds a target for each group of tests, if the group has tests.
function(quorate_groups_of_tests)
  get_property(all GLOBAL PROPERTY QUORATE_TESTS)
  get_property(threads GLOBAL PROPERTY QUORATE_THREAD_TESTS)
  if(all)
    add_custom_target(all_tests DEPENDS ${all})
    add_custom_target(thread_tests DEPENDS ${threads})
  endif()
  # `./dev test PRESET REGEX` builds this empty target, and then finds the program of a test in these lists of sources.
  add_custom_target(list_test_sources)
  file(REMOVE_RECURSE "${PROJECT_BINARY_DIR}/test_sources")
  foreach(program IN LISTS all)
    get_target_property(sources ${program} SOURCES)
    list(FILTER sources INCLUDE REGEX "_test\\.cc$")
    list(JOIN sources "\n" lines)
    file(WRITE "${PROJECT_BINARY_DIR}/test_sources/${program}" "${lines}")
  endforeach()
endfunction()

# Adds a test for each C program in tests/packages/c, and for the examples that need no arguments.
function(quorate_c_programs)
  file(GLOB tests CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/tests/packages/c/*.c")
  foreach(source IN LISTS tests)
    cmake_path(GET source STEM stem)
    add_executable(c_${stem} "${source}")
    target_link_libraries(c_${stem} PRIVATE quorate::testing)
    quorate_uses_the_library(c_${stem})
    set(labels unit)
    if(stem MATCHES "^node_")  # these use threads
      target_link_libraries(c_${stem} PRIVATE Threads::Threads)
      set(labels threads)
      set_property(GLOBAL APPEND PROPERTY QUORATE_THREAD_TESTS c_${stem})
    endif()
    set_property(GLOBAL APPEND PROPERTY QUORATE_TESTS c_${stem})
    add_test(NAME c_${stem} COMMAND c_${stem} WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
    set_tests_properties(c_${stem} PROPERTIES LABELS ${labels} TIMEOUT 600)
  endforeach()
  foreach(example IN ITEMS example_core_by_hand example_core_in_memory example_core_with_parts)
    if(TARGET ${example})  # tests/packages/examples runs the other examples
      set_property(GLOBAL APPEND PROPERTY QUORATE_TESTS ${example})
      add_test(NAME ${example} COMMAND ${example})
      set_tests_properties(${example} PROPERTIES LABELS unit TIMEOUT 600)
    endif()
  endforeach()
endfunction()
