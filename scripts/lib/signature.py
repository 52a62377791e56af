"""Signs the checksums of a release with GnuPG."""

import re
import shutil
import subprocess
import sys


def sign(key, data):
    """Returns the detached signature of these bytes as text, and the fingerprint of the key."""
    if not shutil.which("gpg"):
        sys.exit("release: signing needs gpg; run `scripts/setup release`")
    done = subprocess.run(["gpg", "--status-fd=2", f"--local-user={key}", "--armor", "--detach-sign"], input=data,
                          capture_output=True, check=False)
    messages = done.stderr.decode(errors="replace")
    created = re.search(r"(?m)^\[GNUPG:\] SIG_CREATED .* (\w+)$", messages)
    if done.returncode != 0 or not created:
        sys.exit(re.sub(r"(?m)^\[GNUPG:\].*\n", "", messages) + f"release: gpg cannot sign with the key '{key}'. Name a key "
                 "that `gpg --list-secret-keys` shows, and that has not expired. For a passphrase, run `export GPG_TTY=$(tty)`.")
    return done.stdout.decode(), created[1]
