// The checks of the C tests.
#pragma once

#include <quorate/c.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

static atomic_int failures;
static _Thread_local quorate_error error;  // of this thread's last call

#define CHECK(condition)                                                                           \
  do {                                                                                             \
    if (!(condition)) {                                                                            \
      ++failures;                                                                                  \
      fprintf(stderr, "%s:%d: %s does not hold; last error: %s\n", __FILE__, __LINE__, #condition, \
              error.message);                                                                      \
    }                                                                                              \
  } while (0)

// Checks the status of a call, and that the error message contains a text.
#define CHECK_REFUSED(call, expected, text)       \
  do {                                            \
    CHECK((call) == (expected));                  \
    CHECK(strstr(error.message, (text)) != NULL); \
  } while (0)
