#!/usr/bin/python3
"""Runs the program $SERVER with a fault, which bench_fleet_test.py expects the benchmark to find.

FAULT=write  The member loses its data in a restart.
FAULT=event  A proxy in front of the member hides one event of a pod. The client must not use TLS.
"""

import asyncio
import os
import re
import shutil
import subprocess
import sys

COMMAND = [os.environ["SERVER"], *sys.argv[1:]]
# This is the tag of an event in a WatchResponse. Clients skip the field if it has an unknown tag.
EVENT_TAG = re.compile(rb"\x5a(?=..\x12..\x0a./registry/pods/)", re.S)
UNKNOWN_TAG = b"\x7a"


async def hide_one_event():
    at = COMMAND.index("--listen-client-urls") + 1
    port = int(COMMAND[at].rpartition(":")[2])
    COMMAND[at] = f"http://127.0.1.1:{port}"
    subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *COMMAND])
    hidden = 0

    async def copy(reader, writer):
        nonlocal hidden
        while data := await reader.read(1 << 20):
            if not hidden:
                data, hidden = EVENT_TAG.subn(UNKNOWN_TAG, data, count=1)
            writer.write(data)
        writer.close()

    async def forward(from_client, to_client):
        try:
            from_server, to_server = await asyncio.open_connection("127.0.1.1", port)
            await asyncio.gather(copy(from_client, to_server), copy(from_server, to_client))
        except OSError:
            to_client.close()

    await (await asyncio.start_server(forward, "127.0.0.1", port)).serve_forever()


if os.environ["FAULT"] == "event":
    asyncio.run(hide_one_event())
else:
    shutil.rmtree(COMMAND[COMMAND.index("--data-dir") + 1], ignore_errors=True)
    os.execv(COMMAND[0], COMMAND)
