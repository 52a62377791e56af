// The state machine of node_test.c: a sum, with counters of the calls.
#pragma once

#include <inttypes.h>
#include <stdlib.h>

#include "check.h"

enum { kPath = 256, kText = 64 };

typedef struct tally {
  int64_t total;
} tally;

static atomic_int opened;
static atomic_int closed;
static atomic_int begun_snapshots;
static atomic_int finished_snapshots;
static atomic_int restored;
static _Atomic quorate_sink kept_sink;  // no longer valid

static int open_tally(void* context, uint64_t group, void** machine, quorate_sink position) {
  (void)position;
  if (context != NULL && group == 13) {
    CHECK(quorate_set_error(position, "13 brings bad luck") == QUORATE_OK);
    return 7;
  }
  *machine = calloc(1, sizeof(tally));
  ++opened;
  return *machine == NULL;
}

static void close_tally(void* machine) {
  free(machine);
  ++closed;
}

// A command is a number. The commands `fail` and `silent` cause errors.
static int apply_tally(void* machine, const quorate_command* commands, size_t count,
                       const void* position, size_t position_size, quorate_sink results) {
  tally* t = machine;
  CHECK(position != NULL && position_size > 0);
  for (size_t i = 0; i < count; ++i) {
    char text[kText] = {0};
    if (commands[i].size >= sizeof text) {
      return 1;
    }
    if (commands[i].size > 0) {
      memcpy(text, commands[i].bytes, commands[i].size);
    }
    if (strcmp(text, "fail") == 0) {
      quorate_set_error(results, "no such number");
      return 3;
    }
    if (strcmp(text, "silent") == 0) {
      return 0;  // without a result, which is an error
    }
    t->total += strtoll(text, NULL, 10);
    const int size = snprintf(text, sizeof text, "%" PRId64, t->total);
    CHECK(quorate_put(results, text, (size_t)size) == QUORATE_OK);
  }
  CHECK(quorate_put(results, "1", 1) == QUORATE_INVALID);  // too many results
  kept_sink = results;
  return 0;
}

static int begin_snapshot(void* machine, const char* folder, void** begun, quorate_sink sink) {
  (void)folder;
  (void)sink;
  int64_t* copy = malloc(sizeof *copy);
  if (copy == NULL) {
    return 1;
  }
  *copy = ((tally*)machine)->total;
  *begun = copy;
  ++begun_snapshots;
  return 0;
}

static int finish_snapshot(void* machine, void* begun, const char* folder, quorate_sink sink) {
  (void)machine;
  (void)sink;
  int failed = 0;
  if (folder != NULL) {
    char path[kPath];
    snprintf(path, sizeof path, "%s/total", folder);
    FILE* file = fopen(path, "w");
    failed = file == NULL || fprintf(file, "%" PRId64, *(int64_t*)begun) < 0;
    failed = file == NULL || fclose(file) != 0 || failed;
  }
  free(begun);
  ++finished_snapshots;
  return failed;
}

static int restore_tally(void* machine, const char* folder, const void* position,
                         size_t position_size, quorate_sink sink) {
  (void)sink;
  CHECK(position != NULL && position_size > 0);
  char path[kPath];
  snprintf(path, sizeof path, "%s/total", folder);
  FILE* file = fopen(path, "r");
  if (file == NULL) {
    return 1;
  }
  const int read = fscanf(file, "%" SCNd64, &((tally*)machine)->total);
  fclose(file);
  ++restored;
  return read != 1;
}

static uint64_t hash_tally(void* machine) { return (uint64_t)((tally*)machine)->total + 1; }

static quorate_machine tally_machine(void) {
  quorate_machine machine = {.version = QUORATE_ABI_VERSION,
                             .size = sizeof machine,
                             .open = open_tally,
                             .apply = apply_tally,
                             .snapshot = begin_snapshot,
                             .finish_snapshot = finish_snapshot,
                             .restore = restore_tally,
                             .hash = hash_tally,
                             .close = close_tally};
  return machine;
}

static int query_total(void* machine, void* context, quorate_sink answer) {
  CHECK(context == &kept_sink);
  char text[kText];
  const int size = snprintf(text, sizeof text, "%" PRId64, ((tally*)machine)->total);
  CHECK(quorate_put(answer, text, (size_t)size) == QUORATE_OK);
  CHECK(quorate_put(answer, text, 1) == QUORATE_INVALID);
  return 0;
}

static int fail_to_answer(void* machine, void* context, quorate_sink answer) {
  (void)machine;
  (void)context;
  quorate_set_error(answer, "not today");
  return 2;
}
