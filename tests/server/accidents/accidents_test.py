"""Lets each accident of stories.py happen to Quorate and to etcd. conftest.py writes the table.

    unshare --map-root-user --mount pytest tests/server/accidents --night --etcd=newest -n 10
"""

import dataclasses

import pytest

from harness import output_of
from hosts import Hosts
from stories import ACCIDENTS


@pytest.mark.night
@pytest.mark.parametrize("cluster", ["quorate", "etcd"], indirect=True)
@pytest.mark.parametrize("name", ACCIDENTS)
def test_quorate_keeps_its_promises_in_an_accident(name, cluster, etcd, record_property):
    accident = ACCIDENTS[name]
    with Hosts(cluster, accident.self_heal) as hosts:
        outcome = hosts.play(accident.story)
    record_property("row", {"accident": name, "server": "etcd" if hosts.a.is_etcd else "Quorate", "commands": hosts.commands,
                            "etcd_version": output_of("etcd", "--version").split()[2], **dataclasses.asdict(outcome)})
    if not hosts.a.is_etcd:
        assert outcome.lease_survived
        assert len(hosts.commands) <= accident.commands, hosts.commands
        if not accident.founds_empty_cluster:  # play() has checked the keys from before the accident
            assert outcome.lost_writes == 0
            assert outcome.wrong_answers == 0
