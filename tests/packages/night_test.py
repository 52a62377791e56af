"""Tests the runner of the nightly tests and its record, with three small steps."""

import re
import shutil

import pytest

from harness import ROOT, output_of, run

STEPS = """
cmake_minimum_required(VERSION 3.25)
project(steps LANGUAGES NONE)
enable_testing()
foreach(name IN ITEMS first second third)
  add_test(NAME ${name} COMMAND sh -c "echo ${name} >> ../runs && test ! -e ../${name}.fails")
  set_tests_properties(${name} PROPERTIES LABELS night)
endforeach()
"""


@pytest.fixture
def night(folder):
    """Returns a function that runs the command, and returns its exit code, the steps that ran, and the record."""
    for name in "scripts/dev/night", "scripts/dev/test", "scripts/ctest":
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    for name in "docs", "build", "tests/steps":
        (folder / name).mkdir(parents=True)
    (folder / "tests/steps/CMakeLists.txt").write_text(STEPS)
    (folder / ".gitignore").write_text("build\n")
    output_of("sh", "-ec", "git init -q; git add .; git -c user.name=a -c user.email=a@example.com commit -qm steps", cwd=folder)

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
    assert night("--continue") == (0, ["second"], [passed] * 3)
    assert night("--continue")[:2] == (0, [])
    fault.touch()
    assert night() == (1, ["first", "second", "third"], [passed, ("FAILED", commit), passed])


def test_a_step_that_has_not_run_is_missing_and_a_changed_checkout_is_marked(night, folder):
    (folder / "new").touch()
    code, _, rows = night("first")
    assert code == 1 and rows[0][1].endswith("+`") and rows[1:] == [("not run", "")] * 2
    assert night("--continue")[:2] == (0, ["second", "third"])
    assert night("fourth")[0] == 2
