# Compiler and linker flags. They apply only to Quorate's own targets, and not to a project that includes Quorate.

# scripts/in-debian13 sets QUORATE_ANY_COMPILER, because the static binaries are built with Debian 13's own toolchain.
set(oldest_GNU 16)
set(oldest_Clang 22)
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_CXX_COMPILER_ID}}" AND NOT "$ENV{QUORATE_ANY_COMPILER}")
  message(FATAL_ERROR "Quorate needs GCC ${oldest_GNU} or Clang ${oldest_Clang}, but ${CMAKE_CXX_COMPILER} is version "
                      "${CMAKE_CXX_COMPILER_VERSION}. Set CXX to a newer compiler and delete ${CMAKE_BINARY_DIR}/CMakeCache.txt.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # Quorate has no C++ modules, and the scan would slow every build
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_COLOR_DIAGNOSTICS ON)

# Clang uses the standard library of the system's GCC, which can be much older.
include(CheckCXXSymbolExists)
check_cxx_symbol_exists(__cpp_lib_ranges_contains version QUORATE_HAVE_CXX23_LIBRARY)
if(NOT QUORATE_HAVE_CXX23_LIBRARY)
  unset(QUORATE_HAVE_CXX23_LIBRARY CACHE)
  message(FATAL_ERROR "The standard library of ${CMAKE_CXX_COMPILER} lacks C++23. To select that of GCC 16, add "
                      "--gcc-install-dir=DIRECTORY to CMAKE_CXX_FLAGS.")
endif()

# The user or a preset (CMakePresets.json) chooses the optimization, and whether warnings are errors. Without a choice,
# the build is optimized. NDEBUG does not disable Quorate's assertions.
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES AND NOT CMAKE_CXX_FLAGS MATCHES "(^| )-O")
  set(CMAKE_BUILD_TYPE Release CACHE STRING "The type of the build, such as Release or Debug" FORCE)
endif()
# The presets save time with these two settings. The release preset lowers the optimization of tests and of tools. The
# presets with sanitizers raise that of the modules in which the tests spend most of their time.
set(QUORATE_O1_MODULES "" CACHE STRING "Modules that are compiled with -O1, such as cli;ctl")
set(QUORATE_TEST_FLAGS "" CACHE STRING "Additional compiler flags for the sources of unit tests, such as -O0")

add_compile_options(-Wall -Wextra -Wconversion)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC collects its garbage less often. This saves 10 % of the compile time, and needs 200 MB more memory.
  add_compile_options(--param=ggc-min-expand=300 --param=ggc-min-heapsize=262144)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # GCC's standard library calls its own deprecated functions. Clang's -Wconversion includes -Wsign-conversion.
  add_compile_options(-Wno-deprecated-declarations -Wno-sign-conversion -Wthread-safety)
endif()

if(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
  add_compile_options(-fsigned-char)  # as on x86-64, where the simulations and the fuzz targets run
endif()

# __FILE__ and stack traces contain paths relative to the checkout, such as src/raft/vote.cc.
add_compile_options("-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=")

# The presets with sanitizers use clang, which compiles instrumented code in half the time.
set(QUORATE_SANITIZE "" CACHE STRING "The sanitizers for -fsanitize=, such as address,undefined")
if(QUORATE_SANITIZE)
  add_compile_options("-fsanitize=${QUORATE_SANITIZE}" -fno-sanitize-recover=all
                      -fno-omit-frame-pointer -g1)
  if(QUORATE_SANITIZE MATCHES "undefined")
    # AddressSanitizer finds the same errors, and this check needs a sixth of the compile time.
    add_compile_options(-fno-sanitize=object-size)
    if(NOT QUORATE_FUZZ)
      # These checks need another sixth. A null pointer crashes the test anyway. Only code that decodes received
      # bytes can have misaligned pointers, and the fuzz targets test this code with both checks.
      add_compile_options(-fno-sanitize=null,alignment)
    endif()
  endif()
  if(QUORATE_FUZZ)
    add_compile_options(-Wno-pass-failed)  # libstdc++ asks to unroll loops that the instrumentation has changed
  endif()
  add_link_options("-fsanitize=${QUORATE_SANITIZE}")
  find_program(QUORATE_LLD ld.lld)
  if(QUORATE_LLD)
    add_link_options(-fuse-ld=lld)  # links each program in a third of the time
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # With sanitizers, GCC reports false positives. The other builds have this warning.
    add_compile_options(-Wno-maybe-uninitialized)
  endif()
endif()

# Hardening makes a memory error end the process instead of giving control to an attacker. Sanitizers have their own
# checks, and an including project chooses its own flags.
option(QUORATE_HARDEN "Check stacks, buffers and indexes at run time" ${PROJECT_IS_TOP_LEVEL})
if(QUORATE_HARDEN AND NOT QUORATE_SANITIZE)
  set(hardening "-fstack-protector-strong -fstack-clash-protection -D_GLIBCXX_ASSERTIONS")
  if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
    string(APPEND hardening " -fcf-protection")
  elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
    string(APPEND hardening " -mbranch-protection=standard")
  endif()
  string(PREPEND CMAKE_CXX_FLAGS "${hardening} ")  # the user's flags come later, so they take precedence
  if(NOT CMAKE_CXX_FLAGS MATCHES "_FORTIFY_SOURCE")
    # This check needs optimization.
    add_compile_options("$<$<CONFIG:Release,RelWithDebInfo,MinSizeRel>:-U_FORTIFY_SOURCE;-D_FORTIFY_SOURCE=2>")
  endif()
  add_link_options(LINKER:-z,relro,-z,now)
endif()

option(QUORATE_COVERAGE "Count executed lines with gcov" OFF)
if(QUORATE_COVERAGE)
  add_compile_options(--coverage -fprofile-update=atomic)
  add_link_options(--coverage)
endif()

# A unity build includes all sources of a module in one file. This is faster, because most of the compile time is
# spent on the headers of the standard library. Without it, a change compiles only one source again.
option(QUORATE_UNITY "Compile the sources of a module together" ${PROJECT_IS_TOP_LEVEL})
set(QUORATE_APART "" CACHE STRING "Sources that a unity build compiles separately, such as src/raft/vote.cc")

find_program(QUORATE_CCACHE ccache)
if(QUORATE_CCACHE AND NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER)
  # ccache caches files with a precompiled header only with this CCACHE_SLOPPINESS. With CCACHE_BASEDIR, several
  # checkouts can share their cached files.
  set(CMAKE_CXX_COMPILER_LAUNCHER
    "${CMAKE_COMMAND}" -E env CCACHE_SLOPPINESS=pch_defines,time_macros
    "CCACHE_BASEDIR=${PROJECT_SOURCE_DIR}" "${QUORATE_CCACHE}")
endif()
