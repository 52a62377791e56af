"""Runs the test programs of other clients in the background: python3-etcd3gw and npm's etcd3."""

import os
import pathlib
import re
import subprocess
import sys

from serving import PATIENCE

HERE = pathlib.Path(__file__).resolve().parent
NPM_FOLDER = HERE.parents[1] / "build" / "npm"
NPM_PACKAGE = "etcd3@1.1.2"
COUNTS = re.compile(r"(\d+) passed, (\d+) failed")


class Foreign:
    def __init__(self, trial, with_npm):
        self.trial = trial
        self.with_npm = with_npm
        self.running = {}

    def __enter__(self):
        hosts = [f"127.0.0.1:{member.client}" for member in self.trial.members]
        self._start("python3-etcd3gw", [sys.executable, str(HERE / "etcd3gw_tests.py"), hosts[1].split(":")[1]])
        if self.with_npm:
            install = ("[ -d node_modules/etcd3 ] || "
                       f"npm install --prefix . --no-package-lock --no-audit --no-fund {NPM_PACKAGE} >npm.log 2>&1")
            NPM_FOLDER.mkdir(parents=True, exist_ok=True)
            self._start("npm's etcd3", ["sh", "-c", f'{install} || {{ cat npm.log; exit 1; }}; exec node "$@"',
                                        "sh", str(HERE / "npm_etcd3.js"), *hosts], cwd=NPM_FOLDER,
                        env=dict(os.environ, NODE_PATH=str(NPM_FOLDER / "node_modules")))
        return self

    def _start(self, name, command, **more):
        self.running[name] = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                              text=True, **more)

    def finish(self):
        for name, process in self.running.items():
            text, _ = process.communicate(timeout=2 * PATIENCE)
            counts = COUNTS.fullmatch(text.strip().splitlines()[-1] if text.strip() else "")
            if counts and process.returncode == 0:
                self.trial.passed += int(counts[1])
            else:
                self.trial.check(f"{name}\n{text}", False)

    def __exit__(self, *_):
        for process in self.running.values():
            if process.poll() is None:
                process.kill()
                process.wait()
