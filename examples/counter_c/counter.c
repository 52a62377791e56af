/* A replicated counter in C. Start it as three processes. The sum survives the crash of any of
 * them.
 *
 *     counter_c DIRECTORY ADDRESS [--new] MEMBER_ADDRESS...
 *
 * It reads commands from standard input: `add N` works only on the leader, `get` and `status` on
 * every member. */
#include <inttypes.h>
#include <quorate/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kText = 32, kLine = 256, kPath = 4096, kMaxMembers = 9 };

/* ---- The state machine: a sum in memory. A snapshot of it is one file. */

static int open_counter(void* context, uint64_t group, void** machine, quorate_sink position) {
  (void)context;
  (void)group;
  (void)position; /* only state machines that store their state on disk set it */
  *machine = calloc(1, sizeof(int64_t));
  return *machine == NULL;
}

static int put_number(quorate_sink sink, int64_t number) {
  char text[kText];
  const int size = snprintf(text, sizeof text, "%" PRId64, number);
  return quorate_put(sink, text, (size_t)size) != QUORATE_OK;
}

static int apply_to_counter(void* machine, const quorate_command* commands, size_t count,
                            const void* position, size_t position_size, quorate_sink results) {
  int64_t* const total = machine;
  (void)position;
  (void)position_size;
  for (size_t i = 0; i < count; ++i) {
    char text[kText] = {0};
    if (commands[i].size > 0 && commands[i].size < sizeof text) {
      memcpy(text, commands[i].bytes, commands[i].size);
    }
    *total += strtoll(text, NULL, 10);
    if (put_number(results, *total) != 0) {
      return 1;
    }
  }
  return 0;
}

static FILE* open_total(const char* folder, const char* mode) {
  char path[kPath];
  const int size = snprintf(path, sizeof path, "%s/total", folder);
  return size < (int)sizeof path ? fopen(path, mode) : NULL;
}

static int save_counter(void* machine, const char* folder, void** begun, quorate_sink sink) {
  (void)begun; /* only needed for a large state, which is written in the background */
  FILE* const file = open_total(folder, "w");
  if (file == NULL) {
    quorate_set_error(sink, "cannot write the total");
    return 1;
  }
  const int written = fprintf(file, "%" PRId64, *(int64_t*)machine);
  return fclose(file) != 0 || written < 0;
}

static int load_counter(void* machine, const char* folder, const void* position,
                        size_t position_size, quorate_sink sink) {
  (void)position;
  (void)position_size;
  FILE* const file = open_total(folder, "r");
  if (file == NULL) {
    quorate_set_error(sink, "cannot read the total");
    return 1;
  }
  const int read = fscanf(file, "%" SCNd64, (int64_t*)machine);
  fclose(file);
  return read != 1;
}

static uint64_t hash_counter(void* machine) { return (uint64_t)*(int64_t*)machine; }

static const quorate_machine counter = {.version = QUORATE_ABI_VERSION,
                                        .size = sizeof(quorate_machine),
                                        .open = open_counter,
                                        .apply = apply_to_counter,
                                        .snapshot = save_counter,
                                        .restore = load_counter,
                                        .hash = hash_counter,
                                        .close = free};

/* ---- The commands */

static void print_outcome(quorate_status status, quorate_outcome* outcome,
                          const quorate_error* error) {
  if (status == QUORATE_OK) {
    printf("%.*s\n", (int)outcome->result_size, (const char*)outcome->result);
    quorate_outcome_free(outcome);
  } else {
    printf("%s\n", error->message);
  }
}

static int query_total(void* machine, void* context, quorate_sink answer) {
  (void)context;
  return put_number(answer, *(int64_t*)machine);
}

static void print_status(quorate_node node) {
  quorate_group_status* status = NULL;
  quorate_error error;
  if (quorate_node_status(node, 1, &status, &error) == QUORATE_OK) {
    printf("group 1 t%" PRIu64 " commit=%" PRIu64 ", n%" PRIu64 " leads\n", status->term,
           status->committed, status->leader);
    quorate_group_status_free(status);
  } else {
    printf("%s\n", error.message);
  }
}

static void answer(quorate_node node, char* line) {
  quorate_outcome* outcome = NULL;
  quorate_error error;
  quorate_status status;
  line[strcspn(line, "\n")] = '\0';
  if (strncmp(line, "add ", 4) == 0) {
    status = quorate_node_propose(node, 1, line + 4, strlen(line + 4), &outcome, &error);
    print_outcome(status, outcome, &error);
  } else if (strcmp(line, "get") == 0) {
    status =
        quorate_node_read(node, 1, QUORATE_READ_LINEARIZABLE, query_total, NULL, &outcome, &error);
    print_outcome(status, outcome, &error);
  } else {
    print_status(node);
  }
  fflush(stdout);
}

int main(int count, char** words) {
  quorate_member members[kMaxMembers];
  quorate_node_config config;
  quorate_node node;
  quorate_error error;
  if (count < 4 || count > kMaxMembers + 3 || quorate_node_config_init(&config) != QUORATE_OK) {
    fprintf(stderr, "usage: counter_c DIRECTORY ADDRESS [--new] MEMBER_ADDRESS...\n");
    return 2;
  }
  config.directory = words[1];
  config.address = words[2];
  config.members = members;
  config.machine = &counter;
  config.no_forwarding = 1; /* a follower refuses commands, and names the leader */
  uint64_t self = 0;
  for (int i = 3; i < count; ++i) {
    if (strcmp(words[i], "--new") == 0) {
      config.start = QUORATE_START_NEW;
      continue;
    }
    members[config.member_count].id = config.member_count + 1;
    members[config.member_count++].address = words[i];
    self = strcmp(words[i], words[2]) == 0 ? config.member_count : self;
  }
  if (quorate_node_open(&config, &node, &error) != QUORATE_OK) {
    fprintf(stderr, "counter_c: %s\n", error.message);
    return 1;
  }
  printf("n%" PRIu64 " is ready\n", self);
  fflush(stdout);
  for (char line[kLine]; fgets(line, sizeof line, stdin) != NULL;) {
    answer(node, line);
  }
  return quorate_node_close(node, &error) != QUORATE_OK;
}
