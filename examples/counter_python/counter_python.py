#!/usr/bin/env python3
"""A replicated counter in Python. Start it as three processes. The sum survives the crash of any of them.

    counter_python.py DIRECTORY ADDRESS [--new] MEMBER_ADDRESS...

It reads commands from standard input: `add N` works only on the leader, `get` and `status` on every member.
It calls the C interface (quorate/c.h) of libquorate.so, which must be installed or in LD_LIBRARY_PATH.
"""

import ctypes
import os
import pathlib
import re
import sys
from ctypes import POINTER, byref, c_char_p, c_int, c_size_t, c_uint32, c_uint64, c_void_p, sizeof

# ---- The declarations of quorate/c.h that this program needs

ABI_VERSION = START_NEW = READ_LINEARIZABLE = GROUP = 1


def struct(**fields):
    return type("Struct", (ctypes.Structure,), {"_fields_": list(fields.items())})


Handle = struct(handle=c_uint64)  # a quorate_node or a quorate_sink
Error = struct(leader=c_uint64, index=c_uint64, message=ctypes.c_char * 1008)
Command = struct(index=c_uint64, term=c_uint64, bytes=c_void_p, size=c_size_t)
Outcome = struct(index=c_uint64, term=c_uint64, result=c_void_p, result_size=c_size_t)
Member = struct(id=c_uint64, address=c_char_p)
Status = struct(role=c_uint32, health=c_uint32, leader=c_uint64, term=c_uint64, committed=c_uint64)  # the first fields
Machine = struct(version=c_uint32, size=c_uint32, context=c_void_p, open=c_void_p, apply=c_void_p, snapshot=c_void_p,
                 finish_snapshot=c_void_p, restore=c_void_p, persisted=c_void_p, flush=c_void_p, hash=c_void_p,
                 close=c_void_p, machine_version=c_uint32)
Config = struct(version=c_uint32, size=c_uint32, directory=c_char_p, address=c_char_p, members=POINTER(Member),
                member_count=c_size_t, start=c_uint32, lease_reads=c_uint32, no_forwarding=c_uint32, apply_threads=c_uint32,
                machine=POINTER(Machine), id=c_uint64, listen=c_char_p, cluster=c_char_p, groups=c_void_p,
                group_count=c_size_t, heartbeat_ms=c_uint64, election_timeout_ms=c_uint64, request_timeout_ms=c_uint64,
                quiesce_after_ms=c_uint64, compare_every=c_uint64, snapshot_after_bytes=c_uint64, segment_bytes=c_uint32,
                max_waiting_requests=c_uint32, tls_certificate=c_char_p, tls_key=c_char_p, tls_trusted_ca=c_char_p,
                on_event=c_void_p, event_context=c_void_p, initial_snapshot=c_char_p, cache_bytes=c_uint64,
                log_bytes=c_uint64, keep_slow_leader=c_uint64)

# CDLL releases Python's global lock during each call. PyDLL would deadlock, because the callbacks need this lock.
quorate = ctypes.CDLL("libquorate.so.0.1")


class Failure(Exception):
    """A call of the library has failed."""


def call(function, *arguments):
    """Calls a function whose last parameter is a quorate_error."""
    error = Error()
    if function(*arguments, byref(error)) != 0:
        raise Failure(error.message.decode())


def callback(*types):
    """Wraps a Python function as a C callback. Its parameters have these types, followed by a quorate_sink."""
    def decorate(function):
        def guarded(*arguments):
            try:
                function(*arguments)
                return 0
            except Exception as error:  # ctypes would only print it, and return an undefined number
                quorate.quorate_set_error(arguments[-1], repr(error).encode())
                return 1
        return ctypes.CFUNCTYPE(c_int, *types, Handle)(guarded)
    return decorate


# ---- The state machine: a sum in memory. A snapshot of it is one file.

totals = {}  # the sum of each group; the callbacks get the group's id as their pointer `machine`


def put_total(machine, sink):
    text = str(totals[machine]).encode()
    quorate.quorate_put(sink, text, c_size_t(len(text)))


@callback(c_void_p, c_uint64, POINTER(c_void_p))
def open_counter(context, group, machine, position):
    machine[0] = group
    totals[group] = 0


@callback(c_void_p, POINTER(Command), c_size_t, c_void_p, c_size_t)
def apply_to_counter(machine, commands, count, position, position_size, results):
    for command in commands[:count]:
        number = re.match(rb"\s*[-+]?\d{1,18}", ctypes.string_at(command.bytes, command.size))
        totals[machine] += int(number[0]) if number else 0
        put_total(machine, results)


@callback(c_void_p, c_char_p, c_void_p)
def save_counter(machine, folder, begun, sink):
    pathlib.Path(os.fsdecode(folder), "total").write_text(str(totals[machine]))


@callback(c_void_p, c_char_p, c_void_p, c_size_t)
def load_counter(machine, folder, position, position_size, sink):
    totals[machine] = int(pathlib.Path(os.fsdecode(folder), "total").read_text())


@ctypes.CFUNCTYPE(c_uint64, c_void_p)
def hash_counter(machine):
    return totals[machine] % 2**64


@callback(c_void_p, c_void_p)
def ask_total(machine, context, answer):
    put_total(machine, answer)


# The C functions are global variables, because they must exist as long as the node runs.
FUNCTIONS = dict(open=open_counter, apply=apply_to_counter, snapshot=save_counter, restore=load_counter, hash=hash_counter)
COUNTER = Machine(ABI_VERSION, sizeof(Machine), **{name: ctypes.cast(each, c_void_p) for name, each in FUNCTIONS.items()})


# ---- The commands

def request(function, node, *arguments):
    outcome = POINTER(Outcome)()
    call(function, node, c_uint64(GROUP), *arguments, byref(outcome))
    result = ctypes.string_at(outcome.contents.result, outcome.contents.result_size)
    quorate.quorate_outcome_free(outcome)
    return result.decode()


def answer(node, line):
    if line.startswith("add "):
        command = line[4:].encode()
        return request(quorate.quorate_node_propose, node, command, c_size_t(len(command)))
    if line == "get":
        return request(quorate.quorate_node_read, node, READ_LINEARIZABLE, ask_total, None)
    status = POINTER(Status)()
    call(quorate.quorate_node_status, node, c_uint64(GROUP), byref(status))
    text = f"group 1 t{status.contents.term} commit={status.contents.committed}, n{status.contents.leader} leads"
    quorate.quorate_group_status_free(status)
    return text


def main(directory, address, *words):
    addresses = [word for word in words if word != "--new"]
    config = Config()
    quorate.quorate_node_config_defaults(byref(config), ABI_VERSION, c_size_t(sizeof(Config)))
    config.directory = os.fsencode(directory)
    config.address = address.encode()
    config.members = (Member * len(addresses))(*(Member(i, each.encode()) for i, each in enumerate(addresses, 1)))
    config.member_count = len(addresses)
    config.start = START_NEW if "--new" in words else 0
    config.machine = ctypes.pointer(COUNTER)
    config.no_forwarding = 1  # a follower refuses commands, and names the leader
    node = Handle()
    call(quorate.quorate_node_open, byref(config), byref(node))
    try:
        print(f"n{addresses.index(address) + 1} is ready", flush=True)
        for line in sys.stdin:
            try:
                print(answer(node, line.rstrip("\n")), flush=True)
            except Failure as failure:
                print(failure, flush=True)
    finally:
        call(quorate.quorate_node_close, node)  # the node must not call Python while Python exits


if __name__ == "__main__":
    if len(sys.argv) < 4:
        print("usage: counter_python.py DIRECTORY ADDRESS [--new] MEMBER_ADDRESS...", file=sys.stderr)
        sys.exit(2)
    try:
        main(*sys.argv[1:])
    except Failure as failure:
        sys.exit(f"counter_python: {failure}")
