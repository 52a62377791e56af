"""Follows the operator's guide: builds the cluster of three-hosts.md, and runs the commands of the other pages on it."""

from harness import until
from harness.guide import PAGES, Hosts


def test_each_page_has_its_effect_and_keeps_the_data(quorate, folder):
    with Hosts(quorate, folder) as hosts:
        for page, (command, expected) in PAGES.items():
            hosts.follow(page)
            # A member needs a moment to load a certificate.
            until(lambda: hosts.run("workstation", command).stdout.strip() == expected, f"`{command}` prints '{expected}'")
            assert hosts.run("workstation", "quorate ctl get greeting").stdout == "greeting\nhello\n", page
