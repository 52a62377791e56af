"""Runs the commands of the operator's guide.

A host is a folder and a loopback address. guide_host.sh replaces systemd, scp and apt. The comment in the first line of a
block names the hosts that run it.
"""

import os
import pathlib
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from lib.ports import free_ports

from .pages import blocks
from .processes import ROOT, TIMEOUT, until

# For each page: a command for the workstation, and its expected output after the commands of the page.
PAGES = {
    "three-hosts": ("quorate ctl member list | grep -c ', started, .*https://'", "3"),
    "permissions": ("quorate ctl --user app:secret get greeting 2>&1 | grep -o 'permission denied' | uniq", "permission denied"),
    "patroni": ("quorate ctl --user patroni:secret put /service/key value", "OK"),
    "undo": ("quorate ctl get --prefix /shop/ --keys-only | grep -c .", "25"),
    "backup": ("quorate ctl get greeting -w fields | grep '^.Revision' | cut -d' ' -f3", "2000000000"),
    "tls": ("openssl s_client -connect 10.0.0.1:2379 2>&1 | openssl x509 | cmp - certs/a.pem && echo renewed", "renewed"),
    "upgrade": ("quorate ctl endpoint health 2>&1 | grep -c 'is healthy'", "3"),
    "members": ("quorate ctl member list | cut -d, -f3 | sort | xargs", "a b c"),
    "troubleshooting": ("quorate ctl member list | cut -d, -f3 | xargs", "a"),
}
ADDRESSES = {"a": "127.0.1.1", "b": "127.0.1.2", "c": "127.0.1.3", "d": "127.0.1.4"}
WHERE = re.compile(r"# On (?:(?P<host>the workstation|host [a-d])|each host(?P<in_turn>, one after the other)?):\n")


class Hosts:
    """The hosts and the workstation of the guide. A `with` statement ends their servers."""

    def __init__(self, server, folder):
        self.ports = dict(zip(("2379", "2380", "2381"), free_ports(3)))
        self.folders = {name: folder / ADDRESSES.get(name, name) for name in (*ADDRESSES, "workstation")}
        self.path = f"{pathlib.Path(server).absolute().parent}:{os.environ['PATH']}"
        for host in self.folders.values():
            for name in ("etc/default", "etc/quorate", "var/lib/quorate"):
                (host / name).mkdir(parents=True)
            (host / "variables").touch()

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        for name in self.folders:
            if error:
                print(f"==> {name}\n" + self.run(name, "tail -n 40 journal").stdout)
            self.run(name, "stop_server -9")

    def localize(self, host, text):
        """Replaces the addresses, ports and paths of the guide."""
        text = text.replace("NAME=a IP=10.0.0.1", f"NAME={host} IP={ADDRESSES.get(host)}").replace("10.0.0.", "127.0.1.")
        text = re.sub(r"(?<=:)(2379|2380|2381)\b", lambda found: str(self.ports[found[0]]), text)
        return re.sub(r"(?<!:)/(etc|var)/", lambda found: f"{self.folders[host]}{found[0]}", text)

    def run(self, host, text):
        """Runs commands until one fails. Exported variables stay set for the next call."""
        script = f". '{ROOT}/tests/harness/guide_host.sh'; . ./variables\n{self.localize(host, text)}\nexport -p >variables"
        return subprocess.run(["bash", "-ec", script], cwd=self.folders[host], env={"PATH": self.path}, text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT)

    def run_block(self, host, text):
        """Runs a block. Repeats a change of the members that came too early, as members.md advises."""
        done = until(lambda: "etcdserver: unhealthy cluster" not in (result := self.run(host, text)).stdout and result)
        assert done.returncode == 0, f"{text}failed on {host}:\n{done.stdout}"

    def follow(self, page):
        for line, text in blocks(f"docs/server/{page}.md", "sh"):
            where = WHERE.match(text)
            assert where, f"docs/server/{page}.md:{line}: begin the block with a line such as `# On each host:`"
            hosts = where["host"].split()[-1:] if where["host"] else "abc"
            with ThreadPoolExecutor(1 if where["in_turn"] else 3) as pool:
                list(pool.map(self.run_block, hosts, [text] * len(hosts)))
