"""Proxies between the members. They can delay the data that the members send to each other, and flip bits in it."""

import contextlib
import itertools
import queue
import random
import socket
import threading
import time

from lib.ports import free_ports


class Links:
    """One proxy for each member. `ports` are the ports of the members, and `addresses` those of their proxies, to which the
    other members connect. Each direction of a connection has its own threads, so that a member that stops reading does not
    delay the others."""

    def __init__(self, ports, seed):
        self.ports = ports
        proxies = dict(zip(ports, free_ports(len(ports))))
        self.addresses = {member: f"127.0.0.1:{port}" for member, port in proxies.items()}
        self.delays = {}  # seconds from one member to another; the key is the frozenset of both
        self.flips_one_in = 0  # N: flips a bit in one of N pieces; 0: never
        self.flipped = 0
        self.random = random.Random(seed)
        self.listeners = []
        for member, port in proxies.items():
            listener = socket.create_server(("127.0.0.1", port))
            self.listeners.append(listener)
            threading.Thread(target=self.accept, args=(listener, member), daemon=True).start()

    def delay_all(self, seconds):
        self.delays = {frozenset(ends): seconds for ends in itertools.combinations([None, *self.addresses], 2)}

    def close(self):
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def accept(self, listener, target):
        while True:
            try:
                near, _ = listener.accept()
            except OSError:
                return
            try:
                far = socket.create_connection(("127.0.0.1", self.ports[target]))
            except OSError:
                near.close()
                continue
            threading.Thread(target=self.connect, args=(near, far, target), daemon=True).start()

    def connect(self, near, far, target):
        """Passes on the data of a connection. Its first piece is a hello, which contains the address of the sender.
        With TLS, the proxy cannot read the hello, and the sender is None."""
        with contextlib.suppress(OSError):
            for end in (near, far):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # or else small pieces would wait up to 40 ms
            hello = near.recv(65536)
            source = next((member for member, address in self.addresses.items() if address.encode() in hello), None)
            ends = frozenset((source, target))
            threading.Thread(target=self.pass_on, args=(far, near, b"", ends), daemon=True).start()
            self.pass_on(near, far, hello, ends)

    def pass_on(self, here, there, piece, ends):
        pieces = queue.SimpleQueue()
        threading.Thread(target=self.send_when_due, args=(pieces, here, there), daemon=True).start()
        with contextlib.suppress(OSError):
            piece = piece or here.recv(65536)
            while piece:
                pieces.put((time.monotonic() + self.delays.get(ends, 0), self.perhaps_flipped(piece)))
                piece = here.recv(65536)
        pieces.put((time.monotonic() + self.delays.get(ends, 0), b""))

    @staticmethod
    def send_when_due(pieces, here, there):
        with contextlib.suppress(OSError):
            when, piece = pieces.get()
            while piece:
                time.sleep(max(0, when - time.monotonic()))
                there.sendall(piece)
                when, piece = pieces.get()
            time.sleep(max(0, when - time.monotonic()))
        for end in (here, there):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        here.close()

    def perhaps_flipped(self, piece):
        if not self.flips_one_in or self.random.randrange(self.flips_one_in):
            return piece
        self.flipped += 1
        changed = bytearray(piece)
        changed[self.random.randrange(len(changed))] ^= 1 << self.random.randrange(8)
        return bytes(changed)
