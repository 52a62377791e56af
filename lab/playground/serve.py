#!/usr/bin/env python3
"""usage: lab/playground/serve.py FOLDER PORT

Serves the playground with FOLDER/playground.wasm, and opens it in a browser. Unlike `quorate-lab play`, it needs no C++ build.
"""

import contextlib
import http.server
import os
import sys
import threading
import webbrowser
from pathlib import Path

folder, port = sys.argv[1:]
FILES = {"/": (Path(__file__).resolve().parents[2] / "web/dist/playground.html", "text/html; charset=utf-8"),
         "/playground.wasm": (Path(folder, "playground.wasm"), "application/wasm")}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        file, kind = FILES.get(self.path.partition("?")[0], (None, None))
        if file is None:
            self.send_error(404)
            return
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.end_headers()
        self.wfile.write(file.read_bytes())

    def log_message(self, *_):
        pass


try:
    server = http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), Handler)
except (OSError, ValueError, OverflowError) as error:
    sys.exit(f"playground: cannot listen at port {port} ({error}); choose another one with `make play PORT=8380`")
url = f"http://127.0.0.1:{server.server_port}/"
print(f"The playground is at {url}\nCtrl-C stops it.", flush=True)
if "DISPLAY" in os.environ or "WAYLAND_DISPLAY" in os.environ:
    threading.Thread(target=webbrowser.open, args=[url], daemon=True).start()
with contextlib.suppress(KeyboardInterrupt):
    server.serve_forever()
