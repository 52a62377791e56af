"""Tests the code blocks in README.md and docs/. Each block is run, or quotes a file of the repository, which the line
`<!-- file: PATH -->` above the block names.

pages.cc runs the C++ code, c_abi.c the C code, and commands_test.py most shell commands. The other shell commands run here,
because their output is also checked. Indented blocks are encoded bytes, which unit tests compare with the real encoding.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

from blocks import BLOCK, BUILD, ROOT, blocks, pages, run
from flags_reference import REFERENCE, generate
from lib.ports import free_ports
from processes import Process

HERE = ROOT / "tests/packages/docs"
LIBRARIES = (BUILD / "libquorate_testing.a", BUILD / "libquorate.a", "-lssl", "-lcrypto", "-pthread")
INDENTED = re.compile(r"\n\n((?: {4}.*\n)+)")
# A numbered step with its indented paragraphs, which are not code.
STEP = re.compile(r"^\d+\. .*\n(?: {3}.*\n|\n)*", re.M)
PROMPT = re.compile(r"^ *[#$] (quorate .*)", re.M)
# A command of quorate or quorate-lab in the text: program, subcommands, and the rest with its flags.
SHOWN = re.compile(r"`(quorate(?:-lab)?) ((?:[a-z][a-z-]*(?: |(?=`)))+)([^`\n]*)`")


class Counter(Process):
    """The counter of the README. It prints nothing before its first answer."""

    def __init__(self, *command, folder):
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                         stderr=subprocess.PIPE, text=True, bufsize=1, cwd=folder)

    def add(self, amount):
        """Waits until the group has a leader, and adds the amount. Returns the answer."""
        while not self.ask("0").isdigit():
            pass
        while (answer := self.ask(str(amount))).startswith(("refused", "failed")):
            pass
        return answer


class DocsTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="quorate-docs-")
        self.addCleanup(folder.cleanup)
        self.home = Path(folder.name)
        self.addresses = [f"127.0.0.1:{port}" for port in free_ports(5)]

    def shell(self, text, folder, **environment):
        """Runs commands in a folder, and returns the working directory after the last one."""
        stubs = self.home / "stubs"  # replaces apt-get, because the packages are installed already
        stubs.mkdir(exist_ok=True)
        (stubs / "apt-get").write_text("#!/bin/sh\n")
        (stubs / "apt-get").chmod(0o755)
        environment |= {"HOME": str(self.home), "PATH": f"{stubs}:{os.environ['PATH']}"}
        said = run("bash", "-ec", f"{text}\npwd", cwd=folder, env={**os.environ, **environment})
        return Path(said.splitlines()[-1])

    def terminals(self, text, folder):
        """Runs each line as a separate process, like a reader with several terminals."""
        for number, address in enumerate(self.addresses, 1):
            text = text.replace(f"127.0.0.1:400{number}", address)
        started = [Counter(*shlex.split(line), folder=folder) for line in text.splitlines()]
        self.addCleanup(lambda: [process.kill() for process in started])
        return started

    def survives_kill_9(self, cluster, again, folder, amounts, sums):
        members = self.terminals(cluster, folder)
        self.assertEqual(members[0].add(amounts[0]), sums[0])
        self.assertEqual(members[2].add(0), sums[0])
        members[0].kill()
        self.assertEqual(members[1].add(amounts[1]), sums[1])
        (first,) = self.terminals(again, folder)
        self.assertEqual(first.add(0), sums[1])

    def test_the_tutorial(self):
        install, alone, project, cmake, build, cluster, again, test_cmake, test = (
            text for _, text in blocks("docs/library/tutorial.md", "sh", "cmake"))
        self.shell(install, ROOT)
        # The first line configures. The others compile the whole library again, so only the nightly run executes them.
        self.shell(alone if "QUORATE_WHOLE_TUTORIAL" in os.environ else alone.splitlines()[0], ROOT)
        folder = self.shell(project, ROOT)
        (folder / "CMakeLists.txt").write_text(cmake)
        self.shell(build, folder)
        self.survives_kill_9(cluster, again, folder, (5, 10), ("5", "15"))
        (folder / "CMakeLists.txt").write_text(cmake + test_cmake)
        self.shell(f"({test}) > output", folder)
        self.assertEqual((folder / "output").read_text().splitlines()[-1], "15")

    def test_readme(self):
        counter = blocks("README.md", "sh")[1][1]
        (self.home / "build").symlink_to(BUILD)
        cluster = counter.removeprefix("make build\n")
        self.survives_kill_9(cluster, cluster.splitlines()[0].replace("--new ", ""), self.home, (5, 1), ("5", "6"))

    def test_readme_with_tls(self):
        readme = (ROOT / "README.md").read_text()
        create, flag = (re.search(f"`({start} [^`]*)`", readme)[1] for start in ("build/quorate cert create", "--tls"))
        (self.home / "build").symlink_to(BUILD)
        lines = blocks("README.md", "sh")[1][1].splitlines()[1:]
        for number in range(3):
            self.shell(create.replace("n1", f"n{number + 1}"), self.home)
            lines[number] += " " + flag.replace("n1", f"n{number + 1}")
        self.assertEqual(self.terminals("\n".join(lines), self.home)[0].add(5), "5")

    def test_cxx(self):
        program = (HERE / "pages.cc").read_text()
        for page in pages():
            for number, (line, text) in enumerate(blocks(page, "cpp"), 1):
                name = f"{Path(page).stem}-{number}.inc"
                self.assertIn(f'#include "{name}"', program, f"{page}:{line} is not run; add it to tests/packages/docs/pages.cc")
                for member, address in enumerate(self.addresses, 1):
                    text = text.replace(f"10.0.0.{member}:4001", address)
                    text = text.replace(f"10.0.0.{member}:5001", self.addresses[-member])  # client ports
                (self.home / name).write_text(f'#line {line} "{page}"\n{text}')
        run("c++", "-std=c++20", "-Wall", "-Wextra", f"-I{ROOT}/include", f"-I{self.home}", HERE / "pages.cc",
            "-o", self.home / "pages", *LIBRARIES)
        run(self.home / "pages", *self.addresses, cwd=self.home)
        run("sh", "-c", "promtool check metrics < metrics", cwd=self.home)

    def test_c(self):
        page = "docs/library/c-abi.md"
        sources = [HERE / "c_abi.c"]
        for line, text in blocks(page, "c"):
            sources.append(self.home / f"{line}.c")
            sources[-1].write_text(f'#line {line} "{page}"\n{text}')
        run("cc", "-std=c11", "-Wall", "-Wextra", "-Wpedantic", f"-I{ROOT}/include", *sources,
            "-o", self.home / "pages", *LIBRARIES, "-lstdc++", "-lm")
        self.assertEqual(run(self.home / "pages", self.addresses[0], cwd=self.home), "sum 3, agreed 1\n")

    def test_building_from_c(self):
        run("cmake", "--install", BUILD, "--prefix", self.home / ".local", "--component", "library")
        shutil.copy(ROOT / "examples/counter_c/counter.c", self.home)
        *shells, cmake = (text for _, text in blocks("docs/library/c-abi.md", "sh", "cmake"))
        (self.home / "CMakeLists.txt").write_text(cmake)
        for text in ("\n".join(shells[:1]), "\n".join(shells), "cmake -S . -B . -DCMAKE_PREFIX_PATH=~/.local && cmake --build ."):
            self.shell(text, self.home)
            member = Process("./counter", "data", self.addresses[0], "--new", self.addresses[0], folder=self.home)
            while (answer := member.ask("add 5")).startswith("refused"):
                pass
            self.assertEqual(answer, "5")
            member.kill()
            shutil.rmtree(self.home / "data")

    def test_commands_that_are_named_exist(self):
        for page in pages():
            for program, words, rest in SHOWN.findall(PROMPT.sub(r"`\1`", (ROOT / page).read_text())):
                known = run(BUILD / program, *words.split(), "--help")
                for flag in re.findall(r"--[a-z][a-z-]*", rest):
                    self.assertIn(flag, known, f"{page}: {program} {words}{rest}")

    def test_the_reference_of_flags_is_current(self):
        self.assertEqual(REFERENCE.read_text(), generate(BUILD / "quorate"), "run tests/server/flags_reference.py build/quorate")

    def test_metrics_that_are_named_exist(self):
        source = "".join((ROOT / "src" / name).read_text() for name in ("node/metrics.cc", "runtime/common/runtime_observer.h"))
        for name in re.findall(r"`(quorate_\w+)`", (ROOT / "docs/library/slow.md").read_text()):
            self.assertIn(f'"{name}"', source)

    def test_every_block_is_run(self):
        run_here = {"cpp": pages(), "sh": pages(), "c": ["docs/library/c-abi.md"], "cmake": ["docs/library/tutorial.md", "docs/library/c-abi.md"],
                    "text": pages()}  # examples of output, and diagrams, which nothing can run
        # tests/release and tests/server read these blocks, or take the same steps.
        run_here["yaml"] = [f"docs/server/{name}.md" for name in ("patroni", "kubernetes")]
        run_here["console"] = [f"docs/server/{name}.md" for name in ("install", "debian", "kubernetes", "migrate")]
        for page in pages():
            for block in BLOCK.finditer((ROOT / page).read_text()):
                if block["file"]:
                    self.assertIn(block["text"], (ROOT / block["file"]).read_text(), page)
                else:
                    self.assertIn(page, run_here.get(block["language"], ()), f"{block[0]}\nis not run")

    def test_encoded_bytes_are_compared_with_the_code(self):
        tests = "".join(path.read_text() for folder in ("src", "server") for path in ROOT.glob(f"{folder}/**/*_test.cc"))
        for page in pages():
            for text in INDENTED.findall(STEP.sub("", BLOCK.sub("", (ROOT / page).read_text()))):
                self.assertRegex(text, r"^ {4}[0-9a-f]{2}\b", f"{page}: write code between ```, not indented")
                self.assertIn(f'"{page}"', tests, f"{text}\nno unit test compares these bytes with the code")


class ReferenceTest(unittest.TestCase):
    """Tests the reference that Doxygen generates from the public headers."""

    @classmethod
    def setUpClass(cls):
        with tempfile.TemporaryDirectory(prefix="quorate-reference-") as folder:
            settings = (ROOT / "docs/Doxyfile").read_text() + f"\nOUTPUT_DIRECTORY = {folder}\nGENERATE_XML = YES\n"
            run_doxygen = subprocess.run(["doxygen", "-"], cwd=ROOT, input=settings, capture_output=True, text=True)
            if run_doxygen.returncode != 0:
                raise AssertionError(run_doxygen.stderr)
            files = Path(folder, "xml").glob("*.xml")
            cls.compounds = [each for file in files for each in ElementTree.parse(file).iter("compounddef")
                             if each.get("kind") not in ("page", "dir")]

    def names(self):
        """Yields (name, kind, description) of everything that is public."""
        for compound in self.compounds:
            scope = compound.findtext("compoundname")
            if compound.get("kind") != "namespace":
                yield scope, compound.get("kind"), said_of(compound)
            for member in compound.iter("memberdef"):
                name = f"{scope}::{member.findtext('name')}"
                if member.get("prot") == "public":
                    yield name + member.findtext("argsstring", ""), member.get("kind"), said_of(member)
                for value in member.iter("enumvalue"):
                    yield f"{name}::{value.findtext('name')}", "value", said_of(value)

    def test_every_name_has_a_description(self):
        # Exceptions: fields, const functions without parameters, constructors, destructors and operators.
        by_its_name = re.compile(r".*(::(?:describe|fields)\(.*|\(\) const|::operator.*|\b(\w+)(< .* >)?::~?\2\(.*)")
        missing = [name for name, kind, said in self.names()
                   if not said and kind not in ("variable", "friend") and not by_its_name.fullmatch(name)]
        self.assertEqual(missing, [])

    def test_comments_belong_to_the_right_names(self):
        said = {name: text for name, _, text in self.names()}
        for name, text in {
                "quorate::Fate::kUnknown": "the request may have taken effect, may still do so, or may never do so",
                "quorate.h::quorate_status::QUORATE_BUSY": "Too many requests are pending",
                "quorate::GroupStatus::committed": "entries up to here are committed, and cannot be lost",
                "quorate::Node": "a member of a cluster"}.items():
            self.assertIn(text, said.get(name, "(there is no such name)"), name)


def said_of(element):
    parts = [part for kind in ("briefdescription", "detaileddescription") for part in element.findall(kind)]
    return "".join(text for part in parts for text in part.itertext()).strip()


if __name__ == "__main__":
    unittest.main()
