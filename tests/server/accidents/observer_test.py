"""Shows that the observer notices each kind of failure, and reports none for a member that works."""

import http.server
import threading
import time
import types

import pytest

from harness import encoded, until
from observer import WINDOW, Observer

pytestmark = pytest.mark.night


@pytest.fixture
def observer(cluster):
    """An observer whose writes, reads, renewals and health checks have succeeded at a single member."""
    observer = Observer([cluster.start_single()])
    observer.store("key", "value")
    observer.start()
    until(lambda: len({each.kind for each in observer.requests if each.answered}) == 5)
    yield observer
    observer.stop()


def acknowledged_key(observer):
    return next(each.key for each in observer.requests if each.kind == "write" and each.answered)


def test_a_member_that_works_has_a_clean_record(observer):
    assert observer.has_the_data(observer.members[0])
    outcome = observer.judge()
    assert (outcome.lost_writes, outcome.wrong_answers, outcome.lease_survived) == (0, 0, True)
    assert not any(outcome.false_passes.values())


@pytest.mark.parametrize("is_unavoidable", [False, True])
def test_a_lost_write_is_noticed(observer, is_unavoidable):
    observer.members[0].call("kv/deleterange", key=encoded(acknowledged_key(observer)))
    if is_unavoidable:
        observer.unavoidable = 0, time.monotonic()
    outcome = observer.judge()
    assert (outcome.lost_writes, outcome.unavoidable_losses) == (not is_unavoidable, is_unavoidable)


def test_a_wrong_value_is_noticed_although_it_is_repaired_later(observer):
    member, = observer.members
    member.put("data/key", "other")
    assert not observer.has_the_data(member)
    member.put("data/key", "value")
    outcome = observer.judge()
    assert (outcome.lost_writes, outcome.wrong_answers) == (0, 1)


def test_a_lease_that_ends_early_is_noticed(observer):
    member, = observer.members
    member.call("lease/revoke", ID=member.call("lease/leases")["leases"][0]["ID"])
    until(lambda: any(each.kind == "renewal" and not each.found for each in observer.requests))
    outcome = observer.judge()
    assert outcome.wrong_answers and not outcome.lease_survived


def test_a_second_cluster_is_noticed(observer, cluster):
    stranger, = cluster.start_new("b")
    observer.members.append(stranger)
    until(lambda: any(each.member == "b" and each.kind == "read" and not each.found for each in observer.requests))
    until(lambda: any(each.member == "b" and each.kind == "write" and each.answered for each in observer.requests))
    observer.members.remove(stranger)
    observer.judge()
    assert {each.kind for each in observer.requests if each.member == "b" and each.wrong} >= {"read", "write"}


class Liar(http.server.BaseHTTPRequestHandler):
    """Passes /health, fails /readyz, and refuses all requests."""

    def do_GET(self):
        self.send_response(200 if self.path == "/health" else 503)
        self.end_headers()

    def do_POST(self):
        self.send_error(503)


def test_a_lying_health_check_is_noticed(observer):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Liar) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        observer.members.append(types.SimpleNamespace(name="liar", host="127.0.0.1", client_port=server.server_port))
        until(lambda: sum(each.member == "liar" and each.kind == "/health" for each in observer.requests) > WINDOW)
        observer.members.pop()
        outcome = observer.judge()
        server.shutdown()
    assert outcome.false_passes["/health"] > 0 and outcome.false_passes["/readyz"] == 0
