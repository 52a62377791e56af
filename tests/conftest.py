"""The options and fixtures of all Python tests. docs/internals/testing.md shows how to write a test."""

import contextlib
import tempfile
from pathlib import Path

import pytest

from harness import ROOT, Cluster, output_of

pytest.register_assert_rewrite("harness.kubeadm", "harness.stored_directories")


def seed_range(text):
    first, _, last = text.partition("..")
    return range(int(first), int(last or first) + 1)


def pytest_addoption(parser):
    group = parser.getgroup("Quorate")
    group.addoption("--quorate", metavar="PATH", default=ROOT / "build/quorate", help="the server (build/quorate)")
    group.addoption("--quorate-lab", metavar="PATH", default=ROOT / "build/quorate-lab",
                    help="the test tool (build/quorate-lab)")
    group.addoption("--etcd", choices=("oldest", "stable", "newest"),
                    help="use etcd and etcdctl of Debian 12, 13 or the next release in all tests")
    group.addoption("--night", action="store_true", help="also run the tests with the mark `night`")
    group.addoption("--seeds", metavar="FIRST..LAST", type=seed_range, help="other seeds for the random tests")
    group.addoption("--record", action="store_true",
                    help="first record etcd's answers (rpcs_test.py), or missing directories (stored_directories_test.py)")


def pytest_collection_modifyitems(config, items):
    if not config.option.night:
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("night")])
        items[:] = [item for item in items if not item.get_closest_marker("night")]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    report = (yield).get_result()
    if report.failed:
        report.sections += [("Logs of the members", cluster.logs()) for cluster in Cluster.active]


def pytest_report_teststatus(report):
    """Names a failed test immediately, because a run that is killed or times out prints no summary."""
    if report.failed and report.when == "call":
        return "failed", f"\nFAILED {report.nodeid}\n", "FAILED"
    return None


def built_program(path):
    if not Path(path).is_file():
        pytest.exit(f"{path} does not exist; run `make build`", pytest.ExitCode.USAGE_ERROR)
    return Path(path).resolve()


@pytest.fixture(scope="session")
def quorate(pytestconfig):
    """The path of the server."""
    return built_program(pytestconfig.option.quorate)


@pytest.fixture(scope="session")
def quorate_lab(pytestconfig):
    """The path of the test tool."""
    return built_program(pytestconfig.option.quorate_lab)


@contextlib.contextmanager
def path_of(script, *flags):
    """Uses the PATH that a script sets. The script downloads its programs at the first use."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", output_of(ROOT / "scripts" / script, *flags, "printenv", "PATH", timeout=None))
        yield


@pytest.fixture(scope="module")
def etcd(pytestconfig):
    """Puts etcd, etcdctl and etcdutl into PATH, and returns "etcd". Other tests use the installed etcdctl."""
    version = pytestconfig.option.etcd
    with path_of("with-etcd", *([] if version in (None, "stable") else [f"--{version}"])):
        yield "etcd"


@pytest.fixture(scope="module", autouse=True)
def _etcd_of_the_option(request):
    if request.config.option.etcd:
        request.getfixturevalue("etcd")


@pytest.fixture(scope="module")
def prometheus():
    """Puts prometheus and promtool into PATH."""
    with path_of("with-prometheus"):
        yield


@pytest.fixture
def seeds(pytestconfig):
    """The seeds of the option --seeds, or None."""
    return pytestconfig.option.seeds


@pytest.fixture
def folder():
    """An empty folder. Unlike tmp_path, it is deleted after the test, and its path is short enough for Unix sockets."""
    with tempfile.TemporaryDirectory(prefix="quorate-") as name:
        yield Path(name)


@pytest.fixture
def on_disk(monkeypatch):
    """An empty folder that is not in memory. It also becomes the place of the temporary files of started programs."""
    if output_of("stat", "--file-system", "--format=%T", "/var/tmp").strip() == "tmpfs":
        pytest.skip("/var/tmp is in memory")
    with tempfile.TemporaryDirectory(prefix="quorate-", dir="/var/tmp") as name:
        monkeypatch.setenv("TMPDIR", name)
        yield Path(name)


@pytest.fixture
def cluster(request, folder):
    """A Cluster in `folder`, without members yet. It runs Quorate, unless the test names the servers:

    @pytest.mark.parametrize("cluster", ["quorate", "etcd"], indirect=True)
    """
    with Cluster(request.getfixturevalue(getattr(request, "param", "quorate")), folder) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def shared_cluster(quorate):
    """Like `cluster`, but for all tests of a file."""
    with tempfile.TemporaryDirectory(prefix="quorate-") as name, Cluster(quorate, name) as cluster:
        yield cluster
