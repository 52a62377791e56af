"""Tests what a compiler makes of the public headers: its error messages, and the support for fmt.

Also tests the compile errors that protect the versions of stored formats.
"""

import re

import pytest

from harness import ROOT, output_of, run
from harness.examples import BUILD, build_tool

COMPILER = ("g++", "-std=c++23", f"-I{ROOT}/include")


@pytest.mark.parametrize("name, included", [("mistakes.cc", "client.h"), ("testing_mistakes.cc", "testing.h")])
def test_the_first_error_names_the_mistake(folder, name, included):
    source = ROOT / "tests/packages" / name
    header = folder / "precompiled.h"
    header.write_text(f"#include <quorate/{included}>\n")
    build_tool(*COMPILER, "-x", "c++-header", header)
    command = (*COMPILER, "-fsyntax-only", "-Werror=invalid-pch", "-include", header, source)
    build_tool(*command)
    mistakes = re.findall(r"defined\((\w+)\) +// (.*)", source.read_text())
    assert len(mistakes) == source.read_text().count("defined(")
    for macro, expected in mistakes:
        done = run(*command, "-Wfatal-errors", f"-D{macro}", env={"LC_ALL": "C"}, timeout=None)
        assert expected in "".join(re.findall(r"error: .*", done.stderr)[:1]), macro


def test_fmt_prints_ids_errors_and_responses(folder):
    source = folder / "print.cc"
    source.write_text("""
        #include <quorate/fmt.h>
        using namespace quorate;
        int main() {
          fmt::print("{} {:03} {:x} {:>4}", NodeId{1}, GroupId{2}, Term{255}, Index{42});
          Outcome done;
          done.status = OutcomeStatus::kDone;
          fmt::print(" {} {} {} {}", Error{ErrorCode::kIo, "full"}, Outcome{}, Response<int>{done, 7},
                     Response<std::monostate>{done, std::monostate{}});
        }
    """)
    build_tool(*COMPILER, "-Wall", "-Wextra", "-Wconversion", "-Werror", source, BUILD / "libquorate.a", "-lfmt",
               "-o", folder / "print")
    assert output_of(folder / "print") == "1 002 ff   42 full unknown 7 done"


@pytest.mark.parametrize("changed, old, new, checked, expected", [
    ("server/store/command.h", "using Request =\n    std::variant<", "using Request = std::variant<int, ",
     "server/store/command_schema.h", "needs a new kCommandVersion"),
    ("src/wal/format.h", "kUnrepairedLosses = 12", "kUnrepairedLosses = 12, kNewKind = 13", "wal/format.h", "kNewKind")])
def test_a_new_request_type_or_record_kind_does_not_compile_without_a_version(folder, changed, old, new, checked, expected):
    original = (ROOT / changed).read_text()
    assert old in original
    copy = folder / changed.removeprefix("src/")
    copy.parent.mkdir(parents=True)
    copy.write_text(original.replace(old, new))
    (folder / "user.cc").write_text(f'#include "{checked}"\n')
    done = run(*COMPILER, f"-I{ROOT}", f"-I{ROOT}/src", "-fsyntax-only", folder / "user.cc", f"-iquote{folder}",
               env={"LC_ALL": "C"}, timeout=None)
    assert expected in "".join(re.findall(r"error: .*", done.stderr)[:1])
