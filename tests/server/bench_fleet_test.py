"""Tests `quorate-lab bench fleet`, and tests large stores with it."""

import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from xml.etree import ElementTree

import pytest

import bench_compare
from harness import output_of, run

TINY = "--nodes 1000 --pods 1000"


def measure(quorate_lab, options):
    """Runs the benchmark, which must succeed in every step. Returns the JSON lines by their kind, and the charts."""
    with tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp")) as folder:
        subprocess.run([quorate_lab, "bench", "fleet", "--dir", folder, "--output", f"{folder}/run", *options.split()],
                       check=True)
        assert sorted(os.listdir(folder)) == sorted(["run.json", "run.svg", "run-summary.svg"])
        results = {"chart": ElementTree.parse(f"{folder}/run.svg").getroot(),
                   "summary": ElementTree.parse(f"{folder}/run-summary.svg").getroot()}
        for line in map(json.loads, Path(folder, "run.json").read_text().splitlines()):
            results.setdefault(line["kind"], []).append(line)
    for step in results["step"]:
        assert step["error"] == "", step
    for check in results["check"]:
        assert check["writes"] > 0
        assert check["events"] >= 3 * check["writes"]
    return results


def assert_uninterrupted(steps):
    for step in steps:
        assert (step["elections"], step["timed_out"]) == (0, 0), step


def error_with_fault(quorate_lab, fault, steps):
    done = run(quorate_lab, "bench", "fleet", "--servers", Path(__file__).with_name("faulty_server.py"), "--no-tls",
               "--dir", tempfile.gettempdir(), "--members", "1", *TINY.split(), "--steps", steps,
               env={"FAULT": fault, "SERVER": str(quorate_lab.with_name("quorate"))}, timeout=300)
    assert done.returncode == 1, done.stdout
    return done.stderr


def test_both_servers_lose_nothing_when_their_leader_is_killed(quorate_lab, etcd):
    results = measure(quorate_lab, f"{TINY} --steps seconds=1,reads=2,compact,pages=300,kill-leader")
    assert [check["server"] for check in results["check"]] == ["etcd", "quorate"]
    assert [step["elections"] > 0 for step in results["step"] if step["step"] == "kill-leader"] == [True, True]
    assert {"etcd", "quorate", "New leader after a crash", "p99"} <= set(results["chart"].itertext())
    labels = [text for text in results["summary"].itertext() if text.strip()]
    bars = labels[labels.index("Read, 2 at a time") + 1:]
    for step, bar in zip([step for step in results["step"] if step["step"] == "reads=2"], bars[:2], strict=True):
        assert float(bar.removesuffix(" ms")) == pytest.approx(step["read_p50_ms"], abs=0.01 * (1 + step["read_p50_ms"]))


def test_large_values_and_delayed_syncs_reach_both_servers(quorate_lab, etcd):
    results = measure(quorate_lab, f"{TINY} --members 1 --large-mib 2 --sync-delay-us 1000 --steps rate=0,seconds=1,"
                                   "64kb=100,saturate=2,64kb=0,1mb=100,saturate=2,reads=1")
    assert [fill["objects"] for fill in results["fill"]] == [2000 + 32 + 2] * 2
    for server in "etcd", "quorate":
        smaller, larger, reads = [step for step in results["step"] if step["server"] == server]
        assert smaller["delayed_syncs"] > 0
        assert smaller["value_bytes_per_write"] == 64 << 10
        assert larger["value_bytes_per_write"] == reads["value_bytes_per_read"] == 1 << 20


def test_a_cold_store_is_read_with_delays(quorate_lab, on_disk):
    # The large objects exceed the write buffers, so the member has tables, and the restart empties its own caches.
    results = measure(quorate_lab, f"{TINY} --servers quorate --members 1 --read-delay-us 100 "
                                   "--large-mib 200 --steps rate=10,count,cold=20,1mb=1,restart")
    warm, cold = results["step"]
    assert warm["evictions"] == 0
    assert cold["evictions"] > 0
    assert cold["delayed_reads"] > 0


def test_only_blocking_reads_of_cold_pages_are_delayed_and_their_delays_overlap(quorate_lab, on_disk):
    (on_disk / "shared").write_bytes(bytes(24))
    output_of(sys.executable, Path(__file__).with_name("delayed_reads.py"), on_disk, env={
        "LD_PRELOAD": str(quorate_lab.with_name("libquorate-read-delay.so")),
        "QUORATE_LAB_READ_DELAY": str(on_disk / "shared")})


@pytest.mark.parametrize("options, remedy", [
    ("--steps cold=5,steady", "--servers quorate"),
    ("--read-delay-us 500", "--servers quorate"),
    ("--steps cold=5,steady --servers quorate --dir /dev/shm", "choose a disk"),
])
def test_a_condition_without_effect_is_refused(quorate_lab, options, remedy):
    done = run(quorate_lab, "bench", "fleet", *options.split())
    assert done.returncode == 1
    assert remedy in done.stderr


def test_the_error_without_etcd_names_the_package(quorate_lab):
    done = run(quorate_lab, "bench", "fleet", env={"PATH": "/nowhere"})
    assert done.returncode == 1
    assert "etcd-server" in done.stderr


def test_the_comparison_prints_medians_and_ranges_and_rejects_a_failed_step(folder):
    def save_run(value, error=""):
        figures = {figure: value for _, _, figure in bench_compare.ROWS}
        lines = [{"kind": "step", "server": "etcd", "step": step, "error": error, **figures} for _, step, _ in bench_compare.ROWS]
        (folder / f"{value}.json").write_text("\n".join(map(json.dumps, lines)))
        return folder / f"{value}.json"

    runs = [save_run(value) for value in (9876, 1.5, 20)]
    assert "| peak writes per second | 20 (1.5 to 9,880) |" in output_of(bench_compare.__file__, *runs)
    done = run(bench_compare.__file__, *runs, save_run(0, error="refused"))
    assert (done.returncode, done.stdout) == (1, "") and "0.json" in done.stderr


def test_a_lost_write_fails_the_run(quorate_lab):
    assert "a write is lost" in error_with_fault(quorate_lab, "write", "rate=0,restart")


def test_a_lost_event_fails_the_run(quorate_lab):
    assert "an event is lost" in error_with_fault(quorate_lab, "event", "count")


@pytest.mark.night
def test_the_clients_have_several_addresses_and_the_servers_have_equal_timeouts(quorate_lab, etcd):
    calls = subprocess.run(["strace", "-f", "--seccomp-bpf", "-s", "99", "-e", "trace=bind,execve", quorate_lab, "bench", "fleet",
                            *TINY.split(), "--steps", "count"], capture_output=True, text=True, check=True).stderr
    assert len(set(re.findall(r'inet_addr\("(127[.\d]+)"', calls))) > 10
    starts = [line for line in calls.splitlines() if "--data-dir" in line]
    assert len(starts) >= 6
    for line in starts:
        assert "--election-timeout=1000" in line


@pytest.mark.night
def test_every_step_works(quorate_lab):
    measure(quorate_lab, f"{TINY} --servers quorate --steps seconds=2,steady,reads=10,old-watch,compact,count,pages=300,list,"
            "stream,hash,backup,join,restart,kill-leader,stop-leader,connections=200,watches=2000,leases=1000,expiry,"
            "compact-every=1,saturate,overload")


@pytest.mark.night
def test_resources_without_writes_do_not_stop_the_compactions(quorate_lab):
    # A second compaction at the same revision would fail.
    measure(quorate_lab, f"{TINY} --servers quorate --large-mib 4 --steps rate=4,seconds=2,64kb=100,steady,compact,restart,"
            "64kb=0,1mb=100,steady,old-watch,compact,kill-leader,1mb=0,steady")


@pytest.mark.night
def test_a_loaded_cluster_has_no_data_race(quorate_lab, folder, monkeypatch, request):
    """Needs the program of the preset tsan, scripts/with-sanitizer-reports, and its own mount namespace."""
    log = folder / "log"
    flags = ["--election-timeout=5000", "--corrupt-check-time=20s", "--log-level=info", f"--log-outputs=stderr,{log}"]
    # On a small disk, the members take frequent snapshots and keep a short log, so the new member needs a snapshot.
    disk = folder / "disk"
    disk.mkdir()
    output_of("mount", "-t", "tmpfs", "-o", "size=1000m", "quorate", disk)
    request.addfinalizer(lambda: output_of("umount", disk))
    monkeypatch.setenv("TMPDIR", str(disk))
    measure(quorate_lab, f"--servers {quorate_lab.parent}/tsan/quorate --nodes 500 --pods 3000 --pod-bytes 10000 --steps "
            "rate=25,seconds=5,steady,reads=10,old-watch,compact,count,pages=500,list,stream,hash,backup,join,stop-leader,"
            "connections=50,watches=500,leases=100,expiry,restart,kill-leader,compact-every=2,saturate=50,stop-leader,"
            "64kb=20,1mb=10,saturate=20,reads=20 --large-mib 16 "  # the pools for cold values also read large ones
            + " ".join(f"--flag={flag}" for flag in flags))
    assert "installed a snapshot" in log.read_text()


@pytest.mark.night
def test_no_operation_causes_an_election_with_eight_gigabytes(quorate_lab):
    results = measure(quorate_lab, "--servers quorate --nodes 20000 --pods 2000000 "
                      "--steps steady,steady,compact,count,stream,backup,join,restart")
    assert_uninterrupted(results["step"])


@pytest.mark.night
def test_memory_and_disk_space_stop_growing(quorate_lab):
    # The run writes 9 GB to a store of 0.4 GB.
    results = measure(quorate_lab, "--servers quorate --nodes 50000 --pods 100000 "
                      "--steps seconds=2100,compact-every=30,steady")
    assert_uninterrupted(results["step"])
    for figure in "anonymous_mib", "disk_mib":
        values = [interval[figure] for interval in results["interval"] if figure in interval]
        third = len(values) // 3
        middle, last = statistics.mean(values[third:-third]), statistics.mean(values[-third:])
        print(f"{figure}: {middle:.0f} in the second third of the run, {last:.0f} in the last third")
        assert last < 1.15 * middle, figure
