/* A small user's program in C. It runs a core that is the only member of its group, and applies a
   command. */
#include <quorate/c.h>
#include <stdio.h>

static quorate_error error;

static int fail(const char* what) {
  fprintf(stderr, "%s: %s\n", what, error.message);
  return 1;
}

int main(void) {
  static const uint64_t members[] = {1};
  quorate_core core;
  quorate_output* output = NULL;
  quorate_core_config config;
  quorate_core_config_init(&config);
  config.id = 1;
  config.peers = members;
  config.peer_count = 1;
  if (quorate_core_create(&config, &core, &error) != QUORATE_OK ||
      quorate_core_tick(core, 1000000, &error) != QUORATE_OK || /* elected */
      quorate_core_take(core, &output, &error) != QUORATE_OK) {
    return fail("the core does not start");
  }
  quorate_output_free(output);
  if (quorate_core_propose(core, 1000000, "hello", 5, NULL, NULL, &error) != QUORATE_OK ||
      quorate_core_take(core, &output, &error) != QUORATE_OK || output->apply_count == 0) {
    return fail("the command is not applied");
  }
  const quorate_apply* last = &output->applies[output->apply_count - 1];
  printf("applied %.*s with %u\n", (int)last->size, (const char*)last->bytes,
         quorate_abi_version());
  quorate_output_free(output);
  return quorate_core_destroy(core, &error) != QUORATE_OK;
}
