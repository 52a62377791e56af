# A project that has Quorate's sources in a subfolder. Here, they are those of this checkout.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)
include(../unchanged.cmake)
list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")  # has files with the same names as Quorate's cmake/
remember_settings()
add_subdirectory(../../.. _deps/quorate-build EXCLUDE_FROM_ALL)
check_settings()
add_executable(consumer ../consumer.cc)
target_link_libraries(consumer PRIVATE quorate::quorate)
