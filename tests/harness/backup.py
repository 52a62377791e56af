"""Runs `quorate backup`, and writes to a cluster while a model notes the expected state of each revision."""

import base64
import collections
import contextlib
import datetime
import json
import random
import socket
import threading
import time

from .cluster import Member, encoded
from .processes import output_of, run, until

ALL_KEYS = {"key": encoded("\0"), "range_end": encoded("\0")}
Entry = collections.namedtuple("Entry", "value create_revision mod_revision version lease")


def moment(seconds):
    """Returns a time of time.time() as the commands accept it."""
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat(timespec="microseconds")


def seconds_of(text):
    """Returns a time that a command has printed as a time of time.time()."""
    return datetime.datetime.fromisoformat(text).timestamp()


def state_of(member, revision=0):
    """Returns the Entry of each key of a member."""
    def text(kv, field):
        return base64.b64decode(kv.get(field, "")).decode()

    return {text(kv, "key"): Entry(text(kv, "value"), *(int(kv.get(field, 0)) for field in Entry._fields[1:]))
            for kv in member.call("kv/range", revision=revision, **ALL_KEYS).get("kvs", [])}


class Recorder(Member):
    """The process of `quorate backup run`, and the other commands for its folder, which is `data`."""

    def __init__(self, program, folder, name="backup"):
        super().__init__(program, folder, name)
        self.connection = []  # the flags with which the commands reach the cluster

    def command(self):
        return [*self.prefix, self.program, "backup", "run", self.data, f"--listen-metrics={self.host}:{self.client_port}",
                *self.connection, *self.flags]

    def begin(self, members, *flags):
        """Starts to record these members, and waits for the first snapshot."""
        self.connection.append("--endpoints=" + ",".join(member.client_url for member in members))
        self.flags += flags
        self.launch()
        self.wait_for(1)

    def words(self, verb, *words):
        connection = ["--command-timeout=30s", *self.connection] if verb in ("undo", "verify") else []
        return [self.program, "backup", verb, self.data, *connection, *words]

    def do(self, verb, *words, **options):
        """Returns the output of a command that must succeed."""
        return output_of(*self.words(verb, *words), **options)

    def error_of(self, verb, *words, **options):
        """Returns the error of a command that must fail."""
        done = run(*self.words(verb, *words), **options)
        assert done.returncode == 1 and "Error: " in done.stderr, done
        return done.stderr[done.stderr.index("Error: "):]

    def histories(self):
        """Returns the output of `list`, which is empty before the first snapshot."""
        return json.loads(run(*self.words("list", "-w=json")).stdout or "[]")

    def intervals(self):
        """Returns the first and the last revision of each interval, in one list for each history."""
        return [[(each["first_revision"], each["last_revision"]) for each in history["intervals"]]
                for history in self.histories()]

    def wait_for(self, revision, histories=1):
        """Waits until the folder has at least this many histories, and the newest one has reached the revision."""
        def has_reached():
            assert self.is_running(), "the recorder has ended"
            with contextlib.suppress(OSError):  # the metric is cheaper than the command
                if self.metric("quorate_backup_revision") < revision:
                    return False
            found = self.intervals()
            return len(found) >= histories and found[-1] and found[-1][-1][1] >= revision

        until(has_reached, f"the backup reaches revision {revision}")

    def check_files(self):
        """Runs `verify` for a recorder that has stopped, so the command must only miss the recorder."""
        assert "no longer follows" in self.error_of("verify", "--command-timeout=2s")

    def files(self, pattern):
        return sorted(self.data.glob(f"history-*/{pattern}"))


class WatchProxy:
    """Forwards HTTP/2 to a member. While `is_stuck` is set, it swallows the responses of the watches of all keys."""

    def __init__(self, member):
        self.member, self.is_stuck, self.watches = member, False, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.client_url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            near, streams = self.listener.accept()[0], set()
            far = socket.create_connection((self.member.host, self.member.client_port))
            for arguments in (near, far, streams, True), (far, near, streams, False):
                threading.Thread(target=self._forward, args=arguments, daemon=True).start()

    def _forward(self, source, sink, streams, is_from_client):
        preface_bytes, header_bytes, data_frame = 24, 9, 0
        with contextlib.suppress(OSError), sink, source.makefile("rb") as frames:
            sink.sendall(frames.read(preface_bytes if is_from_client else 0))
            while len(header := frames.read(header_bytes)) == header_bytes:
                payload, is_data, stream = frames.read(int.from_bytes(header[:3], "big")), header[3] == data_frame, header[5:]
                # A WatchRequest has a create_request in its field 1, which begins with the range of all keys.
                if is_from_client and is_data and payload[5:6] == b"\n" and payload[7:13] == b"\n\1\0\x12\1\0":
                    streams.add(stream)
                    self.watches += 1
                if is_from_client or not (self.is_stuck and is_data and stream in streams):
                    sink.sendall(header + payload)


class Model:
    """Sends writes to `member`, which must be the only writes of its cluster, and computes their effects itself."""

    def __init__(self, member, seed=1):
        self.member, self.random = member, random.Random(seed)
        self.revision, self.states, self.leases = 1, {1: {}}, {}
        self.sent, self.acknowledged = {1: 0}, {1: 0}  # the times between which each revision was made

    @property
    def state(self):
        return self.states[self.revision]

    def _send(self, path, request, puts=(), deleted=()):
        sent = time.time()
        answer = self.member.call(path, **request)
        if not puts and not deleted:
            return self.revision
        state = {key: entry for key, entry in self.state.items() if key not in deleted}
        self.revision += 1
        assert int(answer["header"]["revision"]) == self.revision
        for key, value, lease in puts:
            old = state.get(key, Entry("", self.revision, 0, 0, 0))
            state[key] = Entry(value, old.create_revision, self.revision, old.version + 1, lease)
        self.states[self.revision], self.sent[self.revision], self.acknowledged[self.revision] = state, sent, time.time()
        return self.revision

    def put_all(self, values, lease=0):
        """Writes a dictionary in one transaction. Returns the revision, like the following methods."""
        puts = [{"request_put": {"key": encoded(key), "value": encoded(value), "lease": lease}} for key, value in values.items()]
        return self._send("kv/txn", {"success": puts}, [(key, value, lease) for key, value in values.items()])

    def put(self, key, value, lease=0):
        return self.put_all({key: value}, lease)

    def delete(self, prefix):
        return self._send("kv/deleterange", {"key": encoded(prefix), "range_end": encoded(prefix + "\x7f")},
                          deleted={key for key in self.state if key.startswith(prefix)})

    def delete_key(self, key):
        return self._send("kv/deleterange", {"key": encoded(key)}, deleted={key} & set(self.state))

    def revoke(self, lease):
        del self.leases[lease]
        return self._send("lease/revoke", {"ID": lease}, deleted={key for key in self.state if self.state[key].lease == lease})

    def grant(self):
        """Returns the id of a new lease, which outlasts the test."""
        lease = self.random.randrange(1, 2**63 - 1)
        self.leases[lease] = self.random.randrange(5000, 6000)
        self.member.call("lease/grant", ID=lease, TTL=self.leases[lease])
        return lease

    def compact(self, revision):
        self.member.call("kv/compaction", revision=revision, physical=True)

    def return_to(self, revision):
        """Forgets the later revisions, like a restored cluster."""
        self.revision, self.states = revision, {each: state for each, state in self.states.items() if each <= revision}

    def write(self, count):
        """Sends random requests, of which the last one makes a revision. Returns this revision."""
        def key():
            return f"/{self.random.choice('abcdef')}/{self.random.randrange(60):02}"

        def value():
            return self.random.randbytes(self.random.choices([0, 5, 300, 40000], [5, 60, 34, 1])[0]).hex()

        for kind in self.random.choices(["put", "txn", "delete", "grant", "revoke"], [10, 4, 4, 2, 1], k=count - 1):
            if kind in ("put", "txn"):
                self.put_all({key(): value() for _ in range(1 if kind == "put" else 20)},
                             self.random.choice([0, 0, *self.leases]))
            elif kind == "delete":
                self.delete(key()[:self.random.choice([3, 4, 4, 5])])
            elif kind == "grant":
                self.grant()
            elif self.leases:
                self.revoke(self.random.choice(list(self.leases)))
        return self.put(key(), value())
