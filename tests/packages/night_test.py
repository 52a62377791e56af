"""Tests the runner of the nightly tests with three small steps, and the script that collects the sanitizers' reports."""

import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from harness import ROOT, TIMEOUT, background, output_of, run, until

STEPS = """
cmake_minimum_required(VERSION 4.4)
project(steps LANGUAGES NONE)
enable_testing()
foreach(name IN ITEMS first second third)
  add_test(NAME ${name} COMMAND sh -c "echo ${name} >> ../runs && test ! -e ../${name}.fails && sh ../${name}.sh")
  set_tests_properties(${name} PROPERTIES LABELS night FIXTURES_REQUIRED build)
endforeach()
add_test(NAME build COMMAND sh ../build.sh)
set_tests_properties(build PROPERTIES FIXTURES_SETUP build)
"""


def commit_all(folder):
    output_of("sh", "-ec", "git add .; git -c user.name=a -c user.email=a@example.com commit -qm files", cwd=folder)


@pytest.fixture
def night(folder):
    """Returns a function that runs the command, and returns its exit code, the steps that ran, and the record."""
    for name in "scripts/dev/night", "scripts/dev/test", "scripts/ctest", "scripts/supervise":
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    for name in "docs", "build", "tests/steps":
        (folder / name).mkdir(parents=True)
    (folder / "tests/steps/CMakeLists.txt").write_text(STEPS)
    for name in "first", "second", "third", "build":
        (folder / f"build/{name}.sh").touch()
    (folder / ".gitignore").write_text("build\n")
    output_of("git", "init", "-q", cwd=folder)
    commit_all(folder)

    def run_night(*words):
        (folder / "build/runs").write_text("")
        code = run("scripts/dev/night", *words, cwd=folder).returncode
        rows = re.findall(r"(?m)^\| `\w+` \| (.*?) \| (.*?) \|", (folder / "docs/night.md").read_text())
        return code, sorted((folder / "build/runs").read_text().split()), rows

    return run_night


def test_a_night_fails_until_each_step_has_passed(night, folder):
    commit = f"`{output_of('git', 'rev-parse', '--short=8', 'HEAD', cwd=folder).strip()}`"
    passed, fault = ("passed", commit), folder / "build/second.fails"
    fault.touch()
    assert night() == (1, ["first", "second", "third"], [passed, ("FAILED", ""), passed])
    assert night("first")[:2] == (1, ["first"])
    assert night("--continue")[:2] == (1, ["second"])
    fault.unlink()
    assert night("--continue") == (0, ["second"], [passed, ("passed after a failure", commit), passed])
    assert night("--continue")[:2] == (0, [])
    fault.touch()
    assert night() == (1, ["first", "second", "third"], [passed, ("FAILED", commit), passed])


def test_a_step_that_has_not_run_is_missing_and_a_changed_checkout_is_marked(night, folder):
    (folder / "new").touch()
    code, _, rows = night("first")
    assert code == 1 and rows[0][1].endswith("+`") and rows[1:] == [("not run", "")] * 2
    assert night("--continue")[:2] == (0, ["second", "third"])
    assert night("fourth")[0] == 2


def test_skipped_tests_are_recorded_and_are_no_pass(night, folder):
    (folder / "build/first.sh").write_text("echo 1 passed, 9 skipped in 0.1s")
    (folder / "build/second.sh").write_text("echo === 9 skipped, 1 warning in 0.1s ===")
    (folder / "build/third.sh").write_text(r"printf '9 skipped in 0.1s\r1/3 Test #3: third ... Passed 0.1 sec\n'; false")
    code, _, rows = night()
    assert (code, [result for result, _ in rows]) == (1, ["passed (9 skipped)", "skipped", "FAILED"])
    assert night("--continue")[1] == ["second", "third"]


def test_skipped_unit_tests_are_recorded(night, folder):
    (folder / "build/first.sh").write_text("echo '5 skipped (files_test: 5)'; echo 10 passed, 0 failed")
    (folder / "build/second.sh").write_text("echo '5 skipped (files_test: 5)'; echo 0 passed, 0 failed")
    assert [result for result, _ in night()[2]] == ["passed (5 skipped)", "skipped", "passed"]


def test_a_night_keeps_its_seed_until_the_next_one_begins(night, folder):
    (folder / "build/first.sh").write_text("echo $QUORATE_NIGHT_SEED $RC_PARAMS > ../seed; false")
    record, seed = folder / "docs/night.md", folder / "build/seed"
    night()
    record.write_text(record.read_text().replace(f"night is {seed.read_text().split()[0]}", "night is 17"))
    for words in ["--continue"], ["first"]:
        night(*words)
        assert seed.read_text() == "17 seed=17\n"
    commit_all(folder)
    night()
    assert seed.read_text() != "17 seed=17\n"


def test_a_new_night_does_not_erase_uncommitted_failures(night, folder):
    (folder / "build/first.sh").write_text("echo wrong answer; false")
    rows = night()[2]
    assert night() == (2, [], rows)
    assert "wrong answer" in (folder / "build/night/first.log").read_text()


def test_the_nightly_tests_use_the_seed_of_the_night(folder):
    output_of("cmake", "-S", ROOT / "tests/steps", "-B", folder, env={"QUORATE_NIGHT_SEED": "17"})
    assert '"--seeds" "17..2896"' in (folder / "CTestTestfile.cmake").read_text()


def test_the_output_of_a_failed_step_is_not_mistaken_for_that_of_ctest(night, folder):
    (folder / "build/first.sh").write_text("echo 99: text; echo '2/3 Test #2: second ... Passed 0.1 sec'; false")
    (folder / "build/second.fails").touch()
    assert [result for result, _ in night()[2]] == ["FAILED", "FAILED", "passed"]


def test_a_record_without_a_seed_is_not_continued(night, folder):
    night()
    record = folder / "docs/night.md"
    record.write_text(re.sub("The seed .*", "", record.read_text()))
    assert night("--continue")[1] == ["first", "second", "third"]


def test_a_failed_build_is_logged_and_erases_no_earlier_failure(night, folder):
    (folder / "build/first.sh").write_text("echo wrong answer; false")
    night("first")
    (folder / "build/build.sh").write_text("echo syntax error; false")
    code, _, rows = night("--continue")
    assert (code, [result for result, _ in rows]) == (1, ["not run after a failure", "not run", "not run"])
    assert "syntax error" in (folder / "build/night/build.log").read_text()
    assert "wrong answer" in (folder / "build/night/first.log").read_text()


# Starts a process that has its own session, loses its parent and ignores signals.
DAEMON = """setsid -f sh -c 'trap "" INT TERM; echo $$ > ../pid; exec sleep 600' >/dev/null 2>&1
until test -s ../pid; do sleep 0.1; done
"""


def daemon_is_running(folder):
    return Path("/proc", (folder / "build/pid").read_text().strip(), "cwd").exists()  # a zombie has no working directory


def test_a_night_leaves_no_process_behind(night, folder):
    (folder / "build/first.sh").write_text(DAEMON)
    assert night()[0] == 0
    assert not daemon_is_running(folder)


@pytest.mark.parametrize("name, code", [("SIGINT", 130), ("SIGTERM", 143), ("SIGKILL", -9)])
def test_a_signal_stops_all_processes_and_the_interruption_is_recorded(night, folder, name, code):
    (folder / "build/first.sh").write_text(DAEMON + "echo wrong answer; exec sleep 600")
    log = folder / "build/night/first.log"
    with background("scripts/dev/night", "first", cwd=folder, stdout=subprocess.DEVNULL) as runner:
        until(lambda: log.exists() and "wrong answer" in log.read_text())
        runner.send_signal(signal.Signals[name])
        assert runner.wait(TIMEOUT) == code
    assert name == "SIGKILL" or not daemon_is_running(folder)
    output_of("flock", folder / "build/night", "true")
    assert not daemon_is_running(folder)
    assert "| `first` | unfinished |" in (folder / "docs/night.md").read_text()
    (folder / "build/first.sh").write_text("")
    assert night("first")[2][0][0] == "passed after an interruption"
    assert "wrong answer" in log.read_text()


def test_a_process_of_another_user_does_not_keep_the_rest_alive(folder):
    """The test needs no second user: the first process that the supervisor signals refuses all signals."""
    supervisor = f"""
import os, runpy
refusing, kill = [], os.kill
def kill_unless_first(process, number):
    refusing[:] = refusing or [process]
    if process in refusing:
        raise PermissionError
    kill(process, number)
os.kill = kill_unless_first
runpy.run_path("{ROOT}/scripts/supervise", run_name="__main__")
"""
    two_daemons = "for each in 1 2; do sleep 600 >/dev/null 2>&1 & echo $!; done"
    done = run(sys.executable, "-c", supervisor, "sh", "-c", two_daemons)
    survivors = [each for each in done.stdout.split() if Path("/proc", each, "cwd").exists()]
    run("kill", *survivors)
    assert len(survivors) == 1 and done.stderr == f"supervise: cannot stop these processes: {survivors[0]}\n"


def test_an_interruption_does_not_hide_a_failed_test_case(night, folder):
    (folder / "build/first.sh").write_text("echo FAILED a_test.py::test_first; exec sleep 600")
    log = folder / "build/night/first.log"
    with background("scripts/dev/night", "first", cwd=folder, stdout=subprocess.DEVNULL) as runner:
        until(lambda: log.exists() and "FAILED" in log.read_text())
        runner.terminate()
        runner.wait(TIMEOUT)
    (folder / "build/first.sh").write_text("")
    assert night("first")[2][0][0] == "passed after a failure"


def test_pytest_names_a_failed_test_before_it_runs_the_next_one(folder):
    shutil.copy(ROOT / "tests/conftest.py", folder)
    (folder / "a_test.py").write_text("import os\ndef test_first(): assert False\ndef test_second(): os._exit(1)\n")
    done = run(sys.executable, "-m", "pytest", "-q", cwd=folder, env={"PYTHONPATH": f"{ROOT}/tests:{ROOT}/scripts"})
    assert "FAILED a_test.py::test_first\n" in done.stdout


def test_a_commit_during_a_step_is_marked(night, folder):
    (folder / "build/first.sh").write_text("git -c user.name=a -c user.email=a@example.com commit --allow-empty -qm later")
    assert night("first")[2][0][1].endswith("+`")


def test_a_second_night_in_the_same_checkout_is_refused(night, folder):
    (folder / "build/first.sh").write_text("cd ../.. && scripts/dev/night second; test $? = 2")
    _, ran, rows = night("first")
    assert ran == ["first"] and rows[0][0] == "passed"


@pytest.mark.parametrize("result, code", [("largest - 1", 0), ("largest + 1", 1)])
def test_a_report_of_a_sanitizer_fails_a_step_that_ignores_the_process(folder, result, code):
    source = f"int main() {{ volatile int largest = 0x7fffffff; return {result}; }}"
    output_of("clang++-22", "-fsanitize=undefined", "-o", folder / "member", "-x", "c++", "-", input=source)
    done = run(ROOT / "scripts/with-sanitizer-reports", "sh", "-c", "./member || true", cwd=folder)
    assert (done.returncode, done.stdout.count("signed integer overflow:")) == (code, code)


@pytest.mark.parametrize("flags, function, code", [
    (["--ignore-rocksdb"], "memcpy", 0), (["--ignore-rocksdb"], "quorate::Filter::decide()", 1), ([], "memcpy", 1)])
def test_only_an_access_by_rocksdb_itself_can_be_ignored(flags, function, code):
    report = f"""WARNING: ThreadSanitizer: data race (pid=7)
  Write of size 1 at 0x560a11d7e080 by main thread:
    #0 main main.cc:5:81 (quorate+0x124d)

  Previous read of size 8 at 0x560a11d7e080 by thread T1:
    #0 {function} <null> (quorate+0x5dda6)
    #1 <null> <null> (librocksdb.so.7.8+0x1133)
"""
    write_report = 'echo "$0" > "${TSAN_OPTIONS##*log_path=}.7"'
    assert run(ROOT / "scripts/with-sanitizer-reports", *flags, "sh", "-c", write_report, report).returncode == code
