"""Sends many gRPC calls with h2load."""

import struct
import subprocess


def varint(number):
    number %= 1 << 64
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def text_field(number, value):
    """Encodes a text field of a Protobuf message."""
    return bytes([number << 3 | 2]) + varint(len(value)) + value


def start_calls(member, method, message, count, *flags):
    """Starts h2load, which makes the same call of the service KV `count` times, and then prints statistics."""
    body = member.log_file.with_suffix(".body")
    body.write_bytes(struct.pack(">BI", 0, len(message)) + message)
    return subprocess.Popen(
        ["h2load", "-n", str(count), *flags, "-d", body, "-H", "content-type: application/grpc", "-H", "te: trailers",
         f"{member.client_url}/etcdserverpb.KV/{method}"], stdout=subprocess.PIPE, text=True)


def start_puts(member, count, key, value, *flags):
    return start_calls(member, "Put", text_field(1, key) + text_field(2, value), count, *flags)
