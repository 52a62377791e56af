# The compiled tests that cover several folders. steps/CMakeLists.txt lists the tests of whole programs.

quorate_module(server_connections
  FOLDERS server/connections
  THREADS
  DEPS ctl grpc_client server_http server_proto env_posix)
quorate_module(sim_wal FOLDERS simulated/wal DEPS wal sim_env env_posix)
quorate_module(sim_transport FOLDERS simulated/transport DEPS transport sim_env)
quorate_module(sim_backup FOLDERS simulated/backup DEPS backup sim_env)
quorate_module(sim_nodes FOLDERS simulated/nodes THREADS DEPS sim_runtime env_posix)

if(QUORATE_HAVE_TESTS)
  quorate_repair_model()

  # The program of -DQUORATE_TOOLS=OFF, which must link without the server.
  quorate_add_cli(cli_without_server)
  target_compile_options(cli_without_server PRIVATE "SHELL:${QUORATE_TEST_FLAGS}")
  set_target_properties(cli_without_server PROPERTIES EXCLUDE_FROM_ALL ON)
  add_dependencies(cli_test cli_without_server)
endif()
