# Builds and installs libquorate, which consists of the modules of src/.
#
#   quorate_static, quorate_shared   -> libquorate.a, libquorate.so
#   quorate::quorate                 -> one of the two, depending on BUILD_SHARED_LIBS
#   quorate::testing                 -> libquorate_testing.a: the simulator and the conformance suite
#   quorate_conformance_module       -> libquorate_conformance.so, for languages that load the C interface at run time

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

# Combines the modules that are declared so far.
function(quorate_library)
  get_property(modules GLOBAL PROPERTY QUORATE_MODULES)
  foreach(module IN LISTS modules)
    get_target_property(kind ${module} TYPE)
    if(kind STREQUAL "STATIC_LIBRARY")
      # Both libraries consist of the same object files. Only the public API is visible to programs.
      set_target_properties(${module} PROPERTIES POSITION_INDEPENDENT_CODE ON
        CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
      list(APPEND objects $<TARGET_OBJECTS:${module}>)
    endif()
  endforeach()
  add_library(quorate_static STATIC ${objects})
  add_library(quorate_shared SHARED ${objects})
  if(NOT PROJECT_IS_TOP_LEVEL AND NOT QUORATE_INSTALL)  # an including project builds only the library that it links
    set_target_properties(quorate_static quorate_shared PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  foreach(kind IN ITEMS static shared)
    target_include_directories(quorate_${kind} INTERFACE
      $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
    # CMake reports an error for this feature if the including project does not enable C++.
    get_directory_property(speaks_cxx DIRECTORY "${CMAKE_SOURCE_DIR}" DEFINITION CMAKE_CXX_COMPILER_LOADED)
    if(PROJECT_IS_TOP_LEVEL OR speaks_cxx)
      target_compile_features(quorate_${kind} INTERFACE cxx_std_23)
    endif()
    set_target_properties(quorate_${kind} PROPERTIES OUTPUT_NAME quorate EXPORT_NAME ${kind}
      LINKER_LANGUAGE CXX
      ARCHIVE_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}" LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
    add_library(quorate::${kind} ALIAS quorate_${kind})
  endforeach()
  target_link_libraries(quorate_static PUBLIC Threads::Threads OpenSSL::SSL OpenSSL::Crypto
    # A linker for C++ adds these libraries automatically.
    INTERFACE $<$<LINK_LANGUAGE:C>:stdc++> $<$<LINK_LANGUAGE:C>:m>)
  target_link_libraries(quorate_shared PRIVATE Threads::Threads OpenSSL::SSL OpenSSL::Crypto)
  # Before 1.0, minor versions can change the layout of public types.
  set_target_properties(quorate_shared PROPERTIES VERSION ${PROJECT_VERSION}
    SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  if(BUILD_SHARED_LIBS)
    add_library(quorate::quorate ALIAS quorate_shared)
  else()
    add_library(quorate::quorate ALIAS quorate_static)
  endif()
endfunction()

# Combines these modules into quorate::testing. They call functions that libquorate.so does not export, so they need
# the static library.
function(quorate_testing_library)
  list(TRANSFORM ARGN PREPEND quorate_ OUTPUT_VARIABLE modules)
  list(TRANSFORM modules REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)
  set_target_properties(${modules} PROPERTIES POSITION_INDEPENDENT_CODE ON
    CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
  add_library(quorate_testing_static STATIC ${objects})
  add_library(quorate::testing ALIAS quorate_testing_static)
  target_link_libraries(quorate_testing_static PUBLIC quorate_static ${CMAKE_DL_LIBS})
  set_target_properties(quorate_testing_static PROPERTIES OUTPUT_NAME quorate_testing EXPORT_NAME testing
    LINKER_LANGUAGE CXX ARCHIVE_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")

  add_library(quorate_conformance_module MODULE
    $<TARGET_OBJECTS:quorate_conformance> $<TARGET_OBJECTS:quorate_library_extras>)
  target_link_libraries(quorate_conformance_module PRIVATE quorate_static ${CMAKE_DL_LIBS})
  set_target_properties(quorate_conformance_module PROPERTIES OUTPUT_NAME quorate_conformance
    LINKER_LANGUAGE CXX LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")

  if(NOT PROJECT_IS_TOP_LEVEL AND NOT QUORATE_INSTALL)
    set_target_properties(${modules} quorate_testing_static quorate_conformance_module PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  # Builds everything that the component `library` installs.
  add_custom_target(quorate_libraries)
  add_dependencies(quorate_libraries quorate_static quorate_shared quorate_testing_static quorate_conformance_module)
endfunction()

# Defines the component `library` of `cmake --install`. The other components are `server` and `lab`.
function(quorate_install)
  set(package "${CMAKE_INSTALL_LIBDIR}/cmake/quorate")
  install(DIRECTORY "${PROJECT_SOURCE_DIR}/include/quorate" COMPONENT library
    DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" FILES_MATCHING PATTERN "*.h")
  install(TARGETS quorate_testing_static EXPORT quorate_static COMPONENT library DESTINATION "${CMAKE_INSTALL_LIBDIR}")
  install(TARGETS quorate_conformance_module COMPONENT library DESTINATION "${CMAKE_INSTALL_LIBDIR}/quorate")
  foreach(kind IN ITEMS static shared)
    install(TARGETS quorate_${kind} EXPORT quorate_${kind} COMPONENT library
      LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" NAMELINK_COMPONENT library
      ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}")
    install(EXPORT quorate_${kind} FILE quorate-${kind}.cmake NAMESPACE quorate::
      DESTINATION "${package}" COMPONENT library)
  endforeach()
  configure_package_config_file("${PROJECT_SOURCE_DIR}/cmake/quorateConfig.cmake.in"
    "${PROJECT_BINARY_DIR}/quorateConfig.cmake" INSTALL_DESTINATION "${package}"
    NO_SET_AND_CHECK_MACRO)
  write_basic_package_version_file("${PROJECT_BINARY_DIR}/quorateConfigVersion.cmake"
    COMPATIBILITY SameMinorVersion)
  file(RELATIVE_PATH up "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/")
  install(FILES "${PROJECT_BINARY_DIR}/quorateConfig.cmake"
    "${PROJECT_BINARY_DIR}/quorateConfigVersion.cmake" DESTINATION "${package}" COMPONENT library)
  foreach(file IN ITEMS quorate.pc quorate-testing.pc)
    configure_file("${PROJECT_SOURCE_DIR}/cmake/${file}.in" "${PROJECT_BINARY_DIR}/${file}" @ONLY)
    install(FILES "${PROJECT_BINARY_DIR}/${file}" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT library)
  endforeach()
endfunction()

# Adds a program with only the subcommands `cert`, `members` and `log`, which need nothing but the library.
function(quorate_add_cli target)
  set(sources cert_command.cc log_command.cc members_command.cc)
  list(TRANSFORM sources PREPEND "${PROJECT_SOURCE_DIR}/server/cli/")
  list(APPEND sources "${PROJECT_SOURCE_DIR}/server/config/markers.cc" "${PROJECT_SOURCE_DIR}/src/command_line/command_helpers.cc"
    "${PROJECT_SOURCE_DIR}/src/command_line/command_line.cc")
  add_executable(${target} "${PROJECT_SOURCE_DIR}/packaging/library/main.cc" ${sources})
  target_link_libraries(${target} PRIVATE quorate_library CLI11::CLI11 fmt::fmt)
  target_compile_definitions(${target} PRIVATE QUORATE_VERSION="${PROJECT_VERSION}")
  set_target_properties(${target} PROPERTIES UNITY_BUILD ${QUORATE_UNITY})
endfunction()

# Adds the program of quorate_add_cli() under the name `quorate`, and installs it with the library.
function(quorate_cli_without_server)
  find_package(CLI11 QUIET)
  find_package(fmt QUIET)
  if(NOT TARGET CLI11::CLI11 OR NOT TARGET fmt::fmt)
    message(WARNING "The program `quorate`, which creates certificates and changes members, is not built. Install CLI11 "
                    "and fmt (Debian: libcli11-dev libfmt-dev), or pass -DQUORATE_CLI=OFF.")
    return()
  endif()
  quorate_add_cli(quorate)
  set_target_properties(quorate PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
  if(QUORATE_INSTALL)
    install(TARGETS quorate COMPONENT library)
  endif()
endfunction()

# Adds an executable build/bin/<name> for each folder examples/<name>. The target `examples` builds all of them.
# An example is skipped if it needs a library that is not installed. A file <name>_test.cc is a separate executable.
function(quorate_examples)
  find_package(SQLite3 QUIET)
  find_package(RocksDB QUIET)
  find_path(QUORATE_ASIO_INCLUDE asio.hpp)
  if(QUORATE_ASIO_INCLUDE)
    add_library(quorate_asio INTERFACE IMPORTED)
    target_include_directories(quorate_asio INTERFACE "${QUORATE_ASIO_INCLUDE}")
  endif()
  set(needs_sqlite SQLite3::SQLite3)
  set(needs_shards RocksDB::rocksdb-shared)
  if(TARGET quorate_rocksdb)
    set(needs_shards quorate_rocksdb)
  endif()
  set(needs_redirect quorate_asio)

  add_custom_target(examples)
  file(GLOB folders CONFIGURE_DEPENDS LIST_DIRECTORIES true "${PROJECT_SOURCE_DIR}/examples/*")
  foreach(folder IN LISTS folders)
    cmake_path(GET folder FILENAME name)
    file(GLOB sources CONFIGURE_DEPENDS "${folder}/*.cc" "${folder}/*.c")
    if(DEFINED needs_${name} AND NOT TARGET "${needs_${name}}")
      message(STATUS "examples/${name} is not built: its library is not installed (run scripts/setup build checks)")
      continue()
    endif()
    if("${folder}/${name}_test.cc" IN_LIST sources)
      list(REMOVE_ITEM sources "${folder}/${name}_test.cc")
      quorate_example(${name}_test "${folder}/${name}_test.cc" quorate::testing ${needs_${name}})
    endif()
    if(sources)
      quorate_example(${name} "${sources}" ${needs_${name}})
      # The tests of some examples need a second program, which includes the source of the example.
      set(check "${PROJECT_SOURCE_DIR}/tests/packages/examples/${name}_check.cc")
      if(QUORATE_TESTS AND EXISTS "${check}")
        quorate_example(${name}_check "${check}" quorate::testing ${needs_${name}})
      endif()
    endif()
  endforeach()
endfunction()

# Adds the executable build/bin/<name> to the target `examples`. Further arguments are libraries.
function(quorate_example name sources)
  add_executable(example_${name} ${sources})
  target_link_libraries(example_${name} PRIVATE ${ARGN})
  quorate_uses_the_library(example_${name})
  set_target_properties(example_${name} PROPERTIES OUTPUT_NAME "${name}")
  add_dependencies(examples example_${name})
endfunction()

# Gives a C++ or C program only the public headers and the library.
function(quorate_uses_the_library target)
  target_link_libraries(${target} PRIVATE quorate::quorate)
  target_compile_options(${target} PRIVATE $<$<COMPILE_LANGUAGE:C>:-Wpedantic>)
  set_target_properties(${target} PROPERTIES C_STANDARD 23 C_STANDARD_REQUIRED ON C_EXTENSIONS OFF
    LINKER_LANGUAGE CXX RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
endfunction()
