#!/usr/bin/env python3
"""Fills three members on small file systems, and recovers them with etcdctl alone.

usage: unshare --map-root-user --mount disk_space.py SERVER
"""

import json
import secrets
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

from operate import SERVER, Folder, metric, run_tests
from serving import PATIENCE, Trial, members_of, until

MIB = 1 << 20


class SmallDisks(Folder):
    def setUp(self):
        super().setUp()
        self.members = members_of(SERVER, self.folder, "abc")
        self.trial = Trial(self.members)
        self.ctl = self.trial.ctl
        for member in self.members:
            disk = self.folder / member.name
            disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200m,mode=0700", "quorate", disk], check=True)
            self.addCleanup(subprocess.run, ["umount", disk], check=True)
        self.start()

    def start(self):
        ready = [member.start() for member in self.members]
        for member in self.members:
            self.run_until_end(member.process)
        self.expect(lambda: all(each() for each in ready))

    def expect(self, condition):
        self.assertTrue(until(condition), f"free MiB: {self.free()}\n{self.members[0].log.read_text()[-3000:]}")

    def free(self):
        return [shutil.disk_usage(self.folder / member.name).free // MIB for member in self.members]

    def put(self, key, size=1):
        """Returns the error, or an empty text."""
        command = ["etcdctl", "--command-timeout=30s", f"--endpoints=127.0.0.1:{self.members[0].client}", "put", key]
        value = secrets.token_urlsafe(size)[:size]  # the store cannot compress it
        return subprocess.run(command, input=value, text=True, capture_output=True, timeout=PATIENCE, check=False).stderr

    def fill(self):
        """Sends more data than a disk holds, and does not stop at the alarm. A third of the keys begin with /old/."""
        with ThreadPoolExecutor(8) as pool:
            errors = list(pool.map(lambda n: self.put(f"/{'new' if n % 3 else 'old'}/{n}", MIB), range(220)))
        self.assertGreater(errors.count(""), 60)
        self.assertIn("database space exceeded", errors[-1])
        self.assertIn("NOSPACE", self.ctl("alarm", "list"))

    def delete_and_compact(self, prefix):
        deleted = json.loads(self.ctl("del", "--prefix", prefix, "-w", "json"))
        self.ctl("compact", str(deleted["header"]["revision"]))
        return deleted["deleted"]

    def test_three_full_members_recover_without_defrag_and_disarm(self):
        self.fill()
        self.expect(lambda: all("disk space is low" in member.log.read_text() for member in self.members))
        usage = subprocess.check_output([SERVER, "ctl", f"--endpoints=127.0.0.1:{self.members[0].client}", "usage", "--depth=1"],
                                        text=True)
        self.assertRegex(usage, r'"/new/" .* MB .*\n.*"/old/" .* MB')
        for member in self.members:
            member.process.kill()
            member.process.wait()
        self.start()
        for prefix in "/old/", "/new/":
            before = min(self.free())
            deleted = self.delete_and_compact(prefix)
            self.expect(lambda: min(self.free()) >= before + 0.8 * deleted)
            self.expect(lambda: self.ctl("alarm", "list") == "")
        self.assertEqual(self.put("k", MIB), "")
        self.expect(lambda: len(self.trial.hashes()) == 1)
        for member in self.members:
            self.assertNotIn("is full", member.log.read_text())
            self.assertNotIn("an alarm is active", member.log.read_text().partition("an alarm was disarmed")[2])

    def test_the_alarm_for_a_disk_that_others_have_filled_ends_with_room_or_without_the_member(self):
        full = self.members[2]
        ballast = self.folder / full.name / "ballast"
        self.assertEqual(self.put("k"), "")
        alarm = f"memberID:{self.trial.status(full)['header']['member_id']} alarm:NOSPACE"
        for remedy in ballast.unlink, full.end:
            subprocess.run(["dd", "if=/dev/zero", f"of={ballast}", "bs=1M"], capture_output=True, check=False)
            self.expect(lambda: self.ctl("alarm", "list") == alarm)
            self.assertLess(metric(full.client, 'quorate_disk_free_bytes{disk="store"}'), 20 * MIB)
            self.assertIn("database space exceeded", self.put("k"))
            remedy()
            self.expect(lambda: self.ctl("alarm", "list") == "")
            self.assertEqual(self.put("k"), "")


if __name__ == "__main__":
    run_tests()
