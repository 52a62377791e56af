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
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from docs.blocks import BUILD, run
from lib.ports import free_port
from processes import Process

HERE = os.path.dirname(os.path.abspath(__file__))
JOBS = os.environ.get("QUORATE_JOBS") or str(len(os.sched_getaffinity(0)))
VERSION = "0.1.0"


class PackagesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = os.path.join(BUILD, "packages")
        shutil.rmtree(cls.folder, ignore_errors=True)
        cls.prefix = os.path.join(cls.folder, "installed")
        run("cmake", "--install", BUILD, "--prefix", cls.prefix, "--component", "library")
        (cls.libraries,) = [path for path, _, files in os.walk(cls.prefix) if "libquorate.a" in files]

    @classmethod
    def tearDownClass(cls):
        shutil.rmtree(cls.folder)

    def works(self, binary, **environment):
        data = os.path.join(self.folder, "data")
        shutil.rmtree(data, ignore_errors=True)
        os.mkdir(data)
        said = run(binary, os.path.join(data, "node"), f"127.0.0.1:{free_port()}", env={**os.environ, **environment})
        self.assertEqual(said, f"kept hello with {VERSION}\n")

    def simulates(self, binary):
        self.assertEqual(run(binary, os.path.join(self.folder, "scratch")), "simulated hello\n")

    def works_in_c(self, binary, **environment):
        self.assertEqual(run(binary, env={**os.environ, **environment}), "applied hello with 1\n")

    def built(self, project, *flags, target="consumer"):
        build = os.path.join(self.folder, "build")
        shutil.rmtree(build, ignore_errors=True)
        run("cmake", "-G", "Ninja", "-S", os.path.join(HERE, project), "-B", build, *flags)
        run("nice", "cmake", "--build", build, "-j", JOBS, "--target", target)
        return os.path.join(build, "consumer")

    def found(self, project, kind):
        return self.built(project, f"-DCMAKE_PREFIX_PATH={self.prefix}", f"-DKIND={kind}", target="all")

    def pkg_config(self, *asked, package="quorate"):
        where = os.path.join(self.libraries, "pkgconfig")
        return run("pkg-config", *asked, package, env={**os.environ, "PKG_CONFIG_PATH": where}).split()

    def linked(self, compiler, source):
        """Builds a program with the flags of pkg-config. Returns it linked with the shared and with the static library."""
        compiled = os.path.join(self.folder, "consumer.o")
        run(*compiler, "-c", os.path.join(HERE, source), "-o", compiled, *self.pkg_config("--cflags"))
        shared, static = (os.path.join(self.folder, kind) for kind in ("shared", "static"))
        run(*compiler, compiled, "-o", shared, *self.pkg_config("--libs"))
        archive = os.path.join(self.libraries, "libquorate.a")
        flags = [archive if flag == "-lquorate" else flag for flag in self.pkg_config("--static", "--libs")]
        run(*compiler, compiled, "-o", static, *flags)
        return shared, static

    def test_the_server_and_the_library_are_hardened(self):
        for path in (os.path.join(BUILD, "quorate"), os.path.join(self.libraries, "libquorate.so")):
            description = run("readelf", "--wide", "--dynamic", "--dyn-syms", "--segments", path)
            for mark in ("BIND_NOW", "GNU_RELRO", "__stack_chk_fail", "printf_chk", "__glibcxx_assert_fail"):
                self.assertTrue(mark in description, f"{path} lacks {mark}")

    def test_the_programs_are_installed(self):
        prefix = os.path.join(self.folder, "everything")
        run("cmake", "--install", BUILD, "--prefix", prefix)
        self.assertIn(VERSION, run(f"{prefix}/bin/quorate", "version"))
        # The address is not local, so the command fails after it has looked for the playground's module.
        play = [f"{prefix}/bin/quorate-lab", "play", "--no-browser", "--listen", "192.0.2.1:1"]
        self.assertIn("choose another --listen", subprocess.run(play, capture_output=True, text=True, timeout=60).stderr)
        os.remove(f"{prefix}/share/quorate/playground.wasm")
        self.assertIn("run `make play`", subprocess.run(play, capture_output=True, text=True, timeout=60).stderr)

    def test_a_plain_build_respects_the_flags_of_the_user(self):
        build = Path(self.folder, "plain")
        run("cmake", "-S", os.path.join(HERE, "../.."), "-B", build, "-DCMAKE_CXX_FLAGS_RELEASE=-Os",
            "-DCMAKE_CXX_FLAGS=-fstack-protector-all")
        for source in json.loads((build / "compile_commands.json").read_text()):
            command = source["command"]
            self.assertNotIn("-Werror", command)
            if not source["file"].endswith(".c"):
                self.assertEqual(re.findall(r" (-O\w*)", command), ["-Os"], command)
                self.assertEqual(re.findall(r"-fstack-protector\S*", command)[-1], "-fstack-protector-all", command)

    def test_find_package_static(self):
        binary = self.found("find_package", "static")
        self.assertNotIn("libquorate", run("ldd", binary))
        self.works(binary)
        self.simulates(binary + "_test")

    def test_find_package_shared(self):
        binary = self.found("find_package", "shared")
        self.assertIn("libquorate.so.0.1 =>", run("ldd", binary))
        self.works(binary)
        self.simulates(binary + "_test")

    def test_find_package_without_cxx(self):
        for kind in ("static", "shared"):
            self.works_in_c(self.found("from_c", kind))

    def test_pkg_config_for_tests(self):
        binary = os.path.join(self.folder, "consumer_test")
        flags = self.pkg_config("--cflags", "--libs", package="quorate-testing")
        run("c++", "-std=c++20", os.path.join(HERE, "consumer_test.cc"), "-o", binary, *flags)
        self.simulates(binary)

    def test_the_library_contains_no_test_code(self):
        names = run("nm", "-C", "--defined-only", os.path.join(self.libraries, "libquorate.a"))
        self.assertEqual(re.findall(r"quorate::(?:testing|conformance|simenv)::| clock_gettime", names), [])

    def test_pkg_config(self):
        self.assertEqual(self.pkg_config("--modversion"), [VERSION])
        shared, static = self.linked(("c++", "-std=c++20"), "consumer.cc")
        self.works(shared, LD_LIBRARY_PATH=self.libraries)
        self.works(static)

    def test_pkg_config_without_cxx(self):
        shared, static = self.linked(("cc", "-std=c11"), "consumer.c")
        self.works_in_c(shared, LD_LIBRARY_PATH=self.libraries)
        self.works_in_c(static)

    def test_go(self):
        """Proposes from many goroutines. Each must receive its own result, although Go moves them between threads."""
        binary = os.path.join(self.folder, "counter_go")
        run("go", "build", "-gcflags=-d=checkptr", "-o", binary, os.path.join(HERE, "../../examples/counter_go/counter.go"),
            env={**os.environ, "PKG_CONFIG_PATH": os.path.join(self.libraries, "pkgconfig"),
                 "CGO_LDFLAGS": f"-Wl,-rpath,{self.libraries}", "GOCACHE": os.path.join(BUILD, "go")})
        address = f"127.0.0.1:{free_port()}"
        node = Process(binary, os.path.join(self.folder, "node"), address, "--new", address)
        while node.ask("add 0") != "0":
            pass  # there is no leader yet
        self.assertEqual([node.ask("race 20000"), node.ask("get")], ["20000", "20000"])
        node.kill()
        node = Process(binary, os.path.join(self.folder, "node"), address, address)
        while not (total := node.ask("add 0")).isdigit():
            pass
        self.assertEqual(total, "20000", "kill -9 has lost an addition")
        self.assertEqual(node.close(), 0)

    @unittest.skipUnless(os.environ.get("QUORATE_WHOLE_PACKAGES"), "compiles the library again, so it runs in the night")
    def test_sources_in_the_project(self):
        # With _GLIBCXX_DEBUG, the program links only if Quorate was compiled with the same flags.
        flags = ("-DQUORATE_UNITY=ON", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_CXX_FLAGS_DEBUG=-O0 -D_GLIBCXX_DEBUG")
        self.works(self.built("add_subdirectory", *flags))
        binary = self.built("fetch_content", *flags, "-DQUORATE_INSTALL=ON", "-DBUILD_SHARED_LIBS=ON", target="all")
        self.assertIn("libquorate.so.0.1 =>", run("ldd", binary))
        self.works(binary)
        prefix = os.path.join(self.folder, "from-the-project")
        run("cmake", "--install", os.path.dirname(binary), "--prefix", prefix)
        files = {file for _, _, files in os.walk(prefix) for file in files}
        self.assertLessEqual({"libquorate.a", "libquorate.so", "quorateConfig.cmake", "node.h"}, files)

    def test_sources_in_a_project_without_cxx(self):
        # Only configures the project, because test_sources_in_the_project compiles the same sources.
        build = os.path.join(self.folder, "build")
        shutil.rmtree(build, ignore_errors=True)
        run("cmake", "-G", "Ninja", "-S", os.path.join(HERE, "sources_in_c"), "-B", build)
        self.assertIn("consumer.c.o", run("ninja", "-C", build, "-t", "inputs", "consumer"))

    def test_each_installed_header_compiles_alone(self):
        include = os.path.join(self.prefix, "include")
        headers = sorted(str(path.relative_to(f"{include}/quorate")) for path in Path(include, "quorate").rglob("*.h"))
        self.assertLessEqual({"node.h", "raft/raft.h"}, set(headers))

        def alone(header):
            source = f'#include "quorate/{header}"\n'
            language = ("c++", "-std=c++20") if header != "quorate.h" else ("c", "-std=c11")
            return subprocess.run(["c++", "-x", *language, "-Wall", "-Wextra", "-Wconversion", "-Wpedantic", "-Werror",
                                   "-fsyntax-only", f"-I{include}", "-"], input=source, capture_output=True, text=True)

        with ThreadPoolExecutor(int(JOBS)) as pool:
            for header, done in zip(headers, pool.map(alone, headers)):
                self.assertEqual(done.returncode, 0, f"{header} alone: {done.stderr}")

    def test_the_error_for_an_older_standard_names_the_flag(self):
        for header in ("node.h", "session.h", "conformance.h"):
            done = subprocess.run(["c++", "-std=c++17", "-fsyntax-only", f"-I{self.prefix}/include", "-x", "c++", "-"],
                                  input=f"#include <quorate/{header}>\n", capture_output=True, text=True)
            said = [line for line in done.stderr.splitlines() if "error:" in line]
            self.assertIn("add -std=c++20", said[0])
            self.assertEqual(len(said), 2, "too many errors hide the important one")

    def test_the_shared_library_exports_only_the_api(self):
        library = os.path.join(self.libraries, "libquorate.so")
        shown = run("nm", "-D", "-C", "--defined-only", library)
        names = [line.split(maxsplit=2)[2] for line in shown.splitlines()]
        self.assertTrue(any(name.startswith("quorate::Node::open(") for name in names))
        inside = re.compile(r"(?:vtable for |typeinfo (?:name )?for )?quorate::"
                            r"(?:(?:wal|env|net|wire)::|(?:raft::(?:Core|Log|TermRuns|PendingWrites|Progress|Membership|FailStopRaft|dispatch)|Runtime|RaftDriver)\b)")
        self.assertEqual([name for name in names if inside.match(name)], [])


if __name__ == "__main__":
    unittest.main()
