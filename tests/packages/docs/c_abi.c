/* Runs the C code in docs/library/c-abi.md. It defines the functions that the page leaves to its
   reader. Then it runs a node that is alone, and three cores. */
#include <quorate/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kMembers = 3, kPackets = 64 };

extern const quorate_machine sum_machine;
quorate_status open_sum(const quorate_member* members, size_t count, quorate_node* node,
                        quorate_error* error);
int passes(const quorate_machine* machine);
int add(quorate_node node, const char* bytes, size_t size, uint64_t* leader);
quorate_core begin(uint64_t id, uint64_t now, const void* state, size_t state_size,
                   const void* snapshot, size_t snapshot_size);
int carry_out(quorate_core core);
void handle(quorate_core core, uint64_t now, uint64_t from, const void* bytes, size_t size);

/* ---- For the node */

static quorate_error error;
static uint64_t sum;

static int with_file(const char* folder, const char* mode, uint64_t* number) {
  char path[4096];
  snprintf(path, sizeof path, "%s/sum", folder);
  FILE* file = fopen(path, mode);
  if (file == NULL) {
    return 1;
  }
  const size_t done = mode[0] == 'r' ? fread(number, sizeof *number, 1, file)
                                     : fwrite(number, sizeof *number, 1, file);
  return fclose(file) != 0 || done != 1;
}
int save(void* machine, const char* folder, void** begun, quorate_sink sink) {
  (void)begun;
  (void)sink;
  return with_file(folder, "w", machine);
}
int load(void* machine, const char* folder, const void* position, size_t size, quorate_sink sink) {
  (void)position;
  (void)size;
  (void)sink;
  return with_file(folder, "r", machine);
}
int keep(const void* result, size_t size) {
  memcpy(&sum, result, size);
  return 0;
}

/* ---- For the cores */

typedef struct packet {
  uint64_t from;
  uint64_t to;
  size_t size;
  unsigned char* bytes;
} packet;

static quorate_core cores[kMembers + 1];
static packet packets[kPackets];
static size_t waiting;
static packet in_hand;   /* the message that is handled now */
static uint64_t speaker; /* the id of the core that sends messages now */
static uint64_t now;
static int stored;
static int applied;

int store(const void* state, size_t state_size, const void* snapshot, size_t snapshot_size) {
  (void)state;
  (void)state_size;
  (void)snapshot;
  (void)snapshot_size;
  ++stored;
  return 0;
}
void transmit(uint64_t to, const void* bytes, size_t size) {
  if (waiting < kPackets) {
    packet* sent = &packets[waiting++];
    *sent = (packet){speaker, to, size, malloc(size)};
    memcpy(sent->bytes, bytes, size);
  }
}
void reply(const void* bytes, size_t size) {
  quorate_core_step(cores[in_hand.from], now, in_hand.to, bytes, size, NULL, &error);
}
void apply(uint32_t kind, uint64_t index, const void* bytes, size_t size) {
  (void)index;
  applied += kind == QUORATE_APPLY_COMMAND && size == 5 && memcmp(bytes, "hello", size) == 0;
}

static void deliver(void) {
  while (waiting > 0) {
    in_hand = packets[--waiting];
    speaker = in_hand.to;
    handle(cores[in_hand.to], now, in_hand.from, in_hand.bytes, in_hand.size);
    free(in_hand.bytes);
  }
}

static int agree(void) {
  int proposed = 0;
  for (uint64_t id = 1; id <= kMembers; ++id) {
    cores[id] = begin(id, now, NULL, 0, NULL, 0);
  }
  for (int round = 0; round < 10000 && applied == 0; ++round) {
    now += 1000;
    for (uint64_t id = 1; id <= kMembers; ++id) {
      quorate_core_tick(cores[id], now, &error);
      proposed = proposed ||
                 quorate_core_propose(cores[id], now, "hello", 5, NULL, NULL, &error) == QUORATE_OK;
      speaker = id;
      if (carry_out(cores[id]) != 0) {
        return 0;
      }
      deliver();
    }
  }
  return applied == 1 && stored > 0;
}

int main(int count, char** words) {
  const quorate_member alone = {1, words[count - 1]};
  quorate_node node;
  uint64_t leader = 0;
  int added = 1;
  if (!passes(&sum_machine)) {
    return 1;
  }
  if (open_sum(&alone, 1, &node, &error) != QUORATE_OK) {
    fprintf(stderr, "open_sum: %s\n", error.message);
    return 1;
  }
  while (added == 1) { /* there is no leader yet */
    added = add(node, "abc", 3, &leader);
  }
  quorate_node_close(node, &error);
  printf("sum %d, agreed %d\n", (int)sum, agree());
  return 0;
}
