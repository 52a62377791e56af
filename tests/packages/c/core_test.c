// Tests the core in quorate/c.h from C: three cores elect a leader, replicate, take snapshots and
// restart. Then passes invalid arguments to all functions.
#include <quorate/c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "check.h"

enum { kMembers = 3, kQueue = 4096, kLog = 4096 };

// ---- A group

typedef struct blob {
  unsigned char* bytes;
  size_t size;
} blob;

typedef struct member {
  uint64_t id;
  quorate_core core;
  blob state;
  blob snapshot;
  char log[kLog];  // the state machine: the first letter of each command
  uint64_t applied;
  int snapshots_applied;
  size_t messages_taken;
} member;

typedef struct packet {
  uint64_t from;
  uint64_t to;
  blob body;
} packet;

typedef struct group {
  member members[kMembers];
  packet queue[kQueue];
  size_t queued;
  uint64_t now;
  uint64_t cut_off;  // the id of a disconnected member, or 0
} group;

static blob copy_of(const void* bytes, size_t size) {
  blob copy = {malloc(size + 1), size};
  if (copy.bytes == NULL) {
    exit(2);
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

static const uint64_t kIds[kMembers] = {1, 2, 3};

static quorate_core_config config_of(uint64_t id) {
  quorate_core_config config;
  CHECK(quorate_core_config_init(&config) == QUORATE_OK);
  config.id = id;
  config.peers = kIds;
  config.peer_count = kMembers;
  config.seed = 7;
  return config;
}

static void start(group* g, member* m) {
  quorate_core_config config = config_of(m->id);
  config.now = g->now;
  config.state = m->state.bytes;
  config.state_size = m->state.size;
  config.snapshot = m->snapshot.bytes;
  config.snapshot_size = m->snapshot.size;
  CHECK(quorate_core_create(&config, &m->core, &error) == QUORATE_OK);
  memset(m->log, 0, sizeof m->log);
  if (m->snapshot.size > 0) {
    memcpy(m->log, m->snapshot.bytes, m->snapshot.size);
  }
}

static void apply(member* m, const quorate_apply* entry) {
  if (entry->kind == QUORATE_APPLY_SNAPSHOT) {
    CHECK(entry->index > m->applied);
    memset(m->log, 0, sizeof m->log);
    memcpy(m->log, entry->bytes, entry->size);
    ++m->snapshots_applied;
  } else if (entry->kind == QUORATE_APPLY_COMMAND && entry->size > 0) {
    const size_t end = strlen(m->log);
    m->log[end] = (char)entry->bytes[0];
  }
  m->applied = entry->index;
}

static void carry_out(group* g, member* m) {
  quorate_output* output = NULL;
  CHECK(quorate_core_take(m->core, &output, &error) == QUORATE_OK);
  if (output->state != NULL) {
    replace(&m->state, output->state, output->state_size);
  }
  if (output->snapshot != NULL) {
    CHECK(output->state != NULL);
    replace(&m->snapshot, output->snapshot, output->snapshot_size);
  }
  m->messages_taken += output->message_count;
  for (size_t i = 0; i < output->message_count; ++i) {
    const quorate_message* message = &output->messages[i];
    const int lost = m->id == g->cut_off || message->to == g->cut_off;
    if (!lost && g->queued < kQueue) {
      g->queue[g->queued++] = (packet){m->id, message->to, copy_of(message->bytes, message->size)};
    }
  }
  for (size_t i = 0; i < output->apply_count; ++i) {
    apply(m, &output->applies[i]);
  }
  quorate_output_free(output);
}

static void deliver_all(group* g) {
  for (size_t next = 0; next < g->queued; ++next) {
    const packet arrived = g->queue[next];
    member* to = &g->members[arrived.to - 1];
    if (to->core.handle != 0) {
      CHECK(quorate_core_step(to->core, g->now, arrived.from, arrived.body.bytes, arrived.body.size,
                              NULL, &error) == QUORATE_OK);
      carry_out(g, to);
    }
    free(arrived.body.bytes);
  }
  g->queued = 0;
}

static void pass(group* g, uint64_t microseconds) {
  const uint64_t end = g->now + microseconds;
  for (; g->now < end; g->now += 10 * 1000) {
    for (size_t i = 0; i < kMembers; ++i) {
      if (g->members[i].core.handle != 0) {
        CHECK(quorate_core_tick(g->members[i].core, g->now, &error) == QUORATE_OK);
        carry_out(g, &g->members[i]);
      }
    }
    deliver_all(g);
  }
}

static quorate_state state_of(const member* m) {
  quorate_state state;
  CHECK(quorate_core_state(m->core, &state, &error) == QUORATE_OK);
  return state;
}

static member* leader(group* g) {
  for (int tries = 0; tries < 100; ++tries) {
    for (size_t i = 0; i < kMembers; ++i) {
      member* m = &g->members[i];
      if (m->core.handle != 0 && m->id != g->cut_off && state_of(m).role == QUORATE_LEADER) {
        return m;
      }
    }
    pass(g, 50 * 1000);
  }
  fprintf(stderr, "no leader\n");
  exit(1);
}

static void propose(group* g, member* m, const char* letters) {
  for (const char* at = letters; *at != '\0'; ++at) {
    CHECK(quorate_core_propose(m->core, g->now, at, 1, NULL, NULL, &error) == QUORATE_OK);
  }
  carry_out(g, m);
  deliver_all(g);
}

static group* new_group(void) {
  group* g = calloc(1, sizeof *g);
  if (g == NULL) {
    exit(2);
  }
  for (size_t i = 0; i < kMembers; ++i) {
    g->members[i].id = kIds[i];
    start(g, &g->members[i]);
    carry_out(g, &g->members[i]);
  }
  return g;
}

static void end_group(group* g) {
  for (size_t i = 0; i < kMembers; ++i) {
    CHECK(quorate_core_destroy(g->members[i].core, &error) == QUORATE_OK);
    free(g->members[i].state.bytes);
    free(g->members[i].snapshot.bytes);
  }
  free(g);
}

static void check_logs(const group* g, const char* expected) {
  for (size_t i = 0; i < kMembers; ++i) {
    CHECK(strcmp(g->members[i].log, expected) == 0);
  }
}

// ---- Three cores

static void elects_and_replicates(void) {
  group* g = new_group();
  member* first = leader(g);
  CHECK(state_of(first).leader == first->id);
  CHECK(state_of(first).term > 0);
  propose(g, first, "abc");
  pass(g, 100 * 1000);
  check_logs(g, "abc");
  CHECK(state_of(first).commit == 4);  // three commands, and the leader's empty entry
  CHECK(state_of(first).applied == 4);
  CHECK(state_of(first).last == 4);
  end_group(g);
}

static void a_burst_shares_its_messages(void) {
  group* g = new_group();
  member* first = leader(g);
  pass(g, 100 * 1000);
  first->messages_taken = 0;
  for (int i = 0; i < 100; ++i) {
    CHECK(quorate_core_propose(first->core, g->now, "x", 1, NULL, NULL, &error) == QUORATE_OK);
  }
  carry_out(g, first);
  CHECK(first->messages_taken == 2);
  deliver_all(g);
  CHECK(first->applied == 101);
  end_group(g);
}

static void starts_again_from_what_it_persisted(void) {
  group* g = new_group();
  propose(g, leader(g), "abc");
  pass(g, 100 * 1000);
  for (size_t i = 0; i < kMembers; ++i) {
    CHECK(quorate_core_destroy(g->members[i].core, &error) == QUORATE_OK);
    start(g, &g->members[i]);
    CHECK(g->members[i].log[0] == '\0');
  }
  propose(g, leader(g), "d");
  pass(g, 200 * 1000);
  check_logs(g, "abcd");
  end_group(g);
}

static void a_snapshot_shortens_the_log_and_catches_up_who_was_away(void) {
  group* g = new_group();
  member* first = leader(g);
  propose(g, first, "abcdefgh");
  pass(g, 100 * 1000);
  g->cut_off = first->id % kMembers + 1;
  propose(g, first, "ijklmnop");
  pass(g, 100 * 1000);
  const size_t before = first->state.size;
  for (size_t i = 0; i < kMembers; ++i) {
    member* m = &g->members[i];
    if (m->id != g->cut_off) {
      CHECK(quorate_core_snapshot(m->core, m->applied, m->log, strlen(m->log), &error) ==
            QUORATE_OK);
      carry_out(g, m);
      CHECK(state_of(m).snapshot == 17);
    }
  }
  CHECK(first->state.size < before);
  member* away = &g->members[g->cut_off - 1];
  CHECK(strcmp(away->log, "abcdefgh") == 0);
  g->cut_off = 0;
  pass(g, 1000 * 1000);
  CHECK(away->snapshots_applied == 1);
  check_logs(g, "abcdefghijklmnop");

  CHECK(quorate_core_destroy(away->core, &error) == QUORATE_OK);
  start(g, away);
  CHECK(strcmp(away->log, "abcdefghijklmnop") == 0);
  propose(g, leader(g), "q");
  pass(g, 200 * 1000);
  check_logs(g, "abcdefghijklmnopq");
  end_group(g);
}

static void a_request_has_its_answer_in_the_same_take(void) {
  group* g = new_group();
  member* first = leader(g);
  pass(g, 100 * 1000);
  member* other = &g->members[first->id % kMembers];
  CHECK(quorate_core_propose(first->core, g->now, "x", 1, NULL, NULL, &error) == QUORATE_OK);
  quorate_output* output = NULL;
  CHECK(quorate_core_take(first->core, &output, &error) == QUORATE_OK);
  uint64_t request = 0;
  for (size_t i = 0; i < output->message_count; ++i) {
    if (output->messages[i].to == other->id) {
      CHECK(output->messages[i].answers == 0);
      CHECK(quorate_core_step(other->core, g->now, first->id, output->messages[i].bytes,
                              output->messages[i].size, &request, &error) == QUORATE_OK);
    }
  }
  CHECK(request != 0);
  quorate_output* answer = NULL;
  CHECK(quorate_core_take(other->core, &answer, &error) == QUORATE_OK);
  CHECK(answer->state != NULL);
  CHECK(answer->message_count == 1);
  CHECK(answer->messages[0].answers == request);
  CHECK(answer->messages[0].to == first->id);
  CHECK(quorate_core_step(first->core, g->now, other->id, answer->messages[0].bytes,
                          answer->messages[0].size, &request, &error) == QUORATE_OK);
  CHECK(request == 0);
  quorate_output_free(output);
  quorate_output_free(answer);
  end_group(g);
}

// ---- Invalid arguments

static void handles_that_are_none_are_refused(void) {
  const quorate_core none = {0};
  quorate_core core;
  quorate_output* output = NULL;
  uint64_t number = 1;
  quorate_core_config config = config_of(1);
  CHECK(quorate_core_destroy(none, &error) == QUORATE_OK);
  CHECK_REFUSED(quorate_core_tick(none, 0, &error), QUORATE_BAD_HANDLE, "is 0");
  CHECK_REFUSED(quorate_core_create(NULL, &core, &error), QUORATE_INVALID, "config: NULL");
  CHECK_REFUSED(quorate_core_create(&config, NULL, &error), QUORATE_INVALID, "core: NULL");
  CHECK(quorate_core_create(&config, &core, &error) == QUORATE_OK);
  CHECK_REFUSED(quorate_core_take(core, NULL, &error), QUORATE_INVALID, "output: NULL");
  CHECK_REFUSED(quorate_core_state(core, NULL, &error), QUORATE_INVALID, "state: NULL");
  CHECK_REFUSED(quorate_core_deadline(core, NULL, &error), QUORATE_INVALID, "deadline: NULL");
  CHECK(quorate_core_destroy(core, &error) == QUORATE_OK);
  CHECK_REFUSED(quorate_core_destroy(core, &error), QUORATE_BAD_HANDLE, "destroyed");
  CHECK_REFUSED(quorate_core_tick(core, 0, &error), QUORATE_BAD_HANDLE, "destroyed");
  CHECK_REFUSED(quorate_core_step(core, 0, 2, "x", 1, &number, &error), QUORATE_BAD_HANDLE,
                "destroyed");
  CHECK(number == 0);
  CHECK_REFUSED(quorate_core_take(core, &output, &error), QUORATE_BAD_HANDLE, "destroyed");
  CHECK(output == NULL);
  CHECK(quorate_core_report(core, NULL, 0) == 0);
  CHECK_REFUSED(quorate_core_tick((quorate_core){UINT64_MAX}, 0, &error), QUORATE_BAD_HANDLE,
                "never");
}

static void check_config(const quorate_core_config* config, quorate_status status,
                         const char* text) {
  quorate_core core = {7};
  CHECK_REFUSED(quorate_core_create(config, &core, &error), status, text);
  CHECK(core.handle == 0);
}

static void a_configuration_that_cannot_work_is_refused_by_its_field(void) {
  const uint64_t twice[] = {2, 3, 2};
  const uint64_t nobody[] = {2, 0};
  quorate_core_config config;
  CHECK(quorate_core_config_defaults(NULL, 1, 1) == QUORATE_INVALID);
  CHECK(quorate_core_config_defaults(&config, QUORATE_ABI_VERSION + 1, sizeof config) ==
        QUORATE_VERSION_MISMATCH);
  CHECK(quorate_core_config_defaults(&config, QUORATE_ABI_VERSION, sizeof config - 8) ==
        QUORATE_VERSION_MISMATCH);
#define BROKEN(change, status, text)     \
  do {                                   \
    config = config_of(1);               \
    change;                              \
    check_config(&config, status, text); \
  } while (0)
  BROKEN(config.version = 0, QUORATE_VERSION_MISMATCH, "config.version: 0");
  BROKEN(config.size = 12, QUORATE_VERSION_MISMATCH, "config.size: 12");
  BROKEN(config.id = 0, QUORATE_INVALID, "config.id");
  BROKEN(config.peer_count = 0, QUORATE_INVALID, "config.peers: empty");
  BROKEN(config.peers = NULL, QUORATE_INVALID, "config.peers: NULL");
  BROKEN(config.peers = twice; config.peer_count = 3, QUORATE_INVALID, "named twice");
  BROKEN(config.peers = nobody; config.peer_count = 2, QUORATE_INVALID, "config.peers: 0");
  BROKEN(config.now = UINT64_MAX, QUORATE_INVALID, "config.now");
  BROKEN(config.now = (UINT64_C(1) << 61) + 1, QUORATE_INVALID, "config.now");
  BROKEN(config.state = "abc"; config.state_size = SIZE_MAX, QUORATE_INVALID, "config.state: its");
  BROKEN(config.heartbeat_us = 200000, QUORATE_INVALID, "config.election_min_us");
  BROKEN(config.election_max_us = 1, QUORATE_INVALID, "config.election_max_us");
  BROKEN(config.resend_us = UINT64_MAX, QUORATE_INVALID, "config.resend_us");
  BROKEN(config.max_inflight_messages = UINT64_MAX, QUORATE_INVALID, "max_inflight_messages");
  BROKEN(config.pre_vote = 2, QUORATE_INVALID, "config.pre_vote: 2");
  BROKEN(config.pre_vote = 0, QUORATE_INVALID, "config.pre_vote: 0");
  BROKEN(config.applied = 3, QUORATE_INVALID, "config.applied: 3");
  BROKEN(config.state_size = 3, QUORATE_INVALID, "config.state: NULL");
  BROKEN(config.state = "abc"; config.state_size = 3, QUORATE_CORRUPT, "state: cut short");
  BROKEN(config.snapshot = "abc";
         config.snapshot_size = 3, QUORATE_INVALID, "config.snapshot: the state");
#undef BROKEN
}

static void what_was_persisted_is_taken_whole_or_not_at_all(void) {
  group* g = new_group();
  member* first = leader(g);
  propose(g, first, "abcdefgh");
  CHECK(quorate_core_snapshot(first->core, 5, "abcd", 4, &error) == QUORATE_OK);
  carry_out(g, first);
  quorate_core_config config = config_of(first->id);
  config.state = first->state.bytes;
  config.state_size = first->state.size;
  check_config(&config, QUORATE_CORRUPT, "the state belongs to that at index 5");
  config.snapshot = "abcx";
  config.snapshot_size = 4;
  check_config(&config, QUORATE_CORRUPT, "the state belongs to that at index 5");
  config.snapshot = "abcd";
  for (size_t i = 0; i < first->state.size; ++i) {
    first->state.bytes[i] ^= 1;
    check_config(&config, QUORATE_CORRUPT, "");
    first->state.bytes[i] ^= 1;
  }
  quorate_core core;
  const uint64_t others[] = {2, 3, 4};
  config.peers = others;
  check_config(&config, QUORATE_INVALID, "config.peers");
  config.peers = NULL;
  config.peer_count = 0;
  config.id = 9;
  check_config(&config, QUORATE_INVALID, "that of member 1, not of 9");
  config.id = first->id;
  CHECK(quorate_core_create(&config, &core, &error) == QUORATE_OK);
  CHECK(quorate_core_destroy(core, &error) == QUORATE_OK);

  quorate_persisted persisted;
  CHECK(quorate_inspect_state(first->state.bytes, first->state.size, &persisted, &error) ==
        QUORATE_OK);
  CHECK(persisted.snapshot == 5);
  CHECK(persisted.first == 6);
  CHECK(persisted.last == 9);
  CHECK(persisted.vote == first->id);
  CHECK(persisted.term > 0);
  CHECK_REFUSED(quorate_inspect_state("abc", 3, &persisted, &error), QUORATE_CORRUPT, "cut short");
  end_group(g);
}

static void calls_that_make_no_sense_change_nothing(void) {
  group* g = new_group();
  member* first = leader(g);
  member* other = &g->members[first->id % kMembers];
  uint64_t index = 9;
  uint64_t term = 9;
  pass(g, 100 * 1000);
  CHECK_REFUSED(quorate_core_propose(other->core, g->now, "x", 1, &index, &term, &error),
                QUORATE_NOT_LEADER, "propose there");
  CHECK(error.leader == first->id);
  CHECK(index == 0 && term == 0);
  CHECK_REFUSED(quorate_core_propose(first->core, g->now, NULL, 1, &index, &term, &error),
                QUORATE_INVALID, "bytes: NULL");
  CHECK(quorate_core_propose(first->core, g->now, NULL, 0, &index, &term, &error) == QUORATE_OK);
  CHECK(index == 2);
  CHECK_REFUSED(quorate_core_snapshot(first->core, 2, "s", 1, &error), QUORATE_INVALID, "index: 2");
  CHECK_REFUSED(quorate_core_snapshot(first->core, 0, "s", 1, &error), QUORATE_INVALID, "index: 0");
  CHECK_REFUSED(quorate_core_unreachable(first->core, g->now, 4, &error), QUORATE_INVALID,
                "peer: 4");
  CHECK_REFUSED(quorate_core_unreachable(first->core, g->now, first->id, &error), QUORATE_INVALID,
                "peer");
  CHECK_REFUSED(quorate_core_tick(first->core, UINT64_MAX, &error), QUORATE_INVALID, "now");
  CHECK_REFUSED(quorate_core_step(first->core, g->now, 2, NULL, 5, NULL, &error), QUORATE_INVALID,
                "NULL");
  CHECK_REFUSED(quorate_core_step(first->core, g->now, 2, "", 0, NULL, &error), QUORATE_CORRUPT,
                "short");
  CHECK_REFUSED(quorate_core_step(first->core, g->now, 2, "123456789", 9, NULL, &error),
                QUORATE_CORRUPT, "checksum");
  CHECK(quorate_core_tick(first->core, 0, &error) == QUORATE_OK);  // an earlier time is permitted
  end_group(g);
}

static void a_message_counts_for_its_addressee_and_as_it_was_sent(void) {
  group* g = new_group();
  member* first = leader(g);
  pass(g, 100 * 1000);
  CHECK(quorate_core_propose(first->core, g->now, "x", 1, NULL, NULL, &error) == QUORATE_OK);
  quorate_output* output = NULL;
  CHECK(quorate_core_take(first->core, &output, &error) == QUORATE_OK);
  CHECK(output->message_count == 2);
  const quorate_message message = output->messages[0];
  member* to = &g->members[message.to - 1];
  member* third = &g->members[6 - first->id - message.to - 1];
  blob bytes = copy_of(message.bytes, message.size);
  quorate_output_free(output);
  CHECK_REFUSED(
      quorate_core_step(to->core, g->now, third->id, bytes.bytes, bytes.size, NULL, &error),
      QUORATE_INVALID, "from");
  CHECK_REFUSED(
      quorate_core_step(third->core, g->now, first->id, bytes.bytes, bytes.size, NULL, &error),
      QUORATE_INVALID, "to: n");
  for (size_t i = 0; i < bytes.size; ++i) {
    bytes.bytes[i] ^= 0x10;
    CHECK(quorate_core_step(to->core, g->now, first->id, bytes.bytes, bytes.size, NULL, &error) ==
          QUORATE_CORRUPT);
    bytes.bytes[i] ^= 0x10;
    CHECK(quorate_core_step(to->core, g->now, first->id, bytes.bytes, i, NULL, &error) ==
          QUORATE_CORRUPT);
  }
  CHECK(quorate_core_step(to->core, g->now, first->id, bytes.bytes, bytes.size, NULL, &error) ==
        QUORATE_OK);
  free(bytes.bytes);
  end_group(g);
}

// ---- The size of the state

static void a_persisted_entry_takes_at_most_sixty_bytes_beside_its_command(void) {
  static const size_t sizes[] = {0, 1, 15, 16, 100, 5000};
  group* g = new_group();
  member* first = leader(g);
  const size_t empty = first->state.size;
  char command[5000];
  memset(command, 'c', sizeof command);
  size_t payload = 0;
  size_t entries = 0;
  for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; ++i) {
    for (int n = 0; n < 50; ++n, ++entries, payload += sizes[i]) {
      CHECK(quorate_core_propose(first->core, g->now, command, sizes[i], NULL, NULL, &error) ==
            QUORATE_OK);
    }
  }
  carry_out(g, first);
  CHECK(first->state.size >= payload);
  CHECK(first->state.size <= empty + payload + 60 * entries);
  deliver_all(g);
  for (size_t i = 0; i < kMembers; ++i) {
    CHECK(g->members[i].state.size <= empty + payload + 60 * entries);
  }
  end_group(g);
}

static void names_and_versions(void) {
  CHECK(quorate_abi_version() == QUORATE_ABI_VERSION);
  CHECK(strcmp(quorate_status_name(QUORATE_OK), "QUORATE_OK") == 0);
  CHECK(strcmp(quorate_status_name(QUORATE_INTERNAL_ERROR), "QUORATE_INTERNAL_ERROR") == 0);
  CHECK(strcmp(quorate_status_name((quorate_status)99), "an unknown status") == 0);
}

int main(void) {
  names_and_versions();
  elects_and_replicates();
  a_burst_shares_its_messages();
  starts_again_from_what_it_persisted();
  a_snapshot_shortens_the_log_and_catches_up_who_was_away();
  a_request_has_its_answer_in_the_same_take();
  handles_that_are_none_are_refused();
  a_configuration_that_cannot_work_is_refused_by_its_field();
  what_was_persisted_is_taken_whole_or_not_at_all();
  calls_that_make_no_sense_change_nothing();
  a_message_counts_for_its_addressee_and_as_it_was_sent();
  a_persisted_entry_takes_at_most_sixty_bytes_beside_its_command();
  printf("%s\n", failures == 0 ? "all checks passed" : "some checks failed");
  return failures == 0 ? 0 : 1;
}
