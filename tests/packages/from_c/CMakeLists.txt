# A project in C that uses the installed package. KIND is static or shared.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES C)
find_package(quorate 0.1 CONFIG REQUIRED COMPONENTS ${KIND})
add_executable(consumer ../consumer.c)
target_link_libraries(consumer PRIVATE quorate::quorate)
