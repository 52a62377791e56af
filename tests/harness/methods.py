"""Calls the methods of all services in server/proto. It reads the definitions at run time, so it needs no generated
code."""

import itertools
import re
import subprocess
import tempfile
import threading
from dataclasses import dataclass

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

from .processes import ROOT


@dataclass(frozen=True)
class Method:
    path: str  # as gRPC names it
    request: type
    response: type
    asks_many: bool
    answers_many: bool

    def parse(self, text):
        return text_format.Parse(text, self.request())

    def call(self, channel, requests, answers, metadata, timeout):
        """Calls the method, and returns the first `answers` messages. Raises grpc.RpcError if the call fails."""
        how = dict(request_serializer=self.request.SerializeToString,
                   response_deserializer=self.response.FromString)
        rest = dict(metadata=metadata, timeout=timeout)
        if self.asks_many:
            enough = threading.Event()
            stream = channel.stream_stream(self.path, **how)(_until(enough, requests), **rest)
        elif self.answers_many:
            enough = threading.Event()
            stream = channel.unary_stream(self.path, **how)(requests[0], **rest)
        else:
            return [channel.unary_unary(self.path, **how)(requests[0], **rest)]
        try:
            return list(itertools.islice(stream, answers))
        finally:
            enough.set()
            stream.cancel()


def _until(enough, requests):
    """Yields the requests of a stream, and keeps it open until `enough` is set."""
    yield from requests
    enough.wait()


def methods():
    """Returns {name: method}, with names such as `KV.Put`."""
    found = {}
    pool = descriptor_pool.DescriptorPool()
    factory = message_factory.MessageFactory(pool)
    for file in _described().file:
        pool.Add(file)
        for service in pool.FindFileByName(file.name).services_by_name.values():
            for method, told in zip(service.methods, file.service[service.index].method):
                found[f"{service.name}.{method.name}"] = Method(
                    f"/{service.full_name}/{method.name}", factory.GetPrototype(method.input_type),
                    factory.GetPrototype(method.output_type), told.client_streaming,
                    told.server_streaming)
    return found


def json_routes():
    """Returns (name of a method, path) for each route of the JSON gateway."""
    rows = re.findall(r'{"/[\w.]+\.(\w+)/(\w+)", "([^"]*)"', (ROOT / "server/grpc/method_table.cc").read_text())
    assert rows, "the table of methods has another format"
    return [(f"{service}.{method}", f"/v3/{path}") for service, method, paths in rows for path in paths.split()]


def _described():
    files = sorted(ROOT.glob("server/proto/*.proto"))
    with tempfile.NamedTemporaryFile() as out:
        subprocess.run(["protoc", f"-I{ROOT}", "--include_imports", f"--descriptor_set_out={out.name}",
                        *map(str, files)], check=True)
        return descriptor_pb2.FileDescriptorSet.FromString(out.read())
