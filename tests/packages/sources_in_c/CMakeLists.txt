# A project in C that has Quorate's sources in a subfolder.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES C)
add_subdirectory(../../.. _deps/quorate-build EXCLUDE_FROM_ALL)
add_executable(consumer ../consumer.c)
target_link_libraries(consumer PRIVATE quorate::quorate)
