"""Sends single requests to the ports of a member, with or without TLS."""

import contextlib
import ctypes
import functools
import http.client
import operator
import ssl
import struct

from .certificates import connect

# The frames with which a connection between members can begin (docs/reference/formats/frame.md): their types and bodies.
FRAMES = {"hello": (1, bytes.fromhex("ac02 0107 02 0101 0100 00")), "enquiry": (6, b"\x01\x00")}
WELCOME, REFUSAL, REPORT = 2, 3, 7

_xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
_xxh3.argtypes, _xxh3.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64


def send_request(connection, path, body=None, headers=None):
    """Sends a GET, or a POST if there is a body. Returns the response."""
    client = http.client.HTTPConnection("127.0.0.1")
    client.sock = connection
    client.request("GET" if body is None else "POST", path, body, headers or {})
    return client.getresponse()


class HttpClient:
    """Sends requests to a port. Keeps the connection between them, because handshakes take most of the time."""

    def __init__(self, port, context):
        self.port, self.context, self.connection = port, context, None

    def fetch(self, path="/version", body=None, headers=None):
        """Returns the HTTP status and the first line of the response, or None and the error if the server disconnects."""
        try:
            self.connection = self.connection or connect(self.port, self.context)
            with send_request(self.connection, path, body, headers) as response:
                line = response.readline().decode()
                if response.chunked or response.will_close:
                    self.close()  # a stream may never end
                else:
                    response.read()
                return response.status, line
        except (ConnectionError, ssl.SSLError, http.client.HTTPException) as error:
            self.close()
            return None, str(error)

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None


def fetch(port, context, *request, **more):
    """Sends one request through a new connection, like HttpClient.fetch()."""
    with contextlib.closing(HttpClient(port, context)) as client:
        return client.fetch(*request, **more)


def answers_frame(port, context, name="enquiry"):
    """Sends a frame as a member does, and returns whether a frame comes back."""
    kind, body = FRAMES[name]
    head = struct.pack("<IBBB", len(body), 1, kind, 0)
    rest = head + bytes([functools.reduce(operator.xor, head)]) + body
    with contextlib.suppress(ConnectionError, ssl.SSLError), connect(port, context) as connection:
        connection.sendall(struct.pack("<Q", _xxh3(rest, len(rest))) + rest)
        return tuple(connection.recv(16)[12:14]) in ((1, WELCOME), (1, REFUSAL), (1, REPORT))
    return False
