"""Checks that the server continues with the folders of each release. --record first writes those that its version lacks."""

import pytest

from harness import ROOT, output_of
from harness.stored_directories import KINDS, check, save

STORED = ROOT / "tests/server/stored"
REMEDY = "run `pytest tests/server/stored_directories_test.py --record`, and commit the new files"


@pytest.fixture
def version(quorate):
    return output_of(quorate, "version").split()[1]


@pytest.mark.parametrize("kind", KINDS)
def test_the_folders_of_each_release_are_usable(quorate, etcd, version, kind, pytestconfig):
    newest = STORED / version / f"{kind}.tar.xz"
    if pytestconfig.option.record and not newest.exists():
        newest.parent.mkdir(parents=True, exist_ok=True)
        save(quorate, kind, newest)
    assert newest.exists(), REMEDY
    for path in sorted(STORED.glob(f"*/{kind}.tar.xz")):
        check(quorate, kind, path)


def test_the_library_has_a_directory_of_this_version(quorate, version, pytestconfig):
    """The unit test StoredFormats opens it."""
    newest = ROOT / "tests/formats" / version
    if pytestconfig.option.record and not newest.exists():
        newest.parent.mkdir(exist_ok=True)
        output_of(quorate.parent / "bin/library_test", "--gtest_also_run_disabled_tests",
                  "--gtest_filter=StoredFormats.DISABLED_WriteTheCurrentFormat", cwd=ROOT)
    assert newest.exists(), REMEDY
