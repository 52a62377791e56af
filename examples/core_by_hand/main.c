// The Raft core with a program's own disk, network and clock, in C. Three members of a replicated
// counter run in one loop.
//
// The disk is a piece of memory, the state machine a number, the network an array, and the clock a
// variable. The function `carry_out` shows everything that a program must do for the core.
#include <quorate/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { kMembers = 3, kQueue = 256, kMillisecond = 1000 };

typedef struct blob {
  unsigned char* bytes;
  size_t size;
} blob;

typedef struct member {
  uint64_t id;
  quorate_core core;
  blob state;        // the persisted state; a real program stores it on disk
  blob snapshot;     // the persisted snapshot
  int64_t counter;   // the state machine
  uint64_t applied;  // the index of the last applied entry
} member;

typedef struct packet {
  uint64_t from;
  uint64_t to;
  blob body;
} packet;

static member members[kMembers];
static packet queue[kQueue];
static size_t queued;
static uint64_t now;  // microseconds
static quorate_error error;

static void demand(quorate_status status, const char* what) {
  if (status != QUORATE_OK) {
    fprintf(stderr, "%s: %s: %s\n", what, quorate_status_name(status), error.message);
    exit(1);
  }
}

static blob copy_of(const void* bytes, size_t size) {
  blob copy = {malloc(size > 0 ? size : 1), size};
  if (copy.bytes == NULL) {
    exit(1);
  }
  if (size > 0) {
    memcpy(copy.bytes, bytes, size);
  }
  return copy;
}

static void replace(blob* old, const void* bytes, size_t size) {
  free(old->bytes);
  *old = copy_of(bytes, size);
}

// Starts a member with its persisted state, if it has any. The state machine starts with the
// snapshot, and the core returns all later entries again.
static void start(member* each) {
  const uint64_t ids[kMembers] = {1, 2, 3};
  quorate_core_config config;
  demand(quorate_core_config_init(&config), "config");
  config.id = each->id;
  config.peers = ids;
  config.peer_count = kMembers;
  config.seed = 42;
  config.now = now;
  config.state = each->state.bytes;
  config.state_size = each->state.size;
  config.snapshot = each->snapshot.bytes;
  config.snapshot_size = each->snapshot.size;
  demand(quorate_core_create(&config, &each->core, &error), "create");
  each->counter = 0;
  if (each->snapshot.size == sizeof each->counter) {
    memcpy(&each->counter, each->snapshot.bytes, sizeof each->counter);
  }
}

static void apply(member* each, const quorate_apply* entry) {
  int64_t number = 0;
  if (entry->size == sizeof number) {
    memcpy(&number, entry->bytes, sizeof number);
  }
  if (entry->kind == QUORATE_APPLY_COMMAND) {
    each->counter += number;
  } else if (entry->kind == QUORATE_APPLY_SNAPSHOT) {
    each->counter = number;
  }
  each->applied = entry->index;
}

// Takes the output of the core. Persists its state first, then sends its messages, and then applies
// its entries.
static void carry_out(member* each) {
  quorate_output* output;
  demand(quorate_core_take(each->core, &output, &error), "take");
  if (output->state != NULL) {
    replace(&each->state, output->state, output->state_size);
  }
  if (output->snapshot != NULL) {
    replace(&each->snapshot, output->snapshot, output->snapshot_size);
  }
  for (size_t i = 0; i < output->message_count && queued < kQueue; ++i) {
    const quorate_message* message = &output->messages[i];
    queue[queued++] = (packet){each->id, message->to, copy_of(message->bytes, message->size)};
  }
  for (size_t i = 0; i < output->apply_count; ++i) {
    apply(each, &output->applies[i]);
  }
  quorate_output_free(output);
}

// Delivers all messages, and the messages with which the cores answer them.
static void deliver_all(void) {
  for (size_t next = 0; next < queued; ++next) {
    const packet arrived = queue[next];
    member* to = &members[arrived.to - 1];
    if (to->core.handle != 0) {
      demand(quorate_core_step(to->core, now, arrived.from, arrived.body.bytes, arrived.body.size,
                               NULL, &error),
             "step");
      carry_out(to);
    }
    free(arrived.body.bytes);
  }
  queued = 0;
}

// Sets the clock to the earliest deadline of all cores, and calls them.
static void pass_time(void) {
  uint64_t next = QUORATE_NEVER;
  for (size_t i = 0; i < kMembers; ++i) {
    uint64_t deadline = QUORATE_NEVER;
    if (members[i].core.handle != 0) {
      demand(quorate_core_deadline(members[i].core, &deadline, &error), "deadline");
    }
    next = deadline < next ? deadline : next;
  }
  now = next > now ? next : now;
  for (size_t i = 0; i < kMembers; ++i) {
    if (members[i].core.handle != 0) {
      demand(quorate_core_tick(members[i].core, now, &error), "tick");
      carry_out(&members[i]);
    }
  }
  deliver_all();
}

// Runs the cluster until there is a leader, and returns it.
static member* leader(void) {
  for (;;) {
    for (size_t i = 0; i < kMembers; ++i) {
      quorate_state state;
      if (members[i].core.handle == 0) {
        continue;
      }
      demand(quorate_core_state(members[i].core, &state, &error), "state");
      if (state.role == QUORATE_LEADER) {
        return &members[i];
      }
    }
    pass_time();
  }
}

// Adds 1 to the counter `times` times. All commands are sent together.
static void count(int times) {
  member* first = leader();
  const int64_t one = 1;
  uint64_t index = 0;
  for (int i = 0; i < times; ++i) {
    demand(quorate_core_propose(first->core, now, &one, sizeof one, &index, NULL, &error),
           "propose");
  }
  carry_out(first);
  deliver_all();
  while (first->applied < index) {
    pass_time();
  }
}

static void show(const char* when) {
  printf("%-28s", when);
  for (size_t i = 0; i < kMembers; ++i) {
    if (members[i].core.handle != 0) {
      printf("  n%d counts %lld", (int)members[i].id, (long long)members[i].counter);
    } else {
      printf("  n%d is down    ", (int)members[i].id);
    }
  }
  printf("\n");
}

int main(void) {
  for (size_t i = 0; i < kMembers; ++i) {
    members[i] = (member){.id = i + 1};
    start(&members[i]);
    carry_out(&members[i]);
  }
  count(100);
  pass_time();  // the leader sends its commit index to the followers
  show("after 100 additions:");

  member* lost = leader();
  demand(quorate_core_destroy(lost->core, &error), "destroy");
  lost->core.handle = 0;
  count(10);
  member* first = leader();
  demand(quorate_core_snapshot(first->core, first->applied, &first->counter, sizeof first->counter,
                               &error),
         "snapshot");
  carry_out(first);
  pass_time();
  show("after the leader was lost:");

  start(lost);
  carry_out(lost);
  while (lost->counter != first->counter) {
    pass_time();
  }
  show("after its restart:");

  int differ = 0;
  for (size_t i = 0; i < kMembers; ++i) {
    differ |= members[i].counter != 110;
    demand(quorate_core_destroy(members[i].core, &error), "destroy");
    free(members[i].state.bytes);
    free(members[i].snapshot.bytes);
  }
  return differ;
}
