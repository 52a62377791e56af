"""Checks that the server continues with the data directory of each released version."""

from harness import output_of
from harness.stored_directories import STORED, check, save


def test_the_server_continues_with_the_directory_of_each_release(quorate, etcd, pytestconfig):
    if pytestconfig.option.record:
        save(quorate, STORED / f"{output_of(quorate, 'version').split()[1]}.tar.xz")
    assert (STORED / "0.1.0.tar.xz").exists()
    for path in sorted(STORED.glob("*.tar.xz")):
        check(quorate, path)
