"""Tests what a compiler makes of the public headers: its error messages, and the support for fmt."""

import re

import pytest

from harness import ROOT, output_of, run
from harness.examples import build_tool

COMPILER = ("g++", "-std=c++20", f"-I{ROOT}/include")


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


def test_fmt_prints_ids_like_integers(folder):
    source = folder / "print.cc"
    source.write_text("""
        #include <quorate/fmt.h>
        using namespace quorate;
        int main() { fmt::print("{} {:03} {:x} {:>4}", NodeId{1}, GroupId{2}, Term{255}, Index{42}); }
    """)
    build_tool(*COMPILER, "-Wall", "-Wextra", "-Wconversion", "-Werror", source, "-lfmt", "-o", folder / "print")
    assert output_of(folder / "print") == "1 002 ff   42"
