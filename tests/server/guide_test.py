"""Follows the operator's guide: builds the cluster of three-hosts.md, and runs the commands of the other pages on it."""

from harness import until
from harness.certificates import Certificate
from harness.guide import ADDRESSES, PAGES, Hosts


def test_each_page_has_its_effect_and_keeps_the_data(quorate, folder):
    with Hosts(quorate, folder) as hosts:
        for page, (command, expected) in PAGES.items():
            hosts.follow(page)
            # A member needs a moment to load a certificate.
            until(lambda: hosts.run("workstation", command).stdout.strip() == expected, f"`{command}` prints '{expected}'")
            assert hosts.run("workstation", "quorate ctl get greeting").stdout == "greeting\nhello\n", page


def test_the_backup_of_an_etcd_restores_its_keys(quorate, etcd, cluster, folder):
    with Hosts(quorate, folder) as hosts:
        pki = hosts.folders["a"] / "etc/kubernetes/pki/etcd"
        pki.mkdir(parents=True)
        ca = Certificate(pki, "ca")
        for certificate in ca, ca.issue("healthcheck-client"):
            certificate.pem.with_suffix(".crt").symlink_to(certificate.pem)
        member, = cluster.define(["etcd"], *ca.issue("server", hosts=[ADDRESSES["a"]]).flags(ca))
        member.program, member.client_url = etcd, f"https://{ADDRESSES['a']}:{hosts.ports['2379']}"
        member.start()
        hosts.follow("back-up-etcd")
        hosts.run_block("a", "test -s restored/member/snap/db && quorate backup changes /var/backups/etcd | grep greeting")
