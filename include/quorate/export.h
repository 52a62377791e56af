// QUORATE_API marks the classes and functions that the shared library exports.
#pragma once

#if __cplusplus < 202302L
#error "Quorate's headers are C++23: use GCC 16 or Clang 22, and add -std=c++23 or cxx_std_23"
#include "quorate/needs_cxx23.h"  // does not exist, so that the compiler stops here
#endif

#define QUORATE_API __attribute__((visibility("default")))
