// Tests the node in quorate/c.h from C: nodes replicate, read, take snapshots and restart, also
// when several threads use them. Then passes invalid arguments to all functions.
#define _POSIX_C_SOURCE 200809L
#include <arpa/inet.h>
#include <inttypes.h>
#include <pthread.h>
#include <quorate/c.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "check.h"
#include "tally.h"

enum { kMembers = 3 };

// ---- Nodes

static char root[kPath];

static void remove_root(void) {
  char command[kPath + kText];
  snprintf(command, sizeof command, "rm -rf '%s'", root);
  CHECK(system(command) == 0);
}

static uint16_t free_port(void) {
  static atomic_uint next;
  for (;;) {
    const uint16_t port = (uint16_t)(10000 + ((unsigned)getpid() * 13 + next++) % 20000);
    const int probe = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    const int taken = bind(probe, (struct sockaddr*)&at, sizeof at);
    close(probe);
    if (taken == 0) {
      return port;
    }
  }
}

typedef struct cluster {
  char name[kText];
  char addresses[kMembers + 1][kText];
  char directories[kMembers + 1][kPath + kText];
  quorate_member members[kMembers + 1];
  size_t size;
  quorate_machine machine;
  quorate_node nodes[kMembers + 1];
} cluster;

static void name_members(cluster* c, const char* name, size_t size) {
  memset(c, 0, sizeof *c);
  snprintf(c->name, sizeof c->name, "%s", name);
  c->size = size;
  c->machine = tally_machine();
  for (size_t i = 0; i <= kMembers; ++i) {
    snprintf(c->addresses[i], sizeof c->addresses[i], "127.0.0.1:%d", free_port());
    snprintf(c->directories[i], sizeof c->directories[i], "%s/%s-%zu", root, name, i + 1);
    c->members[i].id = i + 1;
    c->members[i].address = c->addresses[i];
  }
}

static quorate_node_config node_config_of(cluster* c, size_t i, uint32_t start) {
  quorate_node_config config;
  CHECK(quorate_node_config_init(&config) == QUORATE_OK);
  config.id = i + 1;
  config.directory = c->directories[i];
  config.address = c->addresses[i];
  config.members = c->members;
  config.member_count = c->size;
  config.start = start;
  config.machine = &c->machine;
  config.no_forwarding = 1;
  config.segment_bytes = 1 << 20;
  return config;
}

static void open_node(cluster* c, size_t i, uint32_t start) {
  const quorate_node_config config = node_config_of(c, i, start);
  CHECK(quorate_node_open(&config, &c->nodes[i], &error) == QUORATE_OK);
}

static void close_nodes(cluster* c) {
  for (size_t i = 0; i <= kMembers; ++i) {
    CHECK(quorate_node_close(c->nodes[i], &error) == QUORATE_OK);
    c->nodes[i].handle = 0;
  }
}

static int has_no_effect(quorate_status status) { return quorate_may_retry(status); }

// A copy of a quorate_outcome. The result is a text.
typedef struct reply {
  uint64_t index;
  char result[kText];
} reply;

static reply copy_and_free(quorate_outcome* outcome) {
  reply copy = {.index = outcome->index};
  CHECK(outcome->term > 0 && outcome->result_size < sizeof copy.result);
  memcpy(copy.result, outcome->result, outcome->result_size);
  quorate_outcome_free(outcome);
  return copy;
}

// Proposes a command to one node after the other, until one accepts it. Returns the index of this
// node. `replied` may be NULL.
static size_t propose(cluster* c, const char* command, reply* replied) {
  for (;; sched_yield()) {
    for (size_t i = 0; i <= kMembers; ++i) {
      if (c->nodes[i].handle == 0) {
        continue;
      }
      quorate_outcome* outcome = NULL;
      const quorate_status status =
          quorate_node_propose(c->nodes[i], 1, command, strlen(command), &outcome, &error);
      if (!has_no_effect(status)) {
        CHECK(status == QUORATE_OK);
        const reply copy = copy_and_free(outcome);
        if (replied != NULL) {
          *replied = copy;
        }
        return i;
      }
    }
  }
}

static void check_total(quorate_node node, const char* expected) {
  quorate_outcome* outcome = NULL;
  quorate_status status = QUORATE_NO_EFFECT;
  while (has_no_effect(status)) {
    status = quorate_node_read(node, 1, QUORATE_READ_LINEARIZABLE, query_total, &kept_sink,
                               &outcome, &error);
  }
  CHECK(status == QUORATE_OK);
  CHECK(strcmp(copy_and_free(outcome).result, expected) == 0);
}

// ---- Normal use

static void test_replicates_and_reads_everywhere(void) {
  cluster c;
  name_members(&c, "replicates", kMembers);
  for (size_t i = 0; i < kMembers; ++i) {
    open_node(&c, i, QUORATE_START_NEW);
  }
  reply outcome;
  size_t leader = propose(&c, "20", &outcome);
  CHECK(strcmp(outcome.result, "20") == 0);
  propose(&c, "22", &outcome);
  CHECK(strcmp(outcome.result, "42") == 0);
  for (size_t i = 0; i < kMembers; ++i) {
    check_total(c.nodes[i], "42");
  }

  quorate_group_status* status = NULL;
  CHECK(quorate_node_status(c.nodes[leader], 1, &status, &error) == QUORATE_OK);
  close_nodes(&c);
  CHECK(status->committed >= outcome.index && status->voter_count == kMembers);
  CHECK(status->voters[2] == 3 && status->learners == NULL);
  CHECK(status->health == QUORATE_HEALTH_OK && strcmp(status->health_detail, "") == 0);
  quorate_group_status_free(status);
}

static void test_snapshots_and_restarts(void) {
  cluster c;
  name_members(&c, "restarts", 1);
  open_node(&c, 0, QUORATE_START_NEW);
  reply outcome;
  propose(&c, "5", &outcome);
  uint64_t index = 0;
  const int finished = finished_snapshots;
  CHECK(quorate_node_snapshot(c.nodes[0], 1, &index, &error) == QUORATE_OK);
  CHECK(index == outcome.index && finished_snapshots == finished + 1);
  propose(&c, "6", &outcome);
  CHECK(quorate_node_close(c.nodes[0], &error) == QUORATE_OK);

  const int restored_before = restored;
  open_node(&c, 0, QUORATE_START_RESTART);
  CHECK(restored == restored_before + 1);
  check_total(c.nodes[0], "11");
  char backup[kPath + kText];
  snprintf(backup, sizeof backup, "%s/backup", root);
  CHECK(quorate_node_backup(c.nodes[0], 1, NULL, &error) == QUORATE_INVALID);
  CHECK(quorate_node_backup(c.nodes[0], 1, backup, &error) == QUORATE_OK);
  close_nodes(&c);

  name_members(&c, "from-backup", 1);
  quorate_node_config config = node_config_of(&c, 0, QUORATE_START_NEW);
  config.initial_snapshot = backup;
  CHECK(quorate_node_open(&config, &c.nodes[0], &error) == QUORATE_OK);
  check_total(c.nodes[0], "11");
  close_nodes(&c);
  CHECK(begun_snapshots == finished_snapshots);
}

static void test_members_come_and_go(void) {
  cluster c;
  name_members(&c, "members", kMembers);
  for (size_t i = 0; i < kMembers; ++i) {
    open_node(&c, i, QUORATE_START_NEW);
  }
  propose(&c, "1", NULL);
  open_node(&c, kMembers, QUORATE_START_JOIN);
  const uint64_t joined = kMembers + 1;
  quorate_status status = QUORATE_NO_EFFECT;
  while (has_no_effect(status)) {
    const size_t leader = propose(&c, "1", NULL);
    status = quorate_node_add(c.nodes[leader], 1, &c.members[kMembers], &error);
  }
  CHECK(status == QUORATE_OK);
  status = QUORATE_NO_EFFECT;
  while (has_no_effect(status)) {
    const size_t leader = propose(&c, "0", NULL);
    status = quorate_node_remove(c.nodes[leader], 1, joined, &error);
  }
  CHECK(status == QUORATE_OK);
  status = QUORATE_NO_EFFECT;
  while (has_no_effect(status)) {
    const size_t leader = propose(&c, "0", NULL);
    status = quorate_node_transfer(c.nodes[leader], 1, (leader + 1) % kMembers + 1, &error);
  }
  CHECK(status == QUORATE_OK);
  close_nodes(&c);
}

static void test_a_follower_says_who_leads(void) {
  cluster c;
  name_members(&c, "follower", kMembers);
  for (size_t i = 0; i < kMembers; ++i) {
    open_node(&c, i, QUORATE_START_NEW);
  }
  for (int notified = 0; !notified; sched_yield()) {
    const size_t leader = propose(&c, "1", NULL);
    const size_t follower = (leader + 1) % kMembers;
    const quorate_status status = quorate_node_propose(c.nodes[follower], 1, "1", 1, NULL, &error);
    notified = status == QUORATE_NOT_LEADER && error.leader == leader + 1;
  }
  CHECK(strstr(error.message, "leads") != NULL);
  close_nodes(&c);
}

static void test_a_follower_forwards_by_default(void) {
  cluster c;
  name_members(&c, "forwards", kMembers);
  for (size_t i = 0; i < kMembers; ++i) {
    quorate_node_config config = node_config_of(&c, i, QUORATE_START_NEW);
    config.no_forwarding = 0;
    config.compare_every = 1;
    CHECK(quorate_node_open(&config, &c.nodes[i], &error) == QUORATE_OK);
  }
  propose(&c, "0", NULL);
  for (size_t i = 0; i < kMembers; ++i) {
    quorate_status status = QUORATE_NO_EFFECT;
    while (has_no_effect(status)) {
      status = quorate_node_propose(c.nodes[i], 1, "1", 1, NULL, &error);
    }
    CHECK(status == QUORATE_OK);
  }
  check_total(c.nodes[0], "3");
  quorate_group_status* status = NULL;
  CHECK(quorate_node_status(c.nodes[0], 1, &status, &error) == QUORATE_OK);
  CHECK(status->diverged_at == 0);
  quorate_group_status_free(status);
  close_nodes(&c);
}

// ---- Asynchronous proposals

typedef struct answers {
  atomic_int done;
  atomic_int of_no_effect;
  atomic_int unknown;
  quorate_node node;  // if set, the callback calls this node, which must refuse it
} answers;

static void count_answer(void* context, quorate_status status, const quorate_outcome* outcome,
                         const quorate_error* failure) {
  answers* a = context;
  CHECK((status == QUORATE_OK) == (failure->message[0] == '\0'));
  CHECK((status == QUORATE_OK) == (outcome != NULL));
  if (a->node.handle != 0) {
    CHECK_REFUSED(quorate_node_propose(a->node, 1, "1", 1, NULL, &error), QUORATE_IN_CALLBACK,
                  "another thread");
    CHECK_REFUSED(quorate_node_close(a->node, &error), QUORATE_IN_CALLBACK, "quorate_node_close");
  }
  if (status == QUORATE_OK) {
    CHECK(outcome->result_size > 0);
    ++a->done;
  } else if (status == QUORATE_UNKNOWN) {
    ++a->unknown;
  } else {
    ++a->of_no_effect;
  }
}

static void test_each_async_proposal_is_answered_once(void) {
  enum { kProposals = 200 };
  cluster c;
  name_members(&c, "async", 1);
  open_node(&c, 0, QUORATE_START_NEW);
  propose(&c, "0", NULL);
  answers a = {.node = c.nodes[0]};
  for (int i = 0; i < kProposals; ++i) {
    CHECK(quorate_node_propose_async(c.nodes[0], 1, "1", 1, count_answer, &a, &error) ==
          QUORATE_OK);
  }
  close_nodes(&c);  // calls all outstanding callbacks first
  CHECK(a.done + a.of_no_effect + a.unknown == kProposals);
  CHECK_REFUSED(quorate_node_propose_async(a.node, 1, "1", 1, count_answer, &a, &error),
                QUORATE_BAD_HANDLE, "closed");
  CHECK(a.done + a.of_no_effect + a.unknown == kProposals);
}

// ---- Several threads

typedef struct worker {
  cluster c;
  quorate_node shared;
  int number;
} worker;

static void* run_own_node(void* argument) {
  worker* w = argument;
  char name[kText];
  snprintf(name, sizeof name, "own-%d", w->number);
  name_members(&w->c, name, 1);
  open_node(&w->c, 0, QUORATE_START_NEW);
  reply outcome;
  for (int i = 0; i < 50; ++i) {
    propose(&w->c, "2", &outcome);
  }
  CHECK(strcmp(outcome.result, "100") == 0);
  check_total(w->c.nodes[0], "100");
  close_nodes(&w->c);
  return NULL;
}

// Uses the node until another thread closes it.
static void* use_shared_node(void* argument) {
  worker* w = argument;
  for (;;) {
    const quorate_status proposed = quorate_node_propose(w->shared, 1, "1", 1, NULL, &error);
    CHECK(proposed == QUORATE_OK || proposed == QUORATE_BAD_HANDLE || proposed == QUORATE_UNKNOWN ||
          has_no_effect(proposed));
    quorate_group_status* status = NULL;
    const quorate_status notified = quorate_node_status(w->shared, 1, &status, &error);
    quorate_group_status_free(status);
    if (notified != QUORATE_OK) {
      CHECK(notified == QUORATE_BAD_HANDLE || notified == QUORATE_NOT_FOUND);
      return NULL;
    }
  }
}

static void test_threads(void) {
  enum { kWorkers = 4 };
  static worker workers[kWorkers];
  pthread_t threads[kWorkers];
  for (int i = 0; i < kWorkers; ++i) {
    workers[i].number = i;
    CHECK(pthread_create(&threads[i], NULL, run_own_node, &workers[i]) == 0);
  }
  for (int i = 0; i < kWorkers; ++i) {
    pthread_join(threads[i], NULL);
  }

  cluster c;
  name_members(&c, "shared", 1);
  open_node(&c, 0, QUORATE_START_NEW);
  for (int i = 0; i < kWorkers; ++i) {
    workers[i].shared = c.nodes[0];
    CHECK(pthread_create(&threads[i], NULL, use_shared_node, &workers[i]) == 0);
  }
  for (int i = 0; i < 20; ++i) {
    propose(&c, "1", NULL);
  }
  close_nodes(&c);
  for (int i = 0; i < kWorkers; ++i) {
    pthread_join(threads[i], NULL);
  }
}

// ---- State machines that fail

static atomic_int machine_failures;

static void hear(void* context, const quorate_event* event) {
  CHECK(context == &machine_failures && event->text != NULL && event->kind > 0);
  if (event->kind == QUORATE_EVENT_STATE_MACHINE_FAILED) {
    const char* why = event->group == 1 ? "no such number" : "0 results for 1 commands";
    CHECK(strstr(event->text, why) != NULL);
    ++machine_failures;
  }
}

static void test_a_machine_that_fails_ends_its_group_alone(void) {
  cluster c;
  name_members(&c, "fails", 1);
  const uint64_t groups[] = {1, 2};
  quorate_node_config config = node_config_of(&c, 0, QUORATE_START_NEW);
  config.groups = groups;
  config.group_count = 2;
  config.on_event = hear;
  config.event_context = &machine_failures;
  CHECK(quorate_node_open(&config, &c.nodes[0], &error) == QUORATE_OK);
  propose(&c, "1", NULL);
  CHECK(quorate_node_read(c.nodes[0], 1, QUORATE_READ_LINEARIZABLE, fail_to_answer, NULL, NULL,
                          &error) == QUORATE_INVALID);
  CHECK(strstr(error.message, "query() returned 2: not today") != NULL);
  CHECK(quorate_node_wait_for_change(c.nodes[0], 1, query_total, &kept_sink, "0", 1, 0, NULL,
                                     &error) == QUORATE_OK);
  CHECK(quorate_node_wait_for_change(c.nodes[0], 1, query_total, &kept_sink, "1", 1, 50, NULL,
                                     &error) == QUORATE_NO_EFFECT);

  CHECK_REFUSED(quorate_node_propose(c.nodes[0], 1, "fail", 4, NULL, &error), QUORATE_UNKNOWN,
                "apply() returned 3: no such number");
  quorate_status status = QUORATE_NO_EFFECT;
  quorate_outcome* answer = NULL;
  while (has_no_effect(status)) {
    status = quorate_node_propose(c.nodes[0], 2, "4", 1, &answer, &error);
  }
  CHECK(status == QUORATE_OK && strcmp(copy_and_free(answer).result, "4") == 0);
  CHECK_REFUSED(quorate_node_propose(c.nodes[0], 2, "silent", 6, NULL, &error), QUORATE_UNKNOWN,
                "0 results for 1 commands");
  close_nodes(&c);
  CHECK(machine_failures == 2);
}

static void test_a_machine_that_does_not_open_is_named(void) {
  cluster c;
  name_members(&c, "unlucky", 1);
  c.machine.context = &c;
  const uint64_t group = 13;
  quorate_node_config config = node_config_of(&c, 0, QUORATE_START_NEW);
  config.groups = &group;
  config.group_count = 1;
  quorate_node node = {7};
  CHECK_REFUSED(quorate_node_open(&config, &node, &error), QUORATE_INVALID,
                "open() returned 7: 13 brings bad luck");
  CHECK(node.handle == 0);
}

// ---- Invalid arguments

#define BROKEN(change, expected, text)                                        \
  do {                                                                        \
    quorate_node_config config = node_config_of(&c, 0, QUORATE_START_NEW);    \
    quorate_node node = {7};                                                  \
    c.machine = tally_machine();                                              \
    change;                                                                   \
    CHECK_REFUSED(quorate_node_open(&config, &node, &error), expected, text); \
    CHECK(node.handle == 0);                                                  \
  } while (0)

static void test_wrong_options(void) {
  cluster c;
  name_members(&c, "wrong", 1);
  CHECK(quorate_node_config_defaults(NULL, QUORATE_ABI_VERSION, 1) == QUORATE_INVALID);
  quorate_node_config some;
  CHECK(quorate_node_config_defaults(&some, QUORATE_ABI_VERSION + 1, sizeof some) ==
        QUORATE_VERSION_MISMATCH);
  CHECK_REFUSED(quorate_node_open(NULL, &c.nodes[0], &error), QUORATE_INVALID, "config: NULL");
  CHECK_REFUSED(quorate_node_open(&some, NULL, &error), QUORATE_INVALID, "node: NULL");
  BROKEN(config.version = 9, QUORATE_VERSION_MISMATCH, "config.version: 9");
  BROKEN(config.size = 12, QUORATE_VERSION_MISMATCH, "config.size: 12");
  BROKEN(config.machine = NULL, QUORATE_INVALID, "config.machine: NULL");
  BROKEN(c.machine.version = 0, QUORATE_VERSION_MISMATCH, "machine.version: 0");
  BROKEN(c.machine.size = 8, QUORATE_VERSION_MISMATCH, "machine.size: 8");
  BROKEN(c.machine.open = NULL, QUORATE_INVALID, "machine.open: NULL");
  BROKEN(c.machine.apply = NULL, QUORATE_INVALID, "machine.apply: NULL");
  BROKEN(c.machine.snapshot = NULL, QUORATE_INVALID, "machine.snapshot: NULL");
  BROKEN(c.machine.restore = NULL, QUORATE_INVALID, "machine.restore: NULL");
  BROKEN(config.directory = NULL, QUORATE_INVALID, "directory: empty");
  BROKEN(config.address = NULL, QUORATE_INVALID, "address: empty");
  BROKEN(config.members = NULL, QUORATE_INVALID, "config.members: NULL");
  BROKEN(c.members[0].id = 0, QUORATE_INVALID, "members: 0 is not a valid id");
  c.members[0].id = 1;
  BROKEN(c.members[0].address = NULL, QUORATE_INVALID, "n1 has no address");
  c.members[0].address = c.addresses[0];
  BROKEN(config.group_count = 1, QUORATE_INVALID, "config.groups: NULL");
  BROKEN(config.start = 3, QUORATE_INVALID, "config.start: 3");
  BROKEN(config.start = QUORATE_START_RESTART, QUORATE_NOT_FOUND, "wrong-1");
  BROKEN(config.lease_reads = 2, QUORATE_INVALID, "config.lease_reads: 2");
  BROKEN(config.keep_slow_leader = 2, QUORATE_INVALID, "config.keep_slow_leader: 2");
  BROKEN(config.no_forwarding = 2, QUORATE_INVALID, "config.no_forwarding: 2");
  BROKEN(config.apply_threads = 257, QUORATE_INVALID, "apply_threads: 257");
  BROKEN(config.heartbeat_ms = UINT64_MAX, QUORATE_INVALID, "config.heartbeat_ms");
  BROKEN(config.lease_reads = 1; config.quiesce_after_ms = 1000, QUORATE_INVALID, "lease_reads");
  BROKEN(config.tls_certificate = "n.pem"; config.tls_key = "n.key";
         config.tls_trusted_ca = "no-ca.pem", QUORATE_INVALID, "no-ca.pem");
  struct stat there;
  CHECK(stat(c.directories[0], &there) != 0);  // the failed calls have not created the directory
}

static void* put_elsewhere(void* sink) {
  CHECK(quorate_put(*(quorate_sink*)sink, "1", 1) == QUORATE_BAD_HANDLE);
  return NULL;
}

static int use_sinks_wrongly(void* machine, void* context, quorate_sink answer) {
  (void)machine;
  (void)context;
  CHECK(quorate_put(answer, NULL, 1) == QUORATE_INVALID);
  CHECK(quorate_put(answer, "1", SIZE_MAX) == QUORATE_INVALID);
  CHECK(quorate_put((quorate_sink){0}, "1", 1) == QUORATE_BAD_HANDLE);
  CHECK(quorate_set_error(answer, NULL) == QUORATE_INVALID);
  pthread_t other;
  CHECK(pthread_create(&other, NULL, put_elsewhere, &answer) == 0);
  pthread_join(other, NULL);
  return 0;
}

static void test_calls_at_the_wrong_time(void) {
  const quorate_node none = {0};
  CHECK_REFUSED(quorate_node_propose(none, 1, "1", 1, NULL, &error), QUORATE_BAD_HANDLE, "is 0");
  CHECK(quorate_node_close(none, &error) == QUORATE_OK && error.message[0] == '\0');
  cluster c;
  name_members(&c, "timing", 1);
  open_node(&c, 0, QUORATE_START_NEW);
  propose(&c, "1", NULL);
  quorate_node node = c.nodes[0];
  quorate_outcome* outcome = (quorate_outcome*)&c;
  CHECK_REFUSED(quorate_node_propose(node, 1, NULL, 1, &outcome, &error), QUORATE_INVALID,
                "bytes: NULL");
  CHECK(outcome == NULL);
  char* const endless = calloc(1, QUORATE_MAX_COMMAND_BYTES + 1);
  CHECK_REFUSED(quorate_node_propose(node, 1, endless, QUORATE_MAX_COMMAND_BYTES + 1, NULL, &error),
                QUORATE_INVALID, "command: 16777217 bytes");
  free(endless);
  CHECK(quorate_node_propose(node, 1, NULL, 0, NULL, &error) == QUORATE_OK);
  CHECK_REFUSED(quorate_node_propose_async(node, 1, "1", 1, NULL, NULL, &error), QUORATE_INVALID,
                "done");
  CHECK_REFUSED(quorate_node_read(node, 1, 9, query_total, NULL, NULL, &error), QUORATE_INVALID,
                "kind");
  CHECK_REFUSED(quorate_node_read(node, 1, 1, NULL, NULL, NULL, &error), QUORATE_INVALID, "query");
  CHECK(quorate_node_read(node, 1, 3, use_sinks_wrongly, NULL, &outcome, &error) == QUORATE_OK);
  CHECK(outcome->result == NULL && outcome->result_size == 0);
  quorate_outcome_free(outcome);
  CHECK_REFUSED(quorate_node_status(node, 1, NULL, &error), QUORATE_INVALID, "status: NULL");
  quorate_group_status* status = (quorate_group_status*)&c;
  CHECK(quorate_node_status(node, 9, &status, &error) == QUORATE_NOT_FOUND && status == NULL);
  CHECK_REFUSED(quorate_node_add(node, 1, NULL, &error), QUORATE_INVALID, "member: NULL");
  CHECK_REFUSED(quorate_node_remove(node, 1, 1, &error), QUORATE_INVALID, "last voter");
  CHECK_REFUSED(quorate_node_propose(node, 7, "1", 1, NULL, &error), QUORATE_INVALID, "group 7");
  CHECK(quorate_put(kept_sink, "1", 1) == QUORATE_BAD_HANDLE);

  quorate_node_config config = node_config_of(&c, 0, QUORATE_START_RESTART);
  quorate_node second = {7};
  // The first node still uses the directory.
  CHECK(quorate_node_open(&config, &second, &error) != QUORATE_OK);
  CHECK(second.handle == 0 && error.message[0] != '\0');

  CHECK(quorate_node_close(node, &error) == QUORATE_OK);
  CHECK_REFUSED(quorate_node_close(node, &error), QUORATE_BAD_HANDLE, "closed");
  CHECK_REFUSED(quorate_node_propose(node, 1, "1", 1, NULL, &error), QUORATE_BAD_HANDLE, "closed");
  CHECK_REFUSED(quorate_node_read(node, 1, 1, query_total, NULL, NULL, &error), QUORATE_BAD_HANDLE,
                "closed");
  CHECK(quorate_node_status(node, 1, &status, &error) == QUORATE_BAD_HANDLE);
}

// ---- quorate_check_machine()

static int apply_by_the_clock(void* machine, const quorate_command* commands, size_t count,
                              const void* position, size_t position_size, quorate_sink results) {
  static int clock;
  (void)machine;
  (void)commands;
  (void)position;
  (void)position_size;
  for (size_t i = 0; i < count; ++i) {
    char text[kText];
    const int size = snprintf(text, sizeof text, "%d", ++clock);
    CHECK(quorate_put(results, text, (size_t)size) == QUORATE_OK);
  }
  return 0;
}

static void count_the_clock(void* context, const char* check, const char* seen) {
  CHECK(seen[0] != '\0');
  *(int*)context += strcmp(check, "is-deterministic") == 0;
}

static void test_a_machine_is_tried_without_a_node(void) {
  const quorate_command commands[] = {{.bytes = (const uint8_t*)"1", .size = 1},
                                      {.bytes = (const uint8_t*)"-20", .size = 3},
                                      {.bytes = NULL, .size = 0},
                                      {.bytes = (const uint8_t*)"300", .size = 3}};
  char scratch[kPath + kText];
  snprintf(scratch, sizeof scratch, "%s/suite", root);
  quorate_machine machine = tally_machine();
  machine.apply = apply_by_the_clock;
  int found = 0;
  CHECK_REFUSED(
      quorate_check_machine(&machine, commands, 4, scratch, count_the_clock, &found, &error),
      QUORATE_INVALID, "is-deterministic");
  CHECK(found == 1);
  CHECK_REFUSED(quorate_check_machine(&machine, commands, 4, scratch, NULL, NULL, &error),
                QUORATE_INVALID, "is-deterministic");
  CHECK_REFUSED(quorate_check_machine(&machine, commands, 3, scratch, NULL, NULL, &error),
                QUORATE_INVALID, "four commands");
  CHECK_REFUSED(quorate_check_machine(&machine, NULL, 4, scratch, NULL, NULL, &error),
                QUORATE_INVALID, "commands: NULL");
  CHECK_REFUSED(quorate_check_machine(&machine, commands, (size_t)-1, scratch, NULL, NULL, &error),
                QUORATE_INVALID, "commands");
  CHECK_REFUSED(quorate_check_machine(&machine, commands, 4, NULL, NULL, NULL, &error),
                QUORATE_INVALID, "scratch: NULL");
  CHECK_REFUSED(quorate_check_machine(NULL, commands, 4, scratch, NULL, NULL, &error),
                QUORATE_INVALID, "machine: NULL");
  machine.version = 77;
  CHECK(quorate_check_machine(&machine, commands, 4, scratch, NULL, NULL, &error) ==
        QUORATE_VERSION_MISMATCH);
}

// ---- A node in a handler of atexit()

static cluster last;

static void use_the_last_node(void) {
  reply outcome;
  propose(&last, "2", &outcome);
  CHECK(strcmp(outcome.result, "42") == 0);
  close_nodes(&last);
  remove_root();
  if (failures != 0) {
    _exit(1);
  }
}

static void test_a_handler_of_atexit_may_use_a_node(void) {
  name_members(&last, "last", 1);
  open_node(&last, 0, QUORATE_START_NEW);
  propose(&last, "40", NULL);
  CHECK(atexit(use_the_last_node) == 0);
}

int main(void) {
  snprintf(root, sizeof root, "/tmp/quorate-c-node-XXXXXX");
  if (mkdtemp(root) == NULL) {
    perror(root);
    return 2;
  }
  test_replicates_and_reads_everywhere();
  test_snapshots_and_restarts();
  test_members_come_and_go();
  test_a_follower_says_who_leads();
  test_a_follower_forwards_by_default();
  test_each_async_proposal_is_answered_once();
  test_threads();
  test_a_machine_that_fails_ends_its_group_alone();
  test_a_machine_that_does_not_open_is_named();
  test_wrong_options();
  test_calls_at_the_wrong_time();
  test_a_machine_is_tried_without_a_node();
  CHECK(opened == closed);
  test_a_handler_of_atexit_may_use_a_node();
  if (failures == 0) {
    printf("all checks passed\n");
  }
  return failures != 0;
}
