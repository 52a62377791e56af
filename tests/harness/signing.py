"""Creates throw-away keys of GnuPG, and finds the commands with which users verify a release."""

import contextlib
import re
import tempfile

import pytest

from .pages import blocks
from .processes import output_of


@contextlib.contextmanager
def empty_keyring():
    """Hides the user's own keys from gpg, and stops its agent at the end."""
    with tempfile.TemporaryDirectory(prefix="gpg-") as home, pytest.MonkeyPatch.context() as patch:
        patch.setenv("GNUPGHOME", home)
        try:
            yield
        finally:
            output_of("gpgconf", "--kill", "all")


def create_key(name, *flags):
    """Creates a key that expires after a day, and returns its fingerprint. Requires: empty_keyring() is active."""
    output_of("gpg", "--batch", "--passphrase=", *flags, "--quick-generate-key", name, "ed25519", "sign", "1d")
    return re.search(r"(?m)^fpr:+(\w+)", output_of("gpg", "--with-colons", "--list-keys", name))[1]


def export_key(key, folder):
    """Writes the public key under the name that the guide uses."""
    output_of("gpg", "--yes", "--output", folder / "signing-key.gpg", "--export", key)


def commands_to_verify():
    text, = (text for _, text in blocks("docs/server/install.md", "console") if "gpgv" in text)
    return re.sub(r"(?m)^\$ ", "", text)
