"""Makes one of three real members sick, and measures the writes at a healthy member, with Quorate and with etcd.

The table for docs/server/performance.md is printed, and written to build/sick_members.md. The test checks no time, but
that Quorate replaces a slow leader, keeps its leader if a follower is sick, and then accepts all writes.
It needs network namespaces, so run it as root or under `unshare --map-root-user`.
"""

import contextlib
import json
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import ROOT, Cluster, output_of, until
from harness.cluster import encoded
from harness.disks import slow_disks
from harness.namespaces import Namespaces, address_of

pytestmark = pytest.mark.night

PUTS_PER_SECOND = 25
PUT = json.dumps({"key": encoded("key"), "value": encoded("x" * 2000)}).encode()
PUT_TIMEOUT = 3
SECONDS = 10  # the members get this time to react, and are then measured for as long


@contextlib.contextmanager
def paused(member, seconds):
    """Pauses the member for this time, again and again, and lets it run for 20 ms in between."""
    ended = threading.Event()

    def starve():
        while not ended.is_set():
            member.pause()
            ended.wait(seconds)
            member.resume()
            ended.wait(0.02)

    with ThreadPoolExecutor(1) as thread:
        starving = thread.submit(starve)
        try:
            yield
        finally:
            ended.set()
            starving.result()


def dropping(member, condition):
    """Drops the packets between the member and its peers that meet this condition of nftables."""
    output_of(*member.prefix, "nft", "-f", "-", input=f"""table ip sickness {{
        chain peers {{ ip saddr != {address_of(254)} ip daddr != {address_of(254)} {condition} drop; }}
        chain sent {{ type filter hook postrouting priority 0; jump peers; }}
        chain received {{ type filter hook prerouting priority 0; jump peers; }}
    }}""")
    return contextlib.nullcontext()  # the rule ends with the namespace


FAULTS = {
    "it is silent": lambda member: paused(member, 3600),
    "its syncs take 200 ms": lambda member: slow_disks([member]),
    "it runs for 20 ms of every 300": lambda member: paused(member, 0.28),
    "it loses 20 % of its packets": lambda member: dropping(member, "numgen random mod 100 < 20"),
    "it loses packets above 1,400 bytes": lambda member: dropping(member, "meta length > 1400"),
    "its link drops everything above 40 KB/s": lambda member: dropping(member, "limit rate over 40 kbytes/second"),
}


def put_for(member, seconds):
    """Starts puts at a steady rate. Returns their times in ms, and None for each put that has failed."""
    def put():
        began = time.monotonic()
        try:
            urllib.request.urlopen(f"{member.client_url}/v3/kv/put", PUT, PUT_TIMEOUT).close()
        except OSError:
            return None
        return (time.monotonic() - began) * 1000

    with ThreadPoolExecutor(PUTS_PER_SECOND * (PUT_TIMEOUT + 1)) as pool:
        puts = [time.sleep(1 / PUTS_PER_SECOND) or pool.submit(put) for _ in range(PUTS_PER_SECOND * seconds)]
    return [each.result() for each in puts]


def measure(cluster, fault, role):
    """Returns the times of the late puts, and whether the leader has changed."""
    for number, name in enumerate("abc", 1):
        cluster.define(name, host=address_of(number))
    for member in cluster.members:
        member.initial_members = list(cluster.members)

    def run():
        cluster.start()
        leader, (healthy, follower) = cluster.leader(), cluster.followers()
        before = healthy.status()["leader"]
        put_for(healthy, 1)
        with FAULTS[fault](leader if role == "leader" else follower):
            times = put_for(healthy, 2 * SECONDS)[PUTS_PER_SECOND * SECONDS:]
            has_new_leader = healthy.status().get("leader") != before
            if not healthy.is_etcd:  # if packets are lost at random, the handover can be late
                expects_new_leader = role == "leader"
                until(lambda: None not in put_for(healthy, 1) and (healthy.status().get("leader") != before) == expects_new_leader,
                      "a healthy member leads, and all puts succeed")
            return times, has_new_leader

    with contextlib.closing(Namespaces(cluster.members)) as network:
        for home in network.homes.values():  # the filter must see single packets
            home.ip("link", "set", "out", "gso_max_size", 1500, "gso_max_segs", 1)
        return network.hub.call(run)


def describe(times, has_new_leader):
    done = sorted(each for each in times if each is not None)
    if not done:
        return "all puts fail"
    text = f"{done[len(done) // 2]:,.0f} / {done[len(done) * 99 // 100]:,.0f}"
    if len(done) < len(times):
        text += f", and {100 - 100 * len(done) // len(times)} % fail"
    return text + (", with a new leader" if has_new_leader else "")


@pytest.fixture(scope="module")
def rows():
    lines = ["| slow member | fault | Quorate | etcd |", "|---|---|---|---|"]
    yield lines
    table = "\n".join(lines) + "\n"
    print(f"\n{table}")
    (ROOT / "build/sick_members.md").write_text(table)


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_one_sick_member_does_not_stop_the_others(quorate, etcd, folder, rows, role, fault):
    with Cluster(quorate, folder / "quorate") as ours, Cluster(etcd, folder / "etcd") as theirs, ThreadPoolExecutor() as pool:
        cells = [pool.submit(measure, cluster, fault, role) for cluster in (ours, theirs)]
        rows.append(f"| {role} | {fault} | {' | '.join(describe(*cell.result()) for cell in cells)} |")
