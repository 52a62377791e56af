"""Encodes frames of HTTP/2, for requests that a client library would not send."""

import itertools
import struct

DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 2, 3, 4, 6, 7, 8, 9
END_STREAM, END_HEADERS = 1, 4


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0)


def head(method, path, *more):
    fields = [(":method", method), (":scheme", "https"), (":path", path), *more]
    return b"".join(bytes([0, len(name)]) + name.encode() + bytes([len(value)]) + value.encode() for name, value in fields)


def grpc_head(method, *more):
    """Returns the headers for a method such as KV/Range."""
    return head("POST", f"/etcdserverpb.{method}", *more, ("content-type", "application/grpc"))


def streams():
    return itertools.count(1, 2)


def whole_frames(connection):
    """Yields the type, the flags, the stream and the payload of each frame."""
    with connection.makefile("rb") as stream:
        while header := stream.read(9):
            yield *struct.unpack(">BBI", header[3:]), stream.read(int.from_bytes(header[:3], "big"))


def received_frames(connection):
    """Yields the type and the payload of each frame."""
    return ((kind, payload) for kind, _, _, payload in whole_frames(connection))
