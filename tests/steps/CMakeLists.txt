# The steps of `make test` (label user), the other steps of CI (ci) and the nightly tests (night) as tests of ctest.
# `./dev test battery` runs one of them. They are a separate project, because some steps are builds with their own tests.
cmake_minimum_required(VERSION 4.4)
project(quorate_steps LANGUAGES NONE)
enable_testing()

set(JOBS 2 CACHE STRING "The number of processes that a step may use")
cmake_path(SET ROOT NORMALIZE "${CMAKE_CURRENT_SOURCE_DIR}/../..")
# The nightly tests use new seeds each time, but `./dev night` keeps its seed until it begins a new night.
set(SEED "$ENV{QUORATE_NIGHT_SEED}")
if(SEED STREQUAL "")
  string(TIMESTAMP SEED "%s" UTC)
endif()

# The steps of CI keep their files in memory if there is room, because a slow sync of a shared disk causes elections that
# most tests do not expect. The battery and the nightly tests tolerate such elections, so they use the disk.
execute_process(RESULT_VARIABLE memory_is_unusable
  COMMAND sh -c "test -w /dev/shm && ! findmnt -O noexec /dev/shm && test $(df -m --output=avail /dev/shm | tail -1) -gt 4000")

# step(<label> <kind> <name> <command>...)
#   busy   keeps all processors busy: one such step at a time, with a lower priority
#   waits  leaves the processors idle for at least half of its time, and runs at the same time as other steps
#   alone  measures time, and runs without other steps
# scripts/ctest reads the number of tests from the summary of the command. Without a summary, the step is one test.
function(step label kind name)
  set(processors 1)
  set(niceness 0)
  if(kind STREQUAL "busy")
    set(processors ${JOBS})
    set(niceness 10)
  endif()
  set(build release_build)
  if(label STREQUAL "user")
    set(build user_build)
  elseif("${ARGN}" MATCHES "tests/server/")
    set(build server_build)
  endif()
  add_test(NAME ${name} COMMAND nice -n ${niceness} ${ARGN} WORKING_DIRECTORY "${ROOT}")
  # ctest starts tests with a high COST first. Otherwise, steps that wait could occupy all processors.
  set_tests_properties(${name} PROPERTIES
    LABELS ${label}
    PROCESSORS ${processors}
    COST ${processors}
    RUN_SERIAL $<STREQUAL:${kind},alone>
    TIMEOUT $<IF:$<STREQUAL:${label},night>,20000,3600>
    FIXTURES_REQUIRED ${build})
  if(NOT label STREQUAL "night" AND NOT name STREQUAL "battery" AND NOT memory_is_unusable)
    set_tests_properties(${name} PROPERTIES ENVIRONMENT TMPDIR=/dev/shm)
  endif()
endfunction()

# build_step(<name> <preset> <target>...)
# Adds a build, which runs before the selected steps that have its name in FIXTURES_REQUIRED.
function(build_step name preset)
  add_test(NAME ${name} COMMAND nice scripts/dev/build ${preset} ${ARGN} WORKING_DIRECTORY "${ROOT}")
  set_tests_properties(${name} PROPERTIES FIXTURES_SETUP ${name} RESOURCE_LOCK ${preset} PROCESSORS ${JOBS} COST 1000 TIMEOUT 7200)
endfunction()

# seeds(<variable> <count>)
# Returns a range of new seeds for a nightly test.
function(seeds variable count)
  math(EXPR last "${SEED} + ${count} - 1")
  set(${variable} ${SEED}..${last} PARENT_SCOPE)
endfunction()

set(quorate_lab build/quorate-lab)
set(python /usr/bin/python3)  # Debian's Python has the packages that scripts/setup installs
set(pytest ${python} -m pytest -q)  # tests/conftest.py has the options --quorate, --etcd, --night and --seeds
set(night_pytest ${pytest} --night -m night)  # runs only the tests that CI omits
set(with_night_packages sh -c [[scripts/setup night && exec "$@"]] sh)
set(unit_tests env MALLOC_PERTURB_=165 scripts/ctest build -j ${JOBS})  # MALLOC_PERTURB_ overwrites freed memory
set(slowest_unit_tests "^Shrink.(TenThousandSteps|ALackOfProgress)")

build_step(user_build release quorate quorate-lab-server all_tests)
build_step(server_build release quorate quorate-lab-server)
build_step(release_build release all all_tests playground)
build_step(asan_build asan quorate)

# The steps of `make test`. They need only the packages of `scripts/setup build test`, and download nothing.
step(user busy unit_tests ${unit_tests} -LE long)
step(user busy course ${quorate_lab} course --runs 200 --jobs ${JOBS})
step(user busy sim_short ${quorate_lab} sim --seeds 1..200 --jobs ${JOBS})
step(user busy sim_server_short ${quorate_lab} sim --server --seeds 1..20 --for 30s --jobs ${JOBS})
set(client_tests tests/server/clients_test.py tests/server/kubernetes_test.py)
step(user waits clients ${pytest} ${client_tests} -k "not npm")
step(user waits make_run ${pytest} tests/server/make_run_test.py)

add_test(NAME lint COMMAND scripts/dev/lint WORKING_DIRECTORY "${ROOT}")
set_tests_properties(lint PROPERTIES LABELS ci)

# More unit tests. Running all of them with sanitizers takes half an hour, so CI repeats only the library's tests with
# ThreadSanitizer.
step(ci busy unit_tests_long ${unit_tests} -L long -E ${slowest_unit_tests})
step(ci busy tsan_library sh -c "scripts/dev/build tsan library_test && build/tsan/bin/library_test --gtest_brief=1")

# Model checking and simulations.
step(ci busy check ${quorate_lab} check --jobs ${JOBS})
step(ci busy check_random ${quorate_lab} check --random 1..2000 --jobs ${JOBS} --output build/random-failure.transcript)
step(ci busy sim ${quorate_lab} sim --seeds 201..1000 --jobs ${JOBS})
step(ci busy sim_server ${quorate_lab} sim --server --seeds 21..60 --for 30s --jobs ${JOBS})
step(ci busy sim_tls sh -c
  "${quorate_lab} sim --tls --seeds 97..104 --jobs ${JOBS} && ${quorate_lab} sim --tls --server --seeds 99..100 --jobs ${JOBS}")
step(ci busy course_elections ${quorate_lab} course Election --runs 10000 --jobs ${JOBS})
step(ci waits mutants_fit scripts/dev/mutants --list)
step(ci busy fuzz_short scripts/dev/fuzz 5)

# Tests with real processes: kill -9, SIGSTOP, partitions, full disks.
step(ci waits battery ${pytest} -n 4 tests/server/battery)

# Tests of the server with etcd's clients, and comparisons with etcd (docs/server/differences.md).
step(ci waits rpcs ${pytest} tests/server/rpcs)
step(ci waits random ${pytest} tests/server/random_requests_test.py)
step(ci waits ctl ${pytest} tests/server/ctl)
step(ci waits restore ${pytest} tests/server/restore_test.py)
step(ci waits extract ${pytest} tests/server/extract_test.py)
step(ci waits stored_directories ${pytest} tests/server/stored_directories_test.py)
step(ci waits snapshots ${pytest} tests/server/snapshots_test.py)
step(ci waits members ${pytest} tests/server/members_test.py)
step(ci waits self_heal ${pytest} tests/server/self_heal_test.py)
step(ci waits second_cluster ${pytest} tests/server/second_cluster_test.py -n 3)
step(ci waits migrate ${pytest} tests/server/migrate_test.py)
step(ci waits tls ${pytest} tests/server/tls_test.py -n 3)
step(ci waits access ${pytest} tests/server/access_test.py)
step(ci alone abuse ${pytest} tests/server/abuse_test.py)
step(ci busy costly_requests ${pytest} tests/server/costly_requests_test.py)
step(ci busy memory ${pytest} tests/server/memory_test.py)
step(ci busy client_port ${pytest} tests/server/client_port_test.py)
step(ci waits guide ${pytest} tests/server/guide_test.py)
step(ci waits timing ${pytest} tests/server/timing_test.py)
step(ci waits idle ${pytest} tests/server/idle_test.py)
step(ci waits logs ${pytest} tests/server/logs_test.py)
step(ci waits operate ${pytest} tests/server/operate_test.py tests/server/limits_test.py tests/server/gateway_test.py
  tests/server/soak_test.py)
step(ci waits damage ${pytest} tests/server/damage_test.py)
step(ci waits full_disk unshare --map-root-user --mount ${pytest} tests/server/full_disk_test.py
  tests/server/changed_directory_test.py)
step(ci waits backup unshare --map-root-user --mount ${pytest} tests/server/backup_test.py -n 3)
step(ci waits monitoring ${pytest} tests/server/monitoring_test.py)
step(ci alone stalled ${pytest} tests/server/stalled_test.py)

# The server with AddressSanitizer and UndefinedBehaviorSanitizer.
set(pytest_asan scripts/with-sanitizer-reports ${pytest} --quorate=build/asan/quorate --etcd=stable)
step(ci waits asan_clients ${pytest_asan} ${client_tests})
step(ci waits asan_members ${pytest_asan} tests/server/members_test.py)
step(ci waits asan_rpcs ${pytest_asan} tests/server/rpcs)
set_tests_properties(asan_clients asan_members asan_rpcs PROPERTIES FIXTURES_REQUIRED asan_build)

# The web pages in a browser, and the core in WebAssembly against the native core. web_check runs first, because it
# installs the packages of npm.
add_test(NAME web_check COMMAND scripts/dev/web check WORKING_DIRECTORY "${ROOT}")
set_tests_properties(web_check PROPERTIES LABELS ci FIXTURES_SETUP web)
foreach(test IN ITEMS playground timeline foreign console wasm site)
  step(ci waits web_${test} scripts/dev/web test ${test})
  set_property(TEST web_${test} APPEND PROPERTY FIXTURES_REQUIRED web)
endforeach()

# The command for students, with Debian's Go.
step(ci busy raftcheck scripts/dev/raftcheck)

# Benchmarks. bench_core fails if the core needs too many instructions or allocations.
step(ci busy bench_core scripts/dev/bench instructions)
step(ci waits bench_fleet ${pytest} tests/server/bench_fleet_test.py)

# Tests of the examples, the packages, and the code and commands in README.md and docs/.
step(ci busy examples ${pytest} tests/packages/examples)
step(ci waits packages ${pytest} tests/packages/packages_test.py tests/packages/headers_test.py tests/packages/setup_test.py
  tests/packages/night_test.py)
step(ci waits docs ${pytest} tests/packages/docs)
step(ci waits signature ${pytest} tests/release/signature_test.py)

# The nightly tests: CI's tests in other builds, and long runs with new seeds. A step can take an hour on two cores.
seeds(runs 50000)
step(night busy check_random_many ${quorate_lab} check --random ${runs} --jobs ${JOBS})
seeds(nodes 2880)  # two simulated days
seeds(servers 480)  # eight simulated hours
set(sim ${quorate_lab} sim --for 1m --jobs ${JOBS})
step(night busy sim_many ${sim} --seeds ${nodes})
step(night busy sim_server_many ${sim} --server --seeds ${servers})
step(night busy sim_disk_faults ${sim} --disk-faults --low-load --seeds ${nodes})
step(night busy sim_server_disk_faults ${sim} --server --disk-faults --low-load --seeds ${servers})
seeds(runs 6)
step(night waits battery_long ${pytest} tests/server/battery --seeds=${runs})
seeds(runs 500)
step(night busy sim_tls_many ${quorate_lab} sim --tls --seeds ${runs} --jobs ${JOBS})
file(GLOB bug_files "${ROOT}/tests/planted_bugs/*.toml")
foreach(file IN LISTS bug_files)
  cmake_path(GET file STEM bugs)
  step(night busy mutants_${bugs} scripts/dev/mutants ${bugs})
endforeach()
step(night busy unit_tests_slowest ${unit_tests} -R ${slowest_unit_tests})
step(night busy short_loop sh -c [[command=$(grep -m1 '^./dev test debug' CONTRIBUTING.md) && exec $command]])
step(night busy separate_sources scripts/dev/build debug)  # a unity build hides missing includes
step(night busy portable_gcc env CXXFLAGS=-O1 scripts/dev/portable gcc)
step(night busy portable_libcxx scripts/dev/portable libcxx)
step(night busy debian13 sh -c "scripts/setup debian13 && exec scripts/in-debian13 make test")
step(night busy conan scripts/dev/conan)
step(night waits workflows scripts/dev/workflows)
step(night busy asan_unit_tests scripts/dev/test asan)
step(night busy asan_long scripts/dev/test asan -L long)
step(night busy same_runs scripts/compare-compilers)
step(night busy tsan_unit_tests scripts/dev/test tsan)
set(fleet ${night_pytest} -s tests/server/bench_fleet_test.py)
build_step(tsan_build tsan quorate)
set(with_tsan_reports ${with_night_packages} scripts/with-sanitizer-reports)
step(night alone tsan_server ${with_tsan_reports} --ignore-rocksdb unshare --map-root-user --mount ${fleet} -k data_race)
step(night busy tsan_memory ${with_tsan_reports} --ignore-rocksdb
  ${pytest} tests/server/memory_test.py --quorate=build/tsan/quorate -k "revisions_take_turns or different_budgets")
set_property(TEST tsan_server tsan_memory APPEND PROPERTY FIXTURES_REQUIRED tsan_build)
step(night busy coverage_core scripts/dev/coverage)
step(night busy coverage_server scripts/dev/coverage server)
step(night busy check_large ${quorate_lab} check --size large --states 4000000 --jobs ${JOBS})
step(night busy repair_model sh -c "scripts/dev/build release repair_model && build/bin/repair_model --night")
step(night busy web_stories_many env QUORATE_SEEDS=100 ONLY=seeds scripts/dev/web test playground)
step(night busy web_foreign_others sh -c "scripts/setup night && ONLY=blamed exec scripts/dev/web test foreign others")
step(night busy raftcheck_current_go scripts/dev/raftcheck conda testing)
step(night busy fuzz_long scripts/dev/fuzz 60)
step(night busy costly_requests_search ${pytest} tests/server/costly_requests_test.py --night -k search -s --seeds=${SEED})
step(night busy rocks_killed env QUORATE_CRASH_ROUNDS=300 QUORATE_CRASH_FIRST=${SEED}
  build/bin/store_rocks_test --gtest_filter=RocksCrash.*)
step(night waits idle_long ${night_pytest} tests/server/idle_test.py)
step(night waits rpcs_newest ${pytest} tests/server/rpcs --etcd=newest --night -k live)
seeds(runs 12)
step(night waits snapshots_oldest ${pytest} tests/server/snapshots_test.py --etcd=oldest -k history --seeds=${runs})
step(night waits snapshots_newest ${pytest} tests/server/snapshots_test.py --etcd=newest -k history --seeds=${runs})
step(night waits random_newest ${pytest} tests/server/random_requests_test.py --etcd=newest --seeds=${runs})
step(night waits patroni ${with_night_packages} ${night_pytest} tests/server/patroni_test.py)
step(night waits etcd_suite ${with_night_packages} ${night_pytest} tests/server/etcd_suite_test.py)
step(night waits clients_newest ${pytest} ${client_tests} --etcd=newest)
step(night waits ctl_newest ${pytest} tests/server/ctl --etcd=newest)
step(night alone kubeadm ${with_night_packages} scripts/with-kubernetes ${night_pytest} tests/server/kubeadm_test.py -k with_quorate)
step(night alone undo_exercise ${with_night_packages} scripts/with-kubernetes ${night_pytest} tests/server/undo_kubernetes_test.py)
step(night alone etcd_backup ${with_night_packages} scripts/with-kubernetes --node ${night_pytest} tests/release/etcd_backup_test.py)
step(night alone fleet_all_steps ${fleet} -k "not (data_race or eight_gigabytes or stop_growing)")
step(night alone fleet_8gb ${fleet} -k eight_gigabytes)
step(night alone fleet_levelling_off ${fleet} -k stop_growing)
step(night busy packages_whole ${night_pytest} tests/packages)
step(night waits docs_whole ${pytest} --night tests/packages/docs)
step(night waits migrate_newest ${pytest} tests/server/migrate_test.py --etcd=newest --night)
step(night waits migrate_oldest ${pytest} tests/server/migrate_test.py --etcd=oldest --night -k "not interrupted")
step(night waits bench_migrate env PYTHONPATH=tests:scripts scripts/with-etcd ${python} tests/server/bench_migrate.py 100)
seeds(runs 3)
step(night waits backup_newest ${with_night_packages} scripts/with-etcd --newest
  unshare --map-root-user --mount ${pytest} tests/server/backup_test.py --etcd=newest --night --seeds=${runs})
step(night alone bench_backup env PYTHONPATH=tests:scripts ${python} tests/server/bench_backup.py 10 1000 --nodes=1000 --pods=1000)
step(night alone disk_space unshare --map-root-user --mount ${night_pytest} tests/server/disk_space_test.py)
step(night alone accidents ${with_night_packages} scripts/with-etcd --newest
  unshare --map-root-user --mount ${night_pytest} tests/server/accidents --etcd=newest -n 10)
step(night alone soak ${night_pytest} -s tests/server/soak_test.py -k "not short")
step(night alone sick_members ${with_night_packages} scripts/with-etcd
  unshare --map-root-user ${night_pytest} -s tests/server/sick_members_test.py)
step(night busy client_port_heavy ${night_pytest} tests/server/client_port_test.py)
step(night alone stalled_large ${night_pytest} tests/server/stalled_test.py)

# The nightly tests of the files that `make release` puts into dist/. `./dev test -L release` runs only these.
add_test(NAME dist COMMAND nice sh -c "scripts/setup night && make release" WORKING_DIRECTORY "${ROOT}")
set_tests_properties(dist PROPERTIES FIXTURES_SETUP dist FIXTURES_REQUIRED release_build RUN_SERIAL ON TIMEOUT 7200)
function(release_step kind name)
  step(night ${kind} ${name} ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS "night;release" FIXTURES_REQUIRED dist)
endfunction()

release_step(busy release_programs unshare --map-root-user --net ${night_pytest} tests/release/programs_test.py)
release_step(busy two_builds ${night_pytest} tests/release/two_builds_test.py)
release_step(busy debs ${night_pytest} tests/release/debs_test.py)
release_step(waits publish sh -c [[scripts/unpack bookworm build/debian/registry docker-registry && exec "$@"]] sh
  scripts/with-kubernetes ${night_pytest} tests/release/signature_test.py)
release_step(alone kubeadm_image scripts/with-kubernetes ${night_pytest} tests/release/kubeadm_image_test.py)
release_step(alone exercise scripts/with-kubernetes ${night_pytest} tests/release/exercise_test.py)
release_step(alone chart scripts/with-kubernetes --node ${night_pytest} tests/release/chart_test.py)
release_step(busy power_cuts ${night_pytest} tests/release/power_cuts_test.py --quorate=build/static/amd64/quorate)
# The server's tests with the static program for x86-64.
foreach(test IN ITEMS clients kubernetes rpcs/rpcs random_requests ctl/ctl restore gateway members tls access abuse
                      costly_requests logs operate limits damage full_disk monitoring migrate guide)
  cmake_path(GET test FILENAME name)
  set(runner ${pytest})
  if(name STREQUAL "full_disk")
    list(PREPEND runner unshare --map-root-user --mount)
  endif()
  release_step(alone static_${name} ${runner} tests/server/${test}_test.py --quorate=build/static/amd64/quorate --etcd=stable
    --night -k "not test_a_search and not live_etcd")
  if(NOT memory_is_unusable)
    set_tests_properties(static_${name} PROPERTIES ENVIRONMENT TMPDIR=/dev/shm)
  endif()
endforeach()
