"""Tests the code blocks in README.md and docs/. Each block is run, or quotes a file of the repository, which the line
`<!-- file: PATH -->` above the block names.

pages.cc runs the C++ code, c_abi.c the C code, and commands_test.py most shell commands. The other shell commands run here,
because their output is also checked. Indented blocks are encoded bytes, which unit tests compare with the real encoding.
"""

import os
import re
import shlex
import shutil
import tempfile
from pathlib import Path
from xml.etree import ElementTree

import pytest

from harness import ROOT, free_ports, output_of
from harness.examples import BUILD, Process, build_tool
from harness.pages import BLOCK, blocks, pages
from server.flags_reference import REFERENCE, generate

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

    def add(self, amount):
        """Waits until the group has a leader, and adds the amount. Returns the answer."""
        while not self.ask("0").isdigit():
            pass
        while (answer := self.ask(str(amount))).startswith("refused"):
            pass
        return answer


@pytest.fixture
def home(folder):
    """The home folder of the reader."""
    return folder


@pytest.fixture
def addresses():
    return [f"127.0.0.1:{port}" for port in free_ports(5)]


@pytest.fixture
def terminals(home, addresses, request):
    """A function that runs each line of a text as a separate process, like a reader with several terminals."""
    def start(text, folder):
        for number, address in enumerate(addresses, 1):
            text = text.replace(f"127.0.0.1:400{number}", address)
        started = [Counter(*shlex.split(line), folder=folder, greets=False) for line in text.splitlines()]
        for process in started:
            request.addfinalizer(process.kill)
        return started
    return start


def shell(home, text, folder):
    """Runs commands in a folder, and returns the working directory after the last one."""
    stubs = home / "stubs"  # replaces apt-get, because the packages are installed already
    stubs.mkdir(exist_ok=True)
    (stubs / "apt-get").write_text("#!/bin/sh\n")
    (stubs / "apt-get").chmod(0o755)
    environment = {"HOME": str(home), "PATH": f"{stubs}:{os.environ['PATH']}"}
    said = build_tool("bash", "-ec", f"{text}\npwd", cwd=folder, env=environment)
    return Path(said.splitlines()[-1])


def survives_kill_9(terminals, commands, again, folder, amounts, sums):
    members = terminals(commands, folder)
    assert members[0].add(amounts[0]) == sums[0]
    assert members[2].add(0) == sums[0]
    members[0].kill()
    assert members[1].add(amounts[1]) == sums[1]
    (first,) = terminals(again, folder)
    assert first.add(0) == sums[1]


def test_the_tutorial(home, terminals, pytestconfig):
    install, alone, project, cmake, build, commands, again, test_cmake, test = (
        text for _, text in blocks("docs/library/tutorial.md", "sh", "cmake"))
    shell(home, install, ROOT)
    # The first line configures. The others compile the whole library again, so only the nightly run executes them.
    shell(home, alone if pytestconfig.option.night else alone.splitlines()[0], ROOT)
    folder = shell(home, project, ROOT)
    (folder / "CMakeLists.txt").write_text(cmake)
    shell(home, build, folder)
    survives_kill_9(terminals, commands, again, folder, (5, 10), ("5", "15"))
    (folder / "CMakeLists.txt").write_text(cmake + test_cmake)
    shell(home, f"({test}) > output", folder)
    assert (folder / "output").read_text().splitlines()[-1] == "15"
    fetch_content, pkg_config = (text for _, text in blocks("docs/library/tutorial.md", "text")[-2:])
    shell(home, pkg_config, folder)
    # packages_test.py builds this project, which takes minutes.
    tested = (ROOT / "tests/packages/fetch_content/CMakeLists.txt").read_text().splitlines()
    assert set(fetch_content.replace("/path/to/quorate", '"${CMAKE_CURRENT_SOURCE_DIR}/../../.."').splitlines()) <= set(tested)


def test_readme(home, terminals):
    counter = blocks("README.md", "sh")[1][1]
    (home / "build").symlink_to(BUILD)
    commands = counter.removeprefix("make counter\n")
    survives_kill_9(terminals, commands, commands.splitlines()[0].replace("--new ", ""), home, (5, 1), ("5", "6"))


@pytest.mark.parametrize("page", ["README.md", "README.zh-CN.md"])
def test_the_readme_quotes_the_real_demo(page):
    quoted = [line for line in blocks(page, "text")[0][1].splitlines() if line != "..."]
    assert quoted and set(quoted) <= set(output_of(BUILD / "quorate-lab", "demo").splitlines())


def test_readme_with_tls(home, terminals):
    readme = (ROOT / "README.md").read_text()
    create, flag = (re.search(f"`({start} [^`]*)`", readme)[1] for start in ("build/quorate cert create", "--tls"))
    (home / "build").symlink_to(BUILD)
    lines = blocks("README.md", "sh")[1][1].splitlines()[1:]
    for number in range(3):
        shell(home, create.replace("n1", f"n{number + 1}"), home)
        lines[number] += " " + flag.replace("n1", f"n{number + 1}")
    assert terminals("\n".join(lines), home)[0].add(5) == "5"


def test_cxx(home, addresses, prometheus):
    program = (HERE / "pages.cc").read_text()
    for page in pages():
        for number, (line, text) in enumerate(blocks(page, "cpp"), 1):
            name = f"{Path(page).stem}-{number}.inc"
            assert f'#include "{name}"' in program, f"{page}:{line} is not run; add it to tests/packages/docs/pages.cc"
            for member, address in enumerate(addresses, 1):
                text = text.replace(f"10.0.0.{member}:4001", address)
                text = text.replace(f"10.0.0.{member}:5001", addresses[-member])  # client ports
            (home / name).write_text(f'#line {line} "{page}"\n{text}')
    build_tool("c++", "-std=c++23", "-Wall", "-Wextra", f"-I{ROOT}/include", f"-I{home}", HERE / "pages.cc",
               "-o", home / "pages", *LIBRARIES)
    output_of(home / "pages", *addresses, cwd=home, timeout=None)
    output_of("sh", "-c", "promtool check metrics < metrics", cwd=home)


def test_c(home, addresses):
    page = "docs/library/c-abi.md"
    sources = [HERE / "c_abi.c"]
    for line, text in blocks(page, "c"):
        sources.append(home / f"{line}.c")
        sources[-1].write_text(f'#line {line} "{page}"\n{text}')
    build_tool("cc", "-std=c11", "-Wall", "-Wextra", "-Wpedantic", f"-I{ROOT}/include", *sources,
               "-o", home / "pages", *LIBRARIES, "-lstdc++", "-lm")
    assert output_of(home / "pages", addresses[0], cwd=home) == "sum 3, agreed 1"


def test_building_from_c(home, addresses):
    build_tool("cmake", "--install", BUILD, "--prefix", home / ".local", "--component", "library")
    shutil.copy(ROOT / "examples/counter_c/counter.c", home)
    *shells, cmake = (text for _, text in blocks("docs/library/c-abi.md", "sh", "cmake"))
    (home / "CMakeLists.txt").write_text(cmake)
    for text in ("\n".join(shells[:1]), "\n".join(shells), "cmake -S . -B . -DCMAKE_PREFIX_PATH=~/.local && cmake --build ."):
        shell(home, text, home)
        member = Process("./counter", "data", addresses[0], "--new", addresses[0], folder=home)
        while (answer := member.ask("add 5")).startswith("refused"):
            pass
        assert answer == "5"
        member.kill()
        shutil.rmtree(home / "data")


def test_commands_that_are_named_exist():
    for page in pages():
        for program, words, rest in SHOWN.findall(PROMPT.sub(r"`\1`", (ROOT / page).read_text())):
            known = output_of(BUILD / program, *words.split(), "--help")
            for flag in re.findall(r"--[a-z][a-z-]*", rest):
                assert flag in known, f"{page}: {program} {words}{rest}"


def test_the_reference_of_flags_is_current():
    assert REFERENCE.read_text() == generate(BUILD / "quorate"), "run tests/server/flags_reference.py build/quorate"


def test_metrics_that_are_named_exist():
    source = "".join((ROOT / "src" / name).read_text() for name in ("node/metrics.cc", "runtime/common/runtime_observer.h"))
    for name in re.findall(r"`(quorate_\w+)`", (ROOT / "docs/library/troubleshooting.md").read_text()):
        assert f'"{name}"' in source


def test_messages_in_the_troubleshooting_tables_exist():
    sources = "".join(path.read_text() for folder in ("src", "server") for path in ROOT.glob(f"{folder}/**/*")
                      if path.suffix in (".h", ".cc") and not path.stem.endswith(("_test", "metrics_page")))  # not a metric's help
    sources = re.sub(r"(?m)^ *//.*", "", sources)  # a comment may quote a message that is gone
    sources = re.sub(r'"\s*\n\s*"', "", sources)  # joins the literals that are split over lines
    tables = re.findall(r"^\| message \|.*\n((?:\|.*\n)+)", (ROOT / "docs/server/troubleshooting.md").read_text(), re.M)
    messages = [text for row in "".join(tables).splitlines() for text in re.findall(r"`(.+?)`", row.split("|")[1])]
    assert messages
    assert [text for text in messages if text not in sources] == []


def test_every_block_is_run():
    run_here = {"cpp": pages(), "sh": pages(), "c": ["docs/library/c-abi.md"],
                "cmake": ["docs/library/tutorial.md", "docs/library/c-abi.md"],
                "text": pages()}  # examples of output, and diagrams, which nothing can run
    # tests/release and tests/server read these blocks, or take the same steps.
    run_here["yaml"] = [f"docs/server/{name}.md" for name in ("patroni", "kubernetes", "helm")]
    run_here["console"] = [f"docs/server/{name}.md"
                           for name in ("install", "debian", "kubernetes", "helm", "migrate", "undo", "back-up-etcd")]
    for page in pages():
        for block in BLOCK.finditer((ROOT / page).read_text()):
            if block["file"]:
                assert block["text"] in (ROOT / block["file"]).read_text(), page
            else:
                assert page in run_here.get(block["language"], ()), f"{block[0]}\nis not run"


def test_encoded_bytes_are_compared_with_the_code():
    tests = "".join(path.read_text() for folder in ("src", "server") for path in ROOT.glob(f"{folder}/**/*_test.cc"))
    for page in pages():
        for text in INDENTED.findall(STEP.sub("", BLOCK.sub("", (ROOT / page).read_text()))):
            assert re.search(r"^ {4}[0-9a-f]{2}\b", text), f"{page}: write code between ```, not indented"
            assert f'"{page}"' in tests, f"{text}\nno unit test compares these bytes with the code"


@pytest.fixture(scope="module")
def compounds():
    """The classes, namespaces and files in the reference that Doxygen generates from the public headers."""
    with tempfile.TemporaryDirectory(prefix="quorate-reference-") as folder:
        settings = f"OUTPUT_DIRECTORY = {folder}\nGENERATE_XML = YES\nGENERATE_HTML = NO\n"
        build_tool("doxygen", "-", cwd=ROOT, input=(ROOT / "docs/Doxyfile").read_text() + settings)
        return [each for file in Path(folder, "xml").glob("*.xml") for each in ElementTree.parse(file).iter("compounddef")
                if each.get("kind") not in ("page", "dir") and each.findtext("compoundname") != "api.dox"]


def names(compounds):
    """Yields (name, kind, description) of everything that is public."""
    for compound in compounds:
        scope = compound.findtext("compoundname")
        if compound.get("kind") != "namespace":
            yield scope, compound.get("kind"), said_of(compound)
        for member in compound.iter("memberdef"):
            name = f"{scope}::{member.findtext('name')}"
            if member.get("prot") == "public":
                yield name + member.findtext("argsstring", ""), member.get("kind"), said_of(member)
            for value in member.iter("enumvalue"):
                yield f"{name}::{value.findtext('name')}", "value", said_of(value)


def test_every_name_has_a_description(compounds):
    # Exceptions: fields, const functions without parameters, constructors, destructors and operators.
    by_its_name = re.compile(r".*(::(?:describe|fields)\(.*|\(\) const|::operator.*|\b(\w+)(< .* >)?::~?\2\(.*)")
    missing = [name for name, kind, said in names(compounds)
               if not said and kind not in ("variable", "friend") and not by_its_name.fullmatch(name)]
    assert missing == []


def test_comments_belong_to_the_right_names(compounds):
    said = {name: text for name, _, text in names(compounds)}
    for name, text in {
            "quorate::OutcomeStatus::kUnknown": "the request may have taken effect, may still do so, or may never do so",
            "common.h::quorate_status::QUORATE_BUSY": "Too many requests are pending",
            "quorate::GroupStatus::committed": "entries up to here are committed, and cannot be lost",
            "quorate::Node": "a member of a cluster"}.items():
        assert text in said.get(name, "(there is no such name)"), name


def said_of(element):
    parts = [part for kind in ("briefdescription", "detaileddescription") for part in element.findall(kind)]
    return "".join(text for part in parts for text in part.itertext()).strip()
