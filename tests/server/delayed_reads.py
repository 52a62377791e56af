"""usage: delayed_reads.py FOLDER

Checks libquorate-read-delay.so, which bench_fleet_test.py preloads. FOLDER/shared is its SharedReadDelay.
"""

import mmap
import os
import sys
import threading
from pathlib import Path

FOLDER = Path(sys.argv[1])
DELAY_US, DELAYED_READS = 0, 2  # the fields of SharedReadDelay
DATA = os.urandom(1000)
READS = (
    lambda file: os.read(file, 5000),
    lambda file: os.pread(file, 5000, 0),
    lambda file: os.preadv(file, [bytearray(5000)], 0),
)
shared = memoryview(mmap.mmap(os.open(FOLDER / "shared", os.O_RDWR), 0)).cast("q")


def open_table(cold):
    file = os.open(FOLDER, os.O_RDWR | os.O_TMPFILE)
    os.pwrite(file, DATA, 0)
    if cold:
        os.fsync(file)
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
    return file


def refuses_to_wait(file):
    try:
        os.preadv(file, [bytearray(10)], 0, os.RWF_NOWAIT)
    except BlockingIOError:
        return True
    return False


before = shared[DELAYED_READS]
assert [read(open_table(cold=False)) for read in READS] == [DATA, DATA, len(DATA)]
assert os.pread(open_table(cold=True), 10, len(DATA)) == b""
cold_files = [open_table(cold=True) for _ in READS]
assert all(map(refuses_to_wait, cold_files))
assert shared[DELAYED_READS] == before

shared[DELAY_US] = 24 * 3600 * 10**6

# The real disk delivers a prefetched page long before the day is over.
prefetched = open_table(cold=True)
os.posix_fadvise(prefetched, 0, len(DATA), os.POSIX_FADV_WILLNEED)
assert mmap.mmap(prefetched, 0)[:] == DATA
assert refuses_to_wait(prefetched)
before += 1
assert shared[DELAYED_READS] == before

# These delays last for a day, so all of them can begin only if they overlap.
readers = [threading.Thread(target=read, args=(file,), daemon=True) for read, file in zip(READS, cold_files)]
for reader in readers:
    reader.start()
while shared[DELAYED_READS] < before + len(readers) and all(reader.is_alive() for reader in readers):
    os.sched_yield()
assert all(map(refuses_to_wait, cold_files))
assert all(reader.is_alive() for reader in readers)
