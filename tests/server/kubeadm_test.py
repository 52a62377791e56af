"""Runs Kubernetes with the settings of kubeadm. Run this file with scripts/with-kubernetes."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.kubeadm import check_load, check_preflight, control_plane


@pytest.mark.night
@pytest.mark.parametrize("server", ["quorate", "etcd"], ids="with_{}".format)
def test_no_write_or_event_is_lost_when_the_leader_is_killed(server, quorate):
    """Also prints the CPU time and the memory of the members, which `./dev bench kubernetes` compares."""
    with ThreadPoolExecutor() as pool, control_plane(server, quorate if server == "quorate" else "etcd") as hosts:
        check_preflight(hosts)
        print(f"\n{server}: {check_load(hosts, pool)}")
