"""Finds free ports for tests. They are below the range that the system uses for outgoing connections. Otherwise,
such a connection could occupy the port of a server that restarts."""

import fcntl
import os
import socket


def _is_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def free_ports(count):
    """All processes of this user share one counter, so that a test never takes a port that another test is about to open."""
    path = f"/tmp/quorate-ports-{os.getuid()}"  # not in TMPDIR, which differs between the steps of CI
    with open(os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600), "r+b") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        number, ports = int.from_bytes(file.read(2), "big"), []
        while len(ports) < count:
            number = (number + 1) % 10000
            if _is_free(10000 + number):
                ports.append(10000 + number)
        file.seek(0)
        file.write(number.to_bytes(2, "big"))
    return ports


def free_port():
    return free_ports(1)[0]
