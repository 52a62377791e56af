#!/usr/bin/env python3
"""Tests membership changes of `quorate serve` with etcdctl.

usage: members.py SERVER

Prints each check that fails, and a last line `N passed, M failed`.
"""

import json
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from serving import PATIENCE, Member, Trial, free_ports, kill, until


class TestedCluster:
    """A cluster to which the tests add members, and from which they remove members."""

    def __init__(self, server, folder):
        self.server, self.folder = server, folder
        self.peers = {}  # name -> peer port, also of former members
        self.trial = Trial([])
        self.started = []  # all processes, which must end with the test

    def member(self, name, others=()):
        client, peer = free_ports(2)
        self.peers[name] = peer
        return self.member_at(name, client, others)

    def member_at(self, name, client, others):
        initial_cluster = ",".join(f"{n}=http://127.0.0.1:{self.peers[n]}" for n in (*others, name))
        member = self.new_member(name, client, self.peers[name], initial_cluster)
        if others:
            member.command += ["--initial-cluster-state", "existing"]
        self.trial.members.append(member)
        return member

    def new_member(self, name, client, peer, initial_cluster):
        return self.watched(Member(self.server, self.folder, name, client, peer, initial_cluster))

    def watched(self, member):
        self.started.append(member)
        return member

    def others(self, *names):
        return [member for member in self.trial.members if member.name not in names]

    def forget(self, member):
        self.trial.members.remove(member)

    def add(self, name, *words):
        """Adds a member. Repeats the request, because the cluster refuses it for five seconds after a member has started."""
        url = f"http://127.0.0.1:{self.peers[name]}"
        return until(lambda: "added to cluster" in self.trial.ctl(
            "member", "add", name, "--peer-urls=" + url, *words, check=False) or any(
                url in each["peerURLs"] for each in self.listed(check=False).values()))

    def remove(self, member, at=None):
        """Removes a member. Repeats the request, because its answer can be lost if the member was the leader."""
        identity = self.id_of(member.name)

        def is_removed():
            if "removed from cluster" in self.trial.ctl("member", "remove", identity, at=at, check=False):
                return True
            left = self.listed(at=at, check=False)
            return left and member.name not in left

        return until(is_removed)

    def listed(self, at=None, check=True):
        answer = json.loads(self.trial.ctl("member", "list", "-w", "json", at=at, check=check) or "{}")
        return {each.get("name", ""): each for each in answer.get("members", [])}

    def id_of(self, name):
        return f"{self.listed()[name]['ID']:x}"

    def end_of(self, member):
        """Waits until the process of a member ends by itself. Returns its exit code and its log."""
        try:
            code = member.process.wait(timeout=PATIENCE)
        except subprocess.TimeoutExpired:
            return None, ""
        return code, member.log.read_text()


def add_two_members(cluster):
    """Adds two members to a cluster of one."""
    check = cluster.trial.check
    a = cluster.member("a")
    check("the first member starts", until(a.start()))
    cluster.trial.ctl("put", "k", "v")
    check("a second member can be added before it runs", cluster.trial.members == [a] and
          _add_stopped(cluster, "b"))
    check("the cluster accepts a put while the second member does not run", cluster.trial.ctl("put", "k", "w") == "OK")
    b = cluster.member_at("b", free_ports(1)[0], ["a"])
    check("the second member starts", until(b.start()))
    check("the list has two started members", until(lambda: cluster.trial.ctl("member", "list").count(" started,") == 2))
    check("the list has no learner", " true" not in cluster.trial.ctl("member", "list"))
    check("a third member can be added", _add_stopped(cluster, "c"))
    c = cluster.member_at("c", free_ports(1)[0], ["a", "b"])
    check("the third member starts", until(c.start()))
    check("the third member has the earlier puts", cluster.trial.ctl("get", "k", "--print-value-only", at=c) == "w")


def change_peer_urls(cluster):
    """Gives a member a second peer URL that does not work. The others must use the first one."""
    check, ctl = cluster.trial.check, cluster.trial.ctl
    urls = sorted(f"http://127.0.0.1:{port}" for port in (cluster.peers["c"], *free_ports(1)))
    check("the peer URLs of a member can be changed", "updated in cluster" in ctl(
        "member", "update", cluster.id_of("c"), "--peer-urls=" + ",".join(urls)))
    check("the member has both peer URLs", until(lambda: cluster.listed()["c"]["peerURLs"] == urls))
    c = next(member for member in cluster.trial.members if member.name == "c")
    ctl("put", "moved", "1")
    check("the other members use the peer URL that works", until(lambda: ctl(
        "get", "moved", "--consistency=s", "--print-value-only", at=c, check=False) == "1"))
    check("a peer URL can be removed", "updated in cluster" in ctl(
        "member", "update", cluster.id_of("c"), f"--peer-urls=http://127.0.0.1:{cluster.peers['c']}"))


def move_to_another_port(cluster):
    """Moves a member to another port. Its flag --initial-cluster still has the old one."""
    check, ctl = cluster.trial.check, cluster.trial.ctl
    a, b, c = sorted(cluster.trial.members, key=lambda member: member.name)
    b.end()
    first, cluster.peers["c"] = cluster.peers["c"], free_ports(1)[0]
    old, new = (f"http://127.0.0.1:{port}" for port in (first, cluster.peers["c"]))
    check("a member gets a new peer URL", "updated in cluster" in ctl(
        "member", "update", cluster.id_of("c"), "--peer-urls=" + new))
    c.end()
    for flag in ("--listen-peer-urls", "--initial-advertise-peer-urls"):
        c.command[c.command.index(flag) + 1] = new
    check("the member starts with the new port", until(c.start()))
    check("the moved member can be the leader", until(lambda: cluster.trial.leader() is c or ctl(
        "move-leader", cluster.id_of("c"), at=a, check=False) is None))
    check("a member that was down during the move finds the new port", until(b.start()))
    cluster.peers["next"] = first
    check("a new member can use the old port", cluster.add("next", "--learner"))
    c.end()
    c.command[c.command.index("--initial-advertise-peer-urls") + 1] = old
    check("the moved member starts although its flag has the old URL", until(c.start()))
    c.command[c.command.index("--initial-advertise-peer-urls") + 1] = new
    following = until(lambda: next((each for each in cluster.listed().values() if old in each["peerURLs"]), None))
    check("the new member can be removed", until(lambda: "removed from cluster" in ctl(
        "member", "remove", f"{following['ID']:x}", check=False)))


def _add_stopped(cluster, name):
    cluster.peers[name] = free_ports(1)[0]
    return cluster.add(name)


def add_learner(cluster):
    """Adds a learner, and promotes it."""
    check, ctl = cluster.trial.check, cluster.trial.ctl
    cluster.peers["d"] = free_ports(1)[0]
    check("a learner can be added", cluster.add("d", "--learner"))
    learner = until(lambda: next((each for each in cluster.listed().values() if each.get("isLearner")), None))
    identity = f"{learner['ID']:x}"
    check("a learner that has not started cannot be promoted",
          "in sync with leader" in _complaint(cluster, "member", "promote", identity))
    check("a second learner is refused", "too many learner members" in _complaint(
        cluster, "member", "add", "e", "--learner", "--peer-urls=http://127.0.0.1:1"))
    d = cluster.member_at("d", free_ports(1)[0], ["a", "b", "c"])
    check("the learner starts", until(d.start()))
    check("the learner answers serializable reads", until(lambda: ctl(
        "get", "k", "--consistency=s", "--print-value-only", at=d, check=False) == "w"))
    top = subprocess.run([d.command[0], "top", f"--endpoints=127.0.0.1:{d.client}"], capture_output=True, text=True,
                         timeout=PATIENCE, check=False)
    check("the learner shows the overview", "learner" in top.stdout, top.stderr)
    check("the learner refuses puts", "rpc not supported for learner" in _complaint(cluster, "put", "k", "x", at=d))
    check("the learner can be promoted when it has caught up", until(
        lambda: "promoted in cluster" in ctl("member", "promote", identity, check=False,
                                             at=cluster.others("d")[0])))
    check("the promoted member accepts puts", until(lambda: ctl("put", "k", "x", at=d, check=False) == "OK"))


def _complaint(cluster, *words, at=None):
    """Runs etcdctl, and returns its error output if it fails."""
    ends = [at] if at else cluster.others("d")
    done = subprocess.run(
        ["etcdctl", "--command-timeout=10s", "--endpoints",
         ",".join(f"127.0.0.1:{member.client}" for member in ends), *words],
        env={"ETCDCTL_API": "3", "PATH": "/usr/bin:/bin"}, capture_output=True, text=True,
        timeout=PATIENCE, check=False)
    return done.stderr if done.returncode != 0 else ""


def remove_members(cluster):
    """Removes the leader, and a member that is down."""
    check, ctl = cluster.trial.check, cluster.trial.ctl
    leader = until(cluster.trial.leader)
    rest = cluster.others(leader.name)
    check("the leader can be removed", cluster.remove(leader, at=rest[0]))
    code, words = cluster.end_of(leader)
    check("the process of a removed member ends", code == 0 and "permanently removed from the cluster" in words)
    leader.start()
    code, words = cluster.end_of(leader)
    check("a removed member does not start again", code == 1 and "To take part again, add it anew" in words)
    cluster.forget(leader)
    check("the remaining members accept a put", until(lambda: ctl("put", "k", "y", check=False) == "OK"))

    gone = next(member for member in cluster.trial.members if member is not until(cluster.trial.leader))
    gone.end(signal.SIGKILL)
    cluster.forget(gone)
    check("a member that is down can be removed", cluster.remove(gone))
    gone.start()
    code, words = cluster.end_of(gone)
    check("it ends at its next start", code == 0 and
          words.count("permanently removed from the cluster") == 1)
    check("the list has two members", until(lambda: len(cluster.listed()) == 2))


def start_refused_members(cluster):
    """Starts members that the cluster must refuse."""
    check = cluster.trial.check
    names = [member.name for member in cluster.trial.members]
    stranger = cluster.member("stranger", names)
    cluster.forget(stranger)
    stranger.start()
    code, words = cluster.end_of(stranger)
    check("a member that was not added is refused", code == 1 and "unmatched member" in words)
    wiped = next(m for m in cluster.trial.members if m is not until(cluster.trial.leader))
    wiped.end(signal.SIGKILL)
    shutil.rmtree(cluster.folder / wiped.name)
    if "--initial-cluster-state" not in wiped.command:
        wiped.command += ["--initial-cluster-state", "existing"]
    wiped.command[wiped.command.index("--initial-cluster") + 1] = ",".join(
        f"{name}=http://127.0.0.1:{cluster.peers[name]}" for name in names)
    wiped.start()
    code, words = cluster.end_of(wiped)
    check("a member that has lost its directory is refused",
          code == 1 and "has taken part already" in words)


def create_cluster_once(cluster):
    """Checks that a member of a new cluster does not create it again after it has lost its directory."""
    check = cluster.trial.check
    ports = free_ports(4)
    initial_cluster = f"p=http://127.0.0.1:{ports[2]},q=http://127.0.0.1:{ports[3]}"
    p, q = (cluster.new_member(name, ports[i], ports[2 + i], initial_cluster) for i, name in enumerate("pq"))
    ready = [member.start() for member in (p, q)]
    check("two members create a cluster", all(until(each) for each in ready))
    p.end(signal.SIGKILL)
    shutil.rmtree(cluster.folder / "p")
    p.start()
    code, words = cluster.end_of(p)
    check("a member that has lost its directory does not create the cluster again",
          code == 1 and "already been bootstrapped" in words)
    p.command[p.command.index("--initial-cluster") + 1] += f",r=http://127.0.0.1:{free_ports(1)[0]}"
    p.start()
    code, words = cluster.end_of(p)
    check("it is also refused with other members in its flags", code == 1 and "began with other members" in words)


def force_new_cluster(cluster):
    """Tests --force-new-cluster: one of two members is lost, and the other one continues alone."""
    check, ctl = cluster.trial.check, cluster.trial.ctl
    survivor = next(member for member in cluster.trial.members if member.process.poll() is None)
    survivor.end(signal.SIGKILL)
    survivor.command.append("--force-new-cluster")
    for member in cluster.others(survivor.name):
        cluster.forget(member)
    check("the remaining member starts alone", until(survivor.start()))
    check("it is the only member", cluster.trial.ctl("member", "list").count("started") == 1)
    check("it has the earlier puts", ctl("get", "k", "--print-value-only") == "y")
    check("it accepts a put", ctl("put", "k", "z") == "OK")
    survivor.command.remove("--force-new-cluster")
    survivor.end()
    check("it restarts without the flag", until(survivor.start()))
    check("it has all puts after the restart", ctl("get", "k", "--print-value-only") == "z")
    lonely = cluster.member("lonely")
    lonely.command.append("--force-new-cluster")
    lonely.start()
    code, words = cluster.end_of(lonely)
    check("--force-new-cluster needs an existing directory", code == 1 and "holds no member" in words)


def main():
    server = sys.argv[1]
    with tempfile.TemporaryDirectory() as name:
        cluster = TestedCluster(server, pathlib.Path(name))
        try:
            add_two_members(cluster)
            change_peer_urls(cluster)
            move_to_another_port(cluster)
            add_learner(cluster)
            remove_members(cluster)
            start_refused_members(cluster)
            force_new_cluster(cluster)
            create_cluster_once(cluster)
        finally:
            kill(cluster.started)
    return cluster.trial.close()


if __name__ == "__main__":
    sys.exit(main())
