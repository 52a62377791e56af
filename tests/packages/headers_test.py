"""Tests what a compiler makes of the public headers: its error messages, and the support for fmt."""

import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from docs.blocks import ROOT, run

COMPILER = ("g++", "-std=c++20", f"-I{ROOT}/include")


class HeadersTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="quorate-headers-")))

    def test_the_first_error_names_the_mistake(self):
        self.check_mistakes(ROOT / "tests/packages/mistakes.cc", "client.h")

    def test_the_first_error_names_the_mistake_in_a_test(self):
        self.check_mistakes(ROOT / "tests/packages/testing_mistakes.cc", "testing.h")

    def check_mistakes(self, source, included):
        header = self.folder / "precompiled.h"
        header.write_text(f"#include <quorate/{included}>\n")
        run(*COMPILER, "-x", "c++-header", header)
        command = (*COMPILER, "-fsyntax-only", "-Werror=invalid-pch", "-include", header, source)
        run(*command)
        mistakes = re.findall(r"defined\((\w+)\) +// (.*)", source.read_text())
        self.assertEqual(len(mistakes), source.read_text().count("defined("))
        for macro, expected in mistakes:
            with self.subTest(macro):
                done = subprocess.run([*command, "-Wfatal-errors", f"-D{macro}"], capture_output=True, text=True,
                                      env={**os.environ, "LC_ALL": "C"})
                self.assertIn(expected, "".join(re.findall(r"error: .*", done.stderr)[:1]))

    def test_fmt_prints_ids_like_integers(self):
        source = self.folder / "print.cc"
        source.write_text("""
            #include <quorate/fmt.h>
            using namespace quorate;
            int main() { fmt::print("{} {:03} {:x} {:>4}", NodeId{1}, GroupId{2}, Term{255}, Index{42}); }
        """)
        run(*COMPILER, "-Wall", "-Wextra", "-Wconversion", "-Werror", source, "-lfmt", "-o", self.folder / "print")
        self.assertEqual(run(self.folder / "print"), "1 002 ff   42")


if __name__ == "__main__":
    unittest.main()
