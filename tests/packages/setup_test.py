"""Tests scripts/setup and scripts/jobs on imitations of other computers. No real Ubuntu, Fedora, Arch or macOS runs here."""

import shlex
import shutil

import pytest

from harness import ROOT, run

UBUNTU = "ID=ubuntu\nID_LIKE=debian"


def imitate(folder, command, files, programs=None):
    """Runs a command with replaced files, and with only the basic tools and these scripts in its PATH."""
    (folder / "bin").mkdir(exist_ok=True)
    for name in "bash", "cat", "env", "grep", "mktemp", "rm", "sed", "sort", "uname":
        if name not in (programs or {}):
            (folder / "bin" / name).symlink_to(shutil.which(name))
    for name, script in (programs or {}).items():
        (folder / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / "bin" / name).chmod(0o755)
    steps = ["mount -t tmpfs none /sys/fs/cgroup"]
    for number, (path, text) in enumerate(files.items()):
        (folder / str(number)).write_text(text + "\n")
        steps += [f"{'cp' if path.startswith('/sys') else 'mount --bind'} {folder / str(number)} {path}"]
    steps += [f"PATH={shlex.quote(str(folder / 'bin'))} exec {command}"]
    return run("unshare", "--map-root-user", "--mount", "sh", "-ec", "\n".join(steps),
               cwd=ROOT, env={"QUORATE_JOBS": "", "CXX": "", "QUORATE_ANY_COMPILER": ""})


def apt(folder):
    return {"dpkg-query": "exit 1", "apt-get": f'echo "$@" >>{folder}/apt.log',
            "g++": "echo 16.1.0", "cmake": "echo cmake version 4.10.0", "node": "echo v26.0.0"}


@pytest.mark.parametrize("release", ["ID=debian", UBUNTU, 'ID=linuxmint\nID_LIKE="ubuntu debian"'])
def test_the_relatives_of_debian_get_their_packages(folder, release):
    done = imitate(folder, "scripts/setup build test", {"/etc/os-release": release}, apt(folder))
    assert done.returncode == 0, done.stderr
    assert "librocksdb-dev" in (folder / "apt.log").read_text()


def test_the_demo_installs_no_library_of_the_server(folder):
    assert imitate(folder, "scripts/setup core wasm", {"/etc/os-release": "ID=debian"}, apt(folder)).returncode == 0
    installed = (folder / "apt.log").read_text()
    assert "libcli11-dev" in installed and "rocksdb" not in installed and "protobuf" not in installed


@pytest.mark.parametrize("tool, script, complaint", [
    ("g++", "echo 12.2.0", "GCC 16"), ("g++", "exit 127", "GCC 16"),
    ("cmake", "echo cmake version 4.3.9", "CMake 4.4"), ("node", "echo v18.20.4", "Node.js 26")])
def test_a_system_with_an_old_tool_installs_nothing(folder, tool, script, complaint):
    done = imitate(folder, "scripts/setup build checks", {"/etc/os-release": UBUNTU}, apt(folder) | {tool: script})
    assert done.returncode == 1 and f"needs {complaint} or later" in done.stderr and "scripts/toolchain" in done.stderr
    assert not (folder / "apt.log").exists()


def test_another_linux_also_reports_an_old_tool(folder):
    programs = apt(folder) | {"c++": "", "python3": "", "cmake": "echo cmake version 3.31.6"}
    done = imitate(folder, "scripts/setup build", {"/etc/os-release": "ID=fedora"}, programs)
    assert done.returncode == 1 and "needs CMake 4.4 or later" in done.stderr


def test_only_contributors_need_node(folder):
    done = imitate(folder, "scripts/setup build test", {"/etc/os-release": UBUNTU}, apt(folder) | {"node": "exit 127"})
    assert done.returncode == 0, done.stderr


def test_cmake_refuses_an_old_compiler(folder):
    compiler = folder / "g++"
    compiler.write_text('#!/bin/sh\nexec g++ -U__GNUC__ -D__GNUC__=15 "$@"\n')
    compiler.chmod(0o755)
    done = run("cmake", "-S", ROOT, "-B", folder / "build", f"-DCMAKE_CXX_COMPILER={compiler}", env={"QUORATE_ANY_COMPILER": ""})
    assert done.returncode == 1 and "Quorate needs GCC 16" in done.stderr


@pytest.mark.parametrize("release, groups, command", [
    ("ID=fedora", "build", "sudo dnf install"), ("ID=manjaro\nID_LIKE=arch", "build", "sudo pacman"),
    ("ID=alpine", "build", "devcontainer up"), ("ID=fedora", "build test", "devcontainer up")])
def test_another_linux_gets_one_command(folder, release, groups, command):
    done = imitate(folder, f"scripts/setup {groups}", {"/etc/os-release": release})
    assert done.returncode == 1 and command in done.stderr.splitlines()[1] and "scripts/setup" not in done.stderr


def test_a_missing_library_leads_to_the_same_command(folder):
    programs = {"cmake": 'echo cmake version 4.4.0; [ "$1" = --version ]', "g++": "echo 16.1.0", "c++": "", "python3": "",
                "nproc": "echo 2"}
    done = imitate(folder, "bash -c 'scripts/setup build && scripts/dev/build'", {"/etc/os-release": "ID=fedora"}, programs)
    assert done.returncode == 1 and "sudo dnf install" in done.stderr and "scripts/setup" not in done.stderr


def test_another_operating_system_gets_one_sentence(folder):
    done = imitate(folder, "scripts/setup build", {}, {"uname": "echo Darwin"})
    assert done.returncode == 1 and "dev container" in done.stderr and done.stderr.count("\n") == 1


@pytest.mark.parametrize("gigabytes, limit, jobs", [(64, "max", 16), (7, "max", 3), (64, 4 << 30, 2), (1, "max", 1)])
def test_the_jobs_fit_the_memory(folder, gigabytes, limit, jobs):
    files = {"/proc/meminfo": f"MemAvailable:   {gigabytes << 20} kB", "/sys/fs/cgroup/memory.max": str(limit)}
    assert imitate(folder, "scripts/jobs", files, {"nproc": "echo 16"}).stdout == f"{jobs}\n"
