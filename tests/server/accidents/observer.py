"""Uses a cluster like an application, and judges what it has seen. docs/server/accidents.md defines the measures."""

import base64
import contextlib
import http.client
import itertools
import json
import math
import threading
import time
from dataclasses import dataclass

from harness import TIMEOUT, encoded, until

REQUEST_TIMEOUT = 2  # seconds after which the application gives up a request
TTL = 10  # of the application's lease, in seconds
WINDOW = 2  # a health check is compared with the requests of this many seconds before and after it
CHECKS = {"/health": "write", "/readyz": "read"}  # the kind of request that each health check promises


def ask(member, path, timeout=REQUEST_TIMEOUT, **request):
    """Returns the answer of a method such as "kv/put", or {} for a page that passes. Returns None for each failure."""
    with contextlib.suppress(OSError, http.client.HTTPException, ValueError), contextlib.closing(
            http.client.HTTPConnection(member.host, member.client_port, timeout=timeout)) as connection:
        is_page = path.startswith("/")
        connection.request(*(("GET", path) if is_page else ("POST", f"/v3/{path}", json.dumps(request))))
        response = connection.getresponse()
        if response.status == 200:
            return {} if is_page else json.load(response)
    return None


def values_in(answer):
    return {base64.b64decode(each["key"]).decode(): base64.b64decode(each.get("value", "")).decode(errors="replace")
            for each in answer.get("kvs", ())}


def list_keys(member, prefix):
    """Returns the keys with this prefix and their values, or None if the member fails."""
    answer = ask(member, "kv/range", 5 * REQUEST_TIMEOUT, key=encoded(prefix + "/"), range_end=encoded(prefix + "0"))
    return answer and values_in(answer)


@dataclass
class Request:
    kind: str  # "write", "read", "renewal", or a page of CHECKS
    member: str
    begin: float
    end: float = 0
    answered: bool = False
    key: str = ""
    found: bool = True  # whether the member has found the key or the lease
    wrong: bool = False
    term: tuple = ()


@dataclass
class Outcome:
    lost_writes: int  # without the following ones
    unavoidable_losses: int
    wrong_answers: int
    outage: float  # the longest time without an acknowledged write that has survived, in seconds
    outage_needs_person: bool
    elections: int
    lease_survived: bool
    renewal_gap: float
    false_passes: dict  # the number of wrong results of each health check, which runs once a second at each member
    false_alarms: dict


class Observer:
    """Sends requests to each member in the list `members`, which may change. A request does not wait for earlier ones."""

    def __init__(self, members):
        self.members = members
        self.data = {}  # the keys that were stored before the accident
        self.requests = []  # those that have ended
        self.unavoidable = (0, 0)  # no server could keep the writes of this period
        self.person_arrived = math.inf
        self._begin, self._numbers, self._latest_key = time.monotonic(), itertools.count(), None
        self._stopping, self._clients, self._running = threading.Event(), [], []

    def store(self, name, value):
        """Stores a key that must survive the accident."""
        until(lambda: ask(self.members[0], "kv/put", key=encoded(f"data/{name}"), value=encoded(value)), "a put succeeds")
        self.data[f"data/{name}"] = value

    def start(self):
        """Waits for a leader, because the story may just have removed one, and then begins the requests."""
        self._lease = until(lambda: ask(self.members[0], "lease/grant", TTL=TTL), "a lease is granted")["ID"]
        self.members[0].put("lease/holder", "", lease=self._lease)
        self._begin = time.monotonic()
        for period, action in (0.3, self._write), (0.5, self._read), (2, self._renew), (1, self._check_health):
            self._clients.append(threading.Thread(target=self._repeat, args=(period, action)))
            self._clients[-1].start()

    def stop(self):
        self._stopping.set()
        for threads in self._clients, self._running:
            for thread in threads:
                thread.join()

    # ---- The requests

    def _repeat(self, period, action):
        """Calls the action once in each period for each member."""
        for turn in itertools.count():
            members = list(self.members)
            self._running.append(thread := threading.Thread(target=action, args=[members[turn % len(members)]]))
            thread.start()
            if self._stopping.wait(period / len(members)):
                return

    @contextlib.contextmanager
    def _record(self, kind, member, key=""):
        request = Request(kind, member.name, time.monotonic(), key=key)
        yield request
        request.end = time.monotonic()
        self.requests.append(request)

    def _write(self, member):
        """Puts a new key. Its value is its name."""
        with self._record("write", member, f"written/{next(self._numbers)}") as request:
            if answer := ask(member, "kv/put", key=encoded(request.key), value=encoded(request.key)):
                request.answered, request.term = True, (answer["header"]["cluster_id"], answer["header"]["raft_term"])
                self._latest_key = request.key

    def _read(self, member):
        """Reads the key that any member has acknowledged last."""
        if key := self._latest_key:
            with self._record("read", member, key) as request:
                if answer := ask(member, "kv/range", key=encoded(key)):
                    value = values_in(answer).get(key)
                    request.answered, request.found, request.wrong = True, value is not None, value not in (None, key)

    def _renew(self, member):
        with self._record("renewal", member) as request:
            if result := (ask(member, "lease/keepalive", ID=self._lease) or {}).get("result"):
                request.answered, request.found = True, int(result.get("TTL", 0)) > 0

    def _check_health(self, member):
        for page in CHECKS:
            with self._record(page, member) as request:
                request.answered = ask(member, page) is not None

    def has_the_data(self, member):
        """Reads the keys that were stored before the accident, and returns whether the member has answered correctly."""
        with self._record("read", member) as request:
            values = list_keys(member, "data")
            request.answered, request.wrong = values is not None, values not in (None, self.data)
        return values == self.data

    def serves(self, member, since):
        """Returns whether the member has answered writes and reads since this time, and has failed none."""
        requests = [each for each in self.requests
                    if each.begin >= since and each.member == member.name and each.kind in ("write", "read")]
        return len({each.kind for each in requests}) == 2 and all(each.answered for each in requests)

    def timeline(self):
        """Returns a line for each member and kind of request. It has a character for each second: "!" if an answer was
        wrong or a write was lost, "-" if a request has failed, and "+" otherwise."""
        lines = {}
        for each in sorted(self.requests, key=lambda each: (each.wrong, not each.answered)):
            seconds = lines.setdefault(f"{each.member} {each.kind:8}", {})
            seconds[int(each.begin - self._begin)] = "!" if each.wrong else "+" if each.answered else "-"
        return "\n".join(name + "".join(seconds.get(second, " ") for second in range(max(seconds) + 1))
                         for name, seconds in sorted(lines.items()))

    # ---- The judgement

    def judge(self):
        """Stops the requests, and returns the Outcome. Requires: all members answer."""
        end = time.monotonic()
        self.stop()
        stores = [self._all_keys(member) for member in self.members]
        writes = [each for each in self.requests if each.kind == "write" and each.answered]
        expected = self.data | {each.key: each.key for each in writes}
        lost = {key for key in expected if not any(key in store for store in stores)}
        unavoidable = {each.key for each in writes
                       if each.key in lost and each.end >= self.unavoidable[0] and each.begin <= self.unavoidable[1]}
        wrong_stores = sum(any(store.get(key) != expected[key] for key in expected.keys() - lost) for store in stores)
        renewals = [each for each in self.requests if each.kind == "renewal" and each.answered and each.found]
        self._mark_wrong_answers(lost, unavoidable, renewals)

        outage = self._longest_gap([each for each in writes if not each.wrong], end)
        renewal_gap = self._longest_gap(renewals, end)
        return Outcome(
            lost_writes=len(lost - unavoidable), unavoidable_losses=len(unavoidable),
            wrong_answers=wrong_stores + sum(each.wrong for each in self.requests if each.kind != "write"),
            outage=outage[1] - outage[0], outage_needs_person=outage[1] > self.person_arrived,
            elections=max(0, len({each.term for each in writes if not each.wrong}) - 1),
            lease_survived=all("lease/holder" in store for store in stores), renewal_gap=renewal_gap[1] - renewal_gap[0],
            false_passes={page: self._count(page, passed_falsely) for page in CHECKS},
            false_alarms={page: self._count(page, failed_falsely) for page in CHECKS})

    def _longest_gap(self, successes, end):
        """Returns the begin and the end of the longest period without a success. Ignores the pauses that the person causes,
        because they depend on the speed of typing."""
        gaps = itertools.pairwise(sorted([self._begin, *(each.end for each in successes), end]))
        return max((gap for gap in gaps if gap[0] < self.person_arrived - WINDOW), key=lambda gap: gap[1] - gap[0])

    @staticmethod
    def _all_keys(member):
        answer = until(lambda: ask(member, "kv/range", TIMEOUT, key=encoded("data/"), range_end=encoded("written0")),
                       f"{member.name} lists its keys")
        return values_in(answer)

    def _mark_wrong_answers(self, lost, unavoidable, renewals):
        for request in self.requests:
            if request.kind == "write":
                request.wrong = request.key in lost and request.key not in unavoidable
            elif request.kind == "read" and not request.found:
                request.wrong = request.key not in lost  # a lost write counts only once
            elif request.kind == "renewal" and not request.found:
                request.wrong = any(request.end < each.begin + TTL for each in renewals)

    def _count(self, page, is_false):
        """Counts the results of a health check that contradict the writes and reads of the same member at that time."""
        count = 0
        for check in (each for each in self.requests if each.kind == page):
            count += is_false(check, [each for each in self.requests if each.member == check.member and
                                      each.kind in ("write", "read") and abs(each.begin - check.begin) <= WINDOW])
        return count


def passed_falsely(check, requests):
    promised = [each.answered for each in requests if each.kind == CHECKS[check.kind]]
    was_wrong = any(each.wrong and each.end <= check.begin for each in requests)
    return check.answered and (was_wrong or (bool(promised) and not any(promised)))


def failed_falsely(check, requests):
    return not check.answered and bool(requests) and all(each.answered and not each.wrong for each in requests)
