"""The hosts on which an accident happens, and the commands of their operator."""

import contextlib
import os
import secrets
import shutil
import signal
import threading
import time
from pathlib import Path

from harness import TIMEOUT, background, in_parallel, output_of, run, until
from harness.certificates import Certificate
from harness.disks import attached, tables_of, unreadable
from harness.namespaces import Namespaces, address_of
from observer import REQUEST_TIMEOUT, Observer, ask

# kubeadm sets the first flag. With the second one, a young etcd has snapshots like an old one. Quorate ignores it.
FLAGS = ("--experimental-initial-corrupt-check=true", "--snapshot-count=100")
RESTART_DELAY = 2  # seconds after which a host restarts a server that has ended
CRASH_LOOP = 5  # a person does not wait for a server that has ended so often
STEADY = 5  # a cluster has recovered when all members have served for so many seconds
MARK = "abcdefghijklmnopqrstuvwxyz"  # a stored value that compression does not change


class Hosts(contextlib.ExitStack):
    """Four hosts, a to d. Each has its own network address and disk, and restarts its server like systemd or a kubelet.

    `members` are those that the operator wants to have in the cluster, and to which the observer sends its requests.
    `failed` are further members of the cluster, whose hosts never return.
    `real_urls` has the peer URL of each member, by its id, for which the cluster has registered another one.
    `commands` are those that the operator has needed since needs_a_person() has returned true.
    """

    def __init__(self, cluster, self_heal):
        super().__init__()
        self.cluster, self.members, self.failed, self.commands = cluster, [], [], []
        self.observer, self.real_urls = Observer(self.members), {}
        for number, name in enumerate("abcd", 1):
            member, = cluster.define(name, *FLAGS, host=address_of(number))
            member.timeouts, member.data = [], cluster.folder / name / "data"
        self.a, self.b, self.c, self.d = cluster.members
        self.self_heal = self_heal and not self.a.is_etcd
        if self_heal:  # the flag needs a CA for the members
            self.use_peer_tls()
        self._enabled, self._restarts, self._lock, self._closing = set(), [], threading.Lock(), threading.Event()

    def play(self, story):
        """Calls the story, waits until the cluster has recovered, and returns the observer's Outcome."""
        self.network = self.enter_context(contextlib.closing(Namespaces(self.cluster.members)))
        for member in self.cluster.members:
            member.flags += ["--self-heal"] if self.self_heal else []
            member.data.parent.mkdir()
            output_of("mount", "-t", "tmpfs", "-o", "size=10g", "accident", member.data.parent)
            self.callback(output_of, "umount", member.data.parent)
        self.callback(self.cluster.kill)
        supervisor = threading.Thread(target=self._restart_servers)
        supervisor.start()
        self.callback(supervisor.join)
        self.callback(self._closing.set)
        self.callback(lambda: print(self.observer.timeline()))  # pytest shows it if the test fails
        self.callback(self.observer.stop)

        def tell():
            story(self)
            assert not self.needs_a_person(), f"the cluster has not recovered after these commands: {self.commands}"
            return self.observer.judge()

        return self.network.hub.call(tell)

    def _restart_servers(self):
        while not self._closing.wait(RESTART_DELAY):
            with self._lock:
                for member in self._enabled:
                    if not member.is_running() and not member.has_crashed():  # a crash fails the test
                        self._restarts.append(member)
                        member.launch()

    # ---- The cluster

    def use_peer_tls(self):
        """Gives all members one certificate for their peer ports, and returns it. Requires: no member has started."""
        ca = Certificate(self.cluster.folder, "ca")
        own = ca.issue("member", hosts=[member.host for member in self.cluster.members])
        for member in self.cluster.members:
            member.peer_url = member.peer_url.replace("http:", "https:")
            member.flags += own.flags(ca, "--peer-")
        return own

    def found(self, size=3, *flags):
        """Starts a cluster with some keys, and the observer. Returns the members, the leader first."""
        self.prepare(size, *flags)
        return self.observe()

    def shorten_logs(self):
        """Lets Quorate keep only 64 MiB of its log, so that a member which misses more needs a snapshot."""
        for member in self.cluster.members:
            member.flags += [] if member.is_etcd else ["--memory-budget=256MiB"]

    def prepare(self, size=3, *flags):
        self.members += self.cluster.members[:size]
        for member in self.cluster.members:
            member.initial_members = list(self.members)
            member.flags += flags
        self.start(*self.members)
        until(lambda: all(ask(member, "/health") is not None for member in self.members), "the cluster starts")
        self.observer.store("marked", MARK)
        for number in range(120):
            self.observer.store(number, secrets.token_urlsafe(100))
        for member in self.members:
            until(lambda: self.observer.has_the_data(member))
            member.call("maintenance/defragment")  # writes the keys to the files of the store

    def observe(self):
        self.observer.start()
        self.wait(3)
        return self.leader_first()

    def leader_first(self):
        def leads(member):
            status = ask(member, "maintenance/status")
            return status and status.get("leader") == status["header"]["member_id"]

        leader = until(lambda: next(filter(leads, self.members), None), "there is a leader")
        return [leader, *self.others(leader)]

    def others(self, member):
        return [each for each in self.members if each is not member]

    def needs_a_person(self):
        """Returns false when all members serve the right data as voters of one cluster. Returns true if this does not
        happen within a minute, or if a server ends again and again."""
        begin, restarts = time.monotonic(), len(self._restarts)
        while time.monotonic() < begin + TIMEOUT and all(
                self._restarts[restarts:].count(member) < CRASH_LOOP for member in self.members):
            self.wait(1)
            since = time.monotonic() - STEADY - REQUEST_TIMEOUT
            if all(in_parallel(lambda member: self._works(member, since), self.members)) and since >= begin:
                return False
        self.observer.person_arrived = min(self.observer.person_arrived, time.monotonic())
        return True

    def _works(self, member, since):
        if not self.observer.serves(member, since) or not self.observer.has_the_data(member):
            return False
        listed = (ask(member, "cluster/member/list") or {}).get("members", ())
        voters = {self.real_urls.get(each["ID"], each["peerURLs"][0]) for each in listed if not each.get("isLearner")}
        return voters == {each.peer_url for each in self.members + self.failed}

    # ---- What happens to a host

    @staticmethod
    def wait(seconds):
        """Lets an accident last for some time."""
        time.sleep(seconds)

    def kill(self, *members):
        """Ends the servers at once, until start()."""
        with self._lock:
            self._enabled -= set(members)
        in_parallel(lambda member: member.kill(), members)

    @staticmethod
    def leave_free(member, megabytes):
        """Changes the size of the disk, which has the same effect as another program that fills or frees it."""
        def resize():
            disk = os.statvfs(member.data.parent)
            size = (disk.f_blocks - disk.f_bfree) * disk.f_bsize + (megabytes << 20)
            return run("mount", "--options-mode=ignore", "-o", f"remount,size={size}", member.data.parent).returncode == 0

        until(resize, "the disk is resized")  # fails if the member has written in the meantime

    @contextlib.contextmanager
    def hanging_disks(self, *members):
        """Blocks each sync of these members during a `with` statement."""
        with background("strace", "-f", "-qq", "-o", "/dev/null", "-e", "trace=fsync,fdatasync",
                        "-e", "inject=fsync,fdatasync:delay_enter=600s", *(f"-p{each.process.pid}" for each in members)):
            for member in members:
                status = Path(f"/proc/{member.process.pid}/status")
                until(lambda: "TracerPid:\t0" not in status.read_text(), f"strace is attached to {member.name}")
            yield

    @contextlib.contextmanager
    def failing_reads(self):
        """Fails all reads of the members' stores during a `with` statement. A server that ends starts only afterwards."""
        files = tables_of(*self.members) or map(self.store_of, self.members)
        with self._lock:
            self._enabled -= set(self.members)
        with attached(unreadable(files), self.members):
            yield
        with self._lock:
            self._enabled |= set(self.members)

    @contextlib.contextmanager
    def missing_volume(self, member):
        """Shows an empty mount point in place of the member's disk, and mounts the disk at the end of a `with` statement."""
        def mount(*words):
            output_of("mount", *words)
            self.callback(output_of, "umount", "--lazy", words[-1])

        disk, elsewhere = member.data.parent, self.cluster.folder / f"volume-{member.name}"
        elsewhere.mkdir()
        mount("--bind", disk, elsewhere)
        mount("-t", "tmpfs", "-o", "size=10g", "mount-point", disk)
        yield
        mount("--bind", elsewhere, disk)

    @staticmethod
    def store_of(member):
        """Returns the file or the folder in which the member has its keys."""
        return member.data / "member/snap/db" if member.is_etcd else next(member.data.glob("**/store"))

    @staticmethod
    def log_of(member):
        return member.data / "member/wal" if member.is_etcd else next(member.data.glob("**/log"))

    # ---- The commands of an operator. Each call of note() is one command.

    def note(self, command):
        if time.monotonic() >= self.observer.person_arrived:
            self.commands.append(command)

    def start(self, *members):
        with self._lock:
            for member in members:
                self.note(f"start {member.name}")
                self._enabled.add(member)
                member.launch()

    def stop(self, *members):
        with self._lock:
            self._enabled -= set(members)
        for member in members:
            self.note(f"stop {member.name}")
            if member.is_running():
                member.process.send_signal(signal.SIGTERM)
                with contextlib.suppress(AssertionError):
                    until(lambda: not member.is_running(), timeout=10)
                member.kill()

    def restart(self, member):
        count = len(self.commands)
        self.stop(member)
        self.start(member)
        del self.commands[count:]
        self.note(f"restart {member.name}")

    def set_flag(self, member, flag):
        self.note(f"set `{flag.partition('=')[0]}` on {member.name}")
        member.flags.append(flag)

    def unset_flag(self, member, flag):
        self.note(f"unset `{flag.partition('=')[0]}` on {member.name}")
        member.flags.remove(flag)

    def delete_data(self, member):
        self.note(f"delete the data of {member.name}")
        until(lambda: shutil.rmtree(member.data, ignore_errors=True) or not member.data.exists())

    def etcdctl(self, command, *arguments):
        self.note(f"`{command}`")
        output_of("etcdctl", "--command-timeout=30s", "--endpoints", ",".join(each.client_url for each in self.members),
                  *command.split(), *arguments)

    def _ask_another(self, member, path, **request):
        """Sends a request to the other members, until one of them answers."""
        return next(filter(None, (ask(each, path, **request) for each in self.others(member))), None)

    def _ids_by_url(self, member):
        listed = until(lambda: self._ask_another(member, "cluster/member/list"), "a member lists the members")
        return {each["peerURLs"][0]: each["ID"] for each in listed["members"]}

    def id_of(self, member):
        """Returns the id that the other members have for the peer URL of this one, or None."""
        return self._ids_by_url(member).get(member.peer_url)

    def try_remove(self, member):
        """Returns whether the cluster has removed the member. It can refuse this."""
        old = self.id_of(member)
        return not old or bool(self._ask_another(member, "cluster/member/remove", ID=old))

    def remove(self, member):
        """Repeats the command while the cluster refuses it, and counts it once. So does add()."""
        self.note(f"`member remove` {member.name}")
        until(lambda: self.try_remove(member), f"{member.name} is removed")

    def add(self, member, state="existing", learner=False):
        """Adds a member, and gives it the settings that `member add` prints."""
        self.note(f"`member add` {member.name}")
        until(lambda: self.id_of(member) or self._ask_another(
            member, "cluster/member/add", peerURLs=[member.peer_url], isLearner=learner), f"{member.name} is added")
        urls = {member.peer_url, *self._ids_by_url(member)}
        member.initial_members = [each for each in self.cluster.members if each.peer_url in urls]
        if f"--initial-cluster-state={state}" not in member.flags:
            self.set_flag(member, f"--initial-cluster-state={state}")

    # ---- The procedures of both manuals

    def grow(self, *members):
        """Adds members with empty directories, one after the other."""
        for member in members:
            self.add(member)
            self.start(member)
            until(lambda: ask(member, "/health") is not None, f"{member.name} has joined")
            self.members += [] if member in self.members else [member]

    def replace(self, *members):
        """Replaces members by new ones on the same hosts."""
        self.stop(*members)
        for member in members:
            self.delete_data(member)
            if self.self_heal and self.id_of(member):
                self.start(member)
                continue
            if self.id_of(member):
                self.remove(member)
            self.grow(member)

    def keep_only(self, right):
        """Replaces all members except the one that has the right data."""
        wrong = self.others(right)
        for member in wrong:
            self.remove(member)
        if until(lambda: ask(right, "maintenance/alarm")).get("alarms"):
            self.note("`alarm disarm`")
            right.etcdctl("alarm", "disarm")
        self.replace(*wrong)

    def correct_peer_urls(self):
        """Registers the `real_urls`. Without a quorum, Quorate first needs a flag."""
        flag = "--accept-peer-url=" + ",".join(f"{int(id):x}={url}" for id, url in self.real_urls.items())
        flagged = [] if self.a.is_etcd or any(ask(each, "/health") is not None for each in self.members) else self.members
        for member in flagged:
            self.set_flag(member, flag)
            self.restart(member)
        for id, url in self.real_urls.items():
            self.note("`member update`")
            until(lambda: any(ask(each, "cluster/member/update", ID=id, peerURLs=[url]) for each in self.members))
        for member in flagged:
            self.unset_flag(member, flag)

    def force_new_cluster(self, member):
        """Lets a member continue alone after the loss of the majority."""
        self.set_flag(member, "--force-new-cluster")
        self.restart(member)
        until(lambda: ask(member, "/health") is not None, f"{member.name} serves alone")
        self.unset_flag(member, "--force-new-cluster")
