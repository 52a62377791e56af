# A project that uses the installed package. KIND is static or shared.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)
find_package(quorate 0.1 CONFIG REQUIRED COMPONENTS ${KIND} testing)
add_executable(consumer ../consumer.cc)
target_link_libraries(consumer PRIVATE quorate::quorate)
# A test often inherits quorate::quorate from the code that it tests.
add_executable(consumer_test ../consumer_test.cc)
target_link_libraries(consumer_test PRIVATE quorate::quorate quorate::testing)

# Another version must not be found.
find_package(quorate 99.0 CONFIG QUIET)
if(quorate_FOUND)
  message(FATAL_ERROR "find_package has found quorate 99.0, but ${quorate_VERSION} is installed")
endif()
