"""Builds and runs small projects that use the library in all supported ways: as an installed package, with pkg-config, and
with its sources in the project.

The library is installed once, from the release build. Two projects compile it with their own flags. They use the same
folder, so that the second one finds the results of the first one in the compiler cache.
"""

import json
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness import ROOT, free_port, output_of, run
from harness.examples import BUILD, EXAMPLES, Process, build_tool

HERE = ROOT / "tests/packages"
JOBS = os.environ.get("QUORATE_JOBS") or str(len(os.sched_getaffinity(0)))
VERSION = "0.1.0"


@pytest.fixture(scope="module")
def folder():
    """One folder for all tests. Its path never changes, so that the compiler cache also works in the next run."""
    folder = BUILD / "packages"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    yield folder
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def installed(folder):
    """The prefix of the installed library."""
    build_tool("cmake", "--install", BUILD, "--prefix", folder / "installed", "--component", "library")
    return folder / "installed"


@pytest.fixture
def libraries(installed):
    archive, = installed.rglob("libquorate.a")
    return archive.parent


def works(folder, binary, **environment):
    data = folder / "data"
    shutil.rmtree(data, ignore_errors=True)
    data.mkdir()
    said = output_of(binary, data / "node", f"127.0.0.1:{free_port()}", env=environment)
    assert said == f"kept hello with {VERSION}"


def simulates(folder, binary):
    assert output_of(binary, folder / "scratch") == "simulated hello"


def works_in_c(binary, **environment):
    assert output_of(binary, env=environment) == "applied hello with 1"


def built(folder, project, *flags, target="consumer"):
    build = folder / "build"
    shutil.rmtree(build, ignore_errors=True)
    build_tool("cmake", "-G", "Ninja", "-S", HERE / project, "-B", build, *flags)
    build_tool("nice", "cmake", "--build", build, "-j", JOBS, "--target", target)
    return build / "consumer"


def found(folder, installed, project, kind):
    return built(folder, project, f"-DCMAKE_PREFIX_PATH={installed}", f"-DKIND={kind}", target="all")


def pkg_config(libraries, *asked, package="quorate"):
    where = libraries / "pkgconfig"
    return output_of("pkg-config", *asked, package, env={"PKG_CONFIG_PATH": where}).split()


def linked(folder, libraries, compiler, source):
    """Builds a program with the flags of pkg-config. Returns it linked with the shared and with the static library."""
    compiled = folder / "consumer.o"
    build_tool(*compiler, "-c", HERE / source, "-o", compiled, *pkg_config(libraries, "--cflags"))
    shared, static = (folder / kind for kind in ("shared", "static"))
    build_tool(*compiler, compiled, "-o", shared, *pkg_config(libraries, "--libs"))
    archive = libraries / "libquorate.a"
    flags = [archive if flag == "-lquorate" else flag for flag in pkg_config(libraries, "--static", "--libs")]
    build_tool(*compiler, compiled, "-o", static, *flags)
    return shared, static


def test_the_server_and_the_library_are_hardened(libraries):
    for path in (BUILD / "quorate", libraries / "libquorate.so"):
        description = output_of("readelf", "--wide", "--dynamic", "--dyn-syms", "--segments", path)
        for mark in ("BIND_NOW", "GNU_RELRO", "__stack_chk_fail", "printf_chk", "__glibcxx_assert_fail"):
            assert mark in description, f"{path} lacks {mark}"


def test_the_programs_are_installed(folder):
    prefix = folder / "everything"
    build_tool("cmake", "--install", BUILD, "--prefix", prefix)
    assert VERSION in output_of(f"{prefix}/bin/quorate", "version")
    # The address is not local, so the command fails after it has looked for the playground's module.
    play = [f"{prefix}/bin/quorate-lab", "play", "--no-browser", "--listen", "192.0.2.1:1"]
    assert "choose another --listen" in run(*play).stderr
    os.remove(f"{prefix}/share/quorate/playground.wasm")
    assert "run `make play`" in run(*play).stderr


def test_a_plain_build_respects_the_flags_of_the_user(folder):
    build = folder / "plain"
    build_tool("cmake", "-S", ROOT, "-B", build, "-DCMAKE_CXX_FLAGS_RELEASE=-Os",
               "-DCMAKE_CXX_FLAGS=-fstack-protector-all")
    for source in json.loads((build / "compile_commands.json").read_text()):
        command = source["command"]
        assert "-Werror" not in command
        if not source["file"].endswith(".c"):
            assert re.findall(r" (-O\w*)", command) == ["-Os"], command
            assert re.findall(r"-fstack-protector\S*", command)[-1] == "-fstack-protector-all", command


def test_find_package_static(folder, installed):
    binary = found(folder, installed, "find_package", "static")
    assert "libquorate" not in output_of("ldd", binary)
    works(folder, binary)
    simulates(folder, f"{binary}_test")


def test_find_package_shared(folder, installed):
    binary = found(folder, installed, "find_package", "shared")
    assert "libquorate.so.0.1 =>" in output_of("ldd", binary)
    works(folder, binary)
    simulates(folder, f"{binary}_test")


def test_find_package_without_cxx(folder, installed):
    for kind in ("static", "shared"):
        works_in_c(found(folder, installed, "from_c", kind))


def test_pkg_config_for_tests(folder, libraries):
    binary = folder / "consumer_test"
    flags = pkg_config(libraries, "--cflags", "--libs", package="quorate-testing")
    build_tool("c++", "-std=c++23", HERE / "consumer_test.cc", "-o", binary, *flags)
    simulates(folder, binary)


def test_the_library_contains_no_test_code(libraries):
    names = output_of("nm", "-C", "--defined-only", libraries / "libquorate.a")
    assert re.findall(r"quorate::(?:testing|conformance|simenv)::| clock_gettime", names) == []


def test_pkg_config(folder, libraries):
    assert pkg_config(libraries, "--modversion") == [VERSION]
    shared, static = linked(folder, libraries, ("c++", "-std=c++23"), "consumer.cc")
    works(folder, shared, LD_LIBRARY_PATH=libraries)
    works(folder, static)


def test_pkg_config_without_cxx(folder, libraries):
    shared, static = linked(folder, libraries, ("cc", "-std=c11"), "consumer.c")
    works_in_c(shared, LD_LIBRARY_PATH=libraries)
    works_in_c(static)


def test_go(folder, libraries):
    """Proposes from many goroutines. Each must receive its own result, although Go moves them between threads."""
    binary = folder / "counter_go"
    build_tool("go", "build", "-gcflags=-d=checkptr", "-o", binary, EXAMPLES / "counter_go/counter.go",
               env={"PKG_CONFIG_PATH": libraries / "pkgconfig",
                    "CGO_LDFLAGS": f"-Wl,-rpath,{libraries}", "GOCACHE": BUILD / "go"})
    address = f"127.0.0.1:{free_port()}"
    node = Process(binary, folder / "node", address, "--new", address)
    while node.ask("add 0") != "0":
        pass  # there is no leader yet
    assert [node.ask("race 20000"), node.ask("get")] == ["20000", "20000"]
    node.kill()
    node = Process(binary, folder / "node", address, address)
    while not (total := node.ask("add 0")).isdigit():
        pass
    assert total == "20000", "kill -9 has lost an addition"
    assert node.close() == 0


@pytest.mark.night  # compiles the library again
def test_sources_in_the_project(folder):
    # With _GLIBCXX_DEBUG, the program links only if Quorate was compiled with the same flags.
    flags = ("-DQUORATE_UNITY=ON", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_CXX_FLAGS_DEBUG=-O0 -D_GLIBCXX_DEBUG")
    works(folder, built(folder, "add_subdirectory", *flags))
    binary = built(folder, "fetch_content", *flags, "-DQUORATE_INSTALL=ON", "-DBUILD_SHARED_LIBS=ON", target="all")
    assert "libquorate.so.0.1 =>" in output_of("ldd", binary)
    works(folder, binary)
    prefix = folder / "from-the-project"
    build_tool("cmake", "--install", binary.parent, "--prefix", prefix)
    files = {file for _, _, files in os.walk(prefix) for file in files}
    assert {"libquorate.a", "libquorate.so", "quorateConfig.cmake", "node.h"} <= files


def test_sources_in_a_project_without_cxx(folder):
    # Only configures the project, because test_sources_in_the_project compiles the same sources.
    build = folder / "build"
    shutil.rmtree(build, ignore_errors=True)
    build_tool("cmake", "-G", "Ninja", "-S", HERE / "sources_in_c", "-B", build)
    assert "consumer.c.o" in build_tool("ninja", "-C", build, "-t", "inputs", "consumer")


def test_each_installed_header_compiles_alone(installed):
    include = installed / "include"
    headers = sorted(str(path.relative_to(f"{include}/quorate")) for path in Path(include, "quorate").rglob("*.h"))
    assert {"node.h", "raft/raft.h"} <= set(headers)

    def alone(header):
        source = f'#include "quorate/{header}"\n'
        language = ("c", "-std=c11") if header == "c.h" or header.startswith("c/") else ("c++", "-std=c++23")
        return subprocess.run(["c++", "-x", *language, "-Wall", "-Wextra", "-Wconversion", "-Wpedantic", "-Werror",
                               "-fsyntax-only", f"-I{include}", "-"], input=source, capture_output=True, text=True)

    with ThreadPoolExecutor(int(JOBS)) as pool:
        for header, done in zip(headers, pool.map(alone, headers)):
            assert done.returncode == 0, f"{header} alone: {done.stderr}"


def test_the_error_for_an_older_standard_names_the_flag(installed):
    for header in ("node.h", "session.h", "conformance.h"):
        done = subprocess.run(["c++", "-std=c++17", "-fsyntax-only", f"-I{installed}/include", "-x", "c++", "-"],
                              input=f"#include <quorate/{header}>\n", capture_output=True, text=True)
        said = [line for line in done.stderr.splitlines() if "error:" in line]
        assert "add -std=c++23" in said[0]
        assert len(said) == 2, "too many errors hide the important one"


def test_the_shared_library_exports_only_the_api(libraries):
    library = libraries / "libquorate.so"
    shown = output_of("nm", "-D", "-C", "--defined-only", library)
    names = [line.split(maxsplit=2)[2] for line in shown.splitlines()]
    assert any(name.startswith("quorate::Node::open(") for name in names)
    inside = re.compile(r"(?:vtable for |typeinfo (?:name )?for )?quorate::"
                        r"(?:(?:wal|env|net|wire)::|(?:raft::(?:Core|Log|TermRuns|PendingWrites|Progress|Membership"
                        r"|FailStopRaft|dispatch)|Runtime|RaftDriver)\b)")
    assert [name for name in names if inside.match(name)] == []
