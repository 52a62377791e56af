"""Cuts the power of a virtual machine, in which the log, RocksDB and a real file system lose their unflushed writes together.

The test records the writes and flushes of the guest's disk while clients write to one member. For each cut, it then
builds the disk as it could be just before one of the flushes. The guest mounts this disk, and starts the member, which
must have every put that it had acknowledged by then. To try an ordinary build, run:

    scripts/setup night && /usr/bin/python3 -m pytest tests/release/power_cuts_test.py --night -s
"""

import base64
import contextlib
import itertools
import os
import random
import secrets
from dataclasses import dataclass

import pytest

from harness import ROOT, Member, encoded, in_parallel, output_of
from virtual_machine import SECTOR, Guest, make_boot_files, read_trace

pytestmark = pytest.mark.night
DISK_BYTES = 384 << 20  # on such a small disk, the member begins a segment and takes a snapshot after every 4 MiB
MKFS = {"ext4": ["/sbin/mkfs.ext4", "-q", "-b4096", "-Elazy_itable_init=0"], "xfs": ["/sbin/mkfs.xfs", "-q"]}
JOURNAL_MAGICS = b"\xc0\x3b\x39\x98", b"\xfe\xed\xba\xbe"  # of ext4 and XFS
CUTS_PER_PHASE = 8


@dataclass
class Put:
    key: str
    value: str
    position: int  # the size of the trace when the client had the answer


def write_to(image, writes):
    with image.open("r+b") as file:
        for offset, data in writes:
            os.pwrite(file.fileno(), data, offset)


def sectors_of(offset, data):
    """Splits a write. The superblock stays whole, because ext4 refuses to mount a torn one until e2fsck has repaired it."""
    size = max(len(data), SECTOR) if offset == 0 else SECTOR
    return [(offset + at, data[at:at + size]) for at in range(0, len(data), size)]


def surviving(writes):
    """Returns the parts of unflushed writes that reach the disk: none, all, random writes, or random sectors."""
    sectors = [sector for write in writes for sector in sectors_of(*write)]
    return random.choice([[], writes, *([each for each in parts if random.random() < 0.5] for parts in (writes, sectors))])


class Machine(contextlib.ExitStack):
    """A guest with one member, and the puts that this member has acknowledged."""

    def __init__(self, boot_files, folder, file_system, options="defaults"):
        super().__init__()
        self.mount = f"mount -t {file_system} -o {options}"
        self.trace, self.flushed, self.after_cut = folder / "trace", folder / "flushed", folder / "after-cut"
        self.failed_disk = ROOT / f"build/power-cut-{file_system}-{options}.img"
        self.flushed.touch()
        os.truncate(self.flushed, DISK_BYTES)
        output_of(*MKFS[file_system], self.flushed)
        for copy in folder / "recorded", self.after_cut:
            output_of("cp", self.flushed, copy)
        self.client = Member("quorate", folder, "a")  # only sends requests
        self.guest = self.enter_context(Guest(boot_files, folder / "recorded", self.trace, self.after_cut,
                                              self.client.client_port))
        self.puts = {}  # by their revision
        self.phase_ends = [0]  # positions in the trace

    def start(self):
        # The long election timeout also gives each request more time, which an emulator on a busy host needs.
        log = self.guest.shell("mkfifo /log; quorate serve --data-dir=/mnt/data --memory-budget=128MiB --election-timeout=25000 "
                               "--listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://127.0.0.1:2379 "
                               ">/log 2>&1 & exec 3</log; awk '{print} /ready to serve/ {exit}' <&3")
        assert "ready to serve" in log, log

    def stop(self, signal="KILL"):
        self.guest.shell(f"kill -{signal} $!; wait; rm /log")

    def write(self, count, large_bytes=20_000):
        """Four clients put new keys with small values, and overwrite one key each with large values."""
        def write_as(client):
            for _ in range(count // 8):
                for key, size in (secrets.token_hex(8), random.randrange(1, 2000)), (f"large/{client}", large_bytes):
                    value = secrets.token_urlsafe(size)
                    revision = int(self.client.put(key, value)["header"]["revision"])
                    self.puts[revision] = Put(key, value, self.trace.stat().st_size)

        in_parallel(write_as, range(4))

    def end_phase(self):
        self.write(24)
        self.phase_ends.append(self.trace.stat().st_size)

    def record_first_start(self):
        self.guest.shell(f"{self.mount} /dev/vda /mnt")
        self.start()
        self.end_phase()

    def record_later_phases(self):
        """Takes the member through everything else that changes its files."""
        self.write(160, large_bytes=150_000)  # fills several segments
        self.end_phase()
        self.client.call("kv/compaction", revision=max(self.puts), physical=True)
        self.client.call("maintenance/defragment")
        self.end_phase()
        for signal in "KILL", "TERM":
            self.stop(signal)
            self.start()
            self.end_phase()

    def choose_cuts(self, flushes, count):
        """Returns the positions of the end, and of `count` flushes in each phase. Half of these flush the journal of the
        file system, which creates, renames and deletes files."""
        cuts = {flushes[-1].position}
        for begin, end in itertools.pairwise(self.phase_ends):
            in_phase = [each for each in flushes if begin <= each.position < end]
            of_journal = [each for each in in_phase if any(data.startswith(JOURNAL_MAGICS) for _, data in each.writes)]
            for group in in_phase, of_journal:
                cuts |= {each.position for each in random.sample(group, min(len(group), count // 2))}
        return cuts

    def cut_the_power(self, cuts_per_phase):
        """Checks the member after each cut, and returns the number of cuts. Requires: the recorded member runs."""
        self.stop()
        flushes = read_trace(self.trace)
        cuts = self.choose_cuts(flushes, cuts_per_phase)
        for flush in flushes:
            if flush.position in cuts:
                self.check_cut(flush.position, surviving(flush.writes) if flush is not flushes[-1] else [])
            write_to(self.flushed, flush.writes)
        return len(cuts)

    def check_cut(self, position, unflushed):
        """Starts the member on a disk with the flushed writes and these others. Keeps that disk if the check fails."""
        def build_disk(image):
            output_of("cp", self.flushed, image)
            write_to(image, unflushed)

        self.guest.shell("umount /mnt && blockdev --flushbufs /dev/vdb")
        build_disk(self.after_cut)
        try:
            self.guest.shell(f"{self.mount} /dev/vdb /mnt")
            self.start()
            self.check_puts(position)
            self.client.put("later", "value")
        except Exception:
            build_disk(self.failed_disk)
            print(f"{self.failed_disk} is the disk after the cut at {position}, before it was mounted")
            raise
        self.stop()

    def check_puts(self, cut):
        answer = self.client.call("kv/range", key=encoded("\0"), range_end=encoded("\0"))
        revision = int(answer["header"]["revision"])
        acknowledged = max((number for number, put in self.puts.items() if put.position <= cut), default=1)
        print(f"cut at {cut}: revision {acknowledged} was acknowledged, and the member has revision {revision}")
        assert revision >= acknowledged, "acknowledged puts are lost"
        found = {base64.b64decode(each["key"]).decode(): base64.b64decode(each["value"]).decode()
                 for each in answer.get("kvs", ())}
        expected = {self.puts[number].key: self.puts[number].value for number in range(2, revision + 1)}
        assert [key for key in found | expected if found.get(key) != expected.get(key)] == []


@pytest.fixture(scope="module")
def boot_files(quorate, tmp_path_factory):
    folder = tmp_path_factory.mktemp("boot")
    make_boot_files(folder, quorate)
    return folder


@pytest.mark.parametrize("file_system", MKFS)
def test_no_power_cut_loses_an_acknowledged_put(boot_files, folder, file_system):
    with Machine(boot_files, folder, file_system) as machine:
        machine.record_first_start()
        machine.record_later_phases()
        assert machine.cut_the_power(CUTS_PER_PHASE) > 3 * CUTS_PER_PHASE


def test_a_file_system_that_does_not_flush_the_disk_loses_puts(boot_files, folder):
    """Proves that the other test can fail."""
    with Machine(boot_files, folder, "ext4", "nobarrier") as machine:
        machine.record_first_start()
        with pytest.raises(AssertionError, match="acknowledged puts are lost"):
            machine.cut_the_power(0)
        machine.failed_disk.unlink()
