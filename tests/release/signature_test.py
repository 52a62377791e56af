"""Tests the signature of a release. A copy of scripts/release makes only the Helm chart, which needs no compiler."""

import shutil

import pytest

from harness import ROOT, run
from harness.signing import commands_to_verify, create_key, empty_keyring, export_key


@pytest.fixture(scope="module")
def keys():
    with empty_keyring():
        yield {"other": create_key("other"), "maintainer": create_key("maintainer"),
               "expired": create_key("expired", "--faked-system-time=20200101T000000")}


@pytest.fixture
def dist(folder):
    for name in ("scripts", "packaging/helm", "include"):
        shutil.copytree(ROOT / name, folder / name)
    shutil.copy(ROOT / "LICENSE", folder)
    return folder / "dist"


def try_release(dist, *words):
    return run(dist.parent / "scripts/release", *words, env={"SOURCE_DATE_EPOCH": "1700000000"})


def release(dist, *words):
    """Returns the last line of the output."""
    done = try_release(dist, *words)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()[-1]


def is_accepted(dist, key):
    """Returns whether the commands of the guide succeed for a user who trusts this key."""
    downloads = dist.with_name("downloads")
    shutil.rmtree(downloads, ignore_errors=True)
    export_key(key, shutil.copytree(dist, downloads))
    return run("bash", "-ec", commands_to_verify(), cwd=downloads).returncode == 0


def test_users_accept_only_unchanged_files_and_the_right_key(dist, keys):
    assert keys["maintainer"] in release(dist, "--key", "maintainer", "chart")
    assert is_accepted(dist, keys["maintainer"])
    assert not is_accepted(dist, keys["other"])

    chart, = dist.glob("*.tgz")
    chart.write_text("changed")
    assert not is_accepted(dist, keys["maintainer"])
    (dist / "SHA256SUMS").write_text(run("sha256sum", chart.name, cwd=dist).stdout)
    assert not is_accepted(dist, keys["maintainer"])


def test_an_unsigned_release_says_so_and_can_be_signed_later(dist, keys):
    release(dist, "--key", "other", "chart")
    assert "NOT signed" in release(dist, "chart")
    assert not list(dist.glob("*.asc")) and ".asc" not in (dist / "SHA256SUMS").read_text()
    assert not is_accepted(dist, keys["maintainer"])
    release(dist, "--key", "maintainer", "sign")
    assert is_accepted(dist, keys["maintainer"])


@pytest.mark.parametrize("pattern", ["*.tgz", "SHA256SUMS"])
def test_an_incomplete_release_is_not_signed(dist, keys, pattern):
    release(dist, "chart")
    next(dist.glob(pattern)).unlink()
    done = try_release(dist, "--key", "maintainer", "sign")
    assert done.returncode == 1 and "SHA256SUMS" in done.stderr
    assert not list(dist.glob("*.asc"))


@pytest.mark.parametrize("key", ["unknown", "expired", ""])
def test_an_unusable_key_is_refused_before_the_build(dist, keys, key):
    done = try_release(dist, "--key", key, "chart")
    assert done.returncode == 1 and f"cannot sign with the key '{key}'" in done.stderr
    assert not dist.exists()
