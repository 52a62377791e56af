"""Tests membership changes with etcdctl."""

import json
import re
import shutil

import pytest

from harness import free_port, output_of, run, until

pytestmark = pytest.mark.usefixtures("etcd")
REMOVED = "permanently removed from the cluster"


def listed(cluster):
    return json.loads(cluster.etcdctl("member", "list", "-w=json"))["members"]


def assert_refused(member, error):
    assert member.run_until_exit() == 1
    assert error in member.log()


def test_a_cluster_grows_moves_shrinks_and_continues_alone(quorate, cluster):
    """Each step works on the configuration that the earlier steps have left."""
    add_two_members(cluster)
    change_peer_urls(cluster)
    move_to_another_port(cluster)
    add_and_promote_a_learner(quorate, cluster)
    remove_two_members(cluster)
    start_refused_members(cluster)
    force_new_cluster(cluster)


def add_two_members(cluster):
    a, = cluster.start_new("a")
    a.put("k", "v")
    b = cluster.define_joining("b")
    cluster.add(b)
    a.put("k", "w")  # although the second member does not run yet
    b.start()
    until(lambda: cluster.etcdctl("member", "list").count(" started,") == 2)
    assert not any(each.get("isLearner") for each in listed(cluster))
    c = cluster.define_joining("c")
    cluster.add(c)
    c.start()
    assert c.get("k") == "w"


def change_peer_urls(cluster):
    """Gives a member a second peer URL that does not work. The others must use the first one."""
    a, _, c = cluster.members
    urls = sorted([c.peer_url, f"http://127.0.0.1:{free_port()}"])
    cluster.etcdctl("member", "update", cluster.id_of(c), "--peer-urls=" + ",".join(urls))
    until(lambda: ("c", urls) in [(each.get("name"), each["peerURLs"]) for each in listed(cluster)])
    a.put("moved", "1")
    until(lambda: c.get("moved", serializable=True) == "1")
    cluster.etcdctl("member", "update", cluster.id_of(c), f"--peer-urls={c.peer_url}")


def move_to_another_port(cluster):
    """Moves a member while another one is down. The flag --initial-cluster keeps the old port."""
    _, b, c = cluster.members
    b.stop()
    old, new = c.peer_url, f"http://127.0.0.1:{free_port()}"
    cluster.etcdctl("member", "update", cluster.id_of(c), f"--peer-urls={new}")
    c.stop()
    c.flags += [f"--listen-peer-urls={new}", f"--initial-advertise-peer-urls={new}"]
    c.start()
    cluster.move_leader(c)
    b.start()

    # The moved member also starts if it advertises its old URL, which a new member uses now.
    successor = cluster.define_joining("successor")
    successor.peer_url = old
    cluster.add(successor, "--learner")
    c.stop()
    c.flags.pop()
    c.start()
    c.peer_url = new
    cluster.remove(successor)


def add_and_promote_a_learner(quorate, cluster):
    a, learner = cluster.members[0], cluster.define_joining("d")
    cluster.add(learner, "--learner")
    promote = "member", "promote", cluster.id_of(learner)
    assert [each["peerURLs"] for each in listed(cluster) if each.get("isLearner")] == [[learner.peer_url]]
    assert "in sync with leader" in cluster.try_etcdctl(*promote).stderr
    second = cluster.try_etcdctl("member", "add", "e", "--learner", "--peer-urls=http://127.0.0.1:1")
    assert "too many learner members" in second.stderr
    learner.start()
    until(lambda: learner.get("k", serializable=True) == "w")
    assert "learner" in output_of(quorate, "top", f"--endpoints={learner.client_url}")
    assert "rpc not supported for learner" in learner.try_etcdctl("put", "k", "x").stderr
    until(lambda: a.try_etcdctl(*promote).returncode == 0)
    until(lambda: learner.try_put("k", "x")[0] == 200)


def remove_two_members(cluster):
    """Removes the leader, and a member that is down."""
    leader = cluster.leader()
    cluster.remove(leader)
    assert leader.wait_for_exit() == 0 and REMOVED in leader.log()
    assert_refused(leader, "To rejoin, add the member again")
    until(lambda: cluster.try_etcdctl("put", "k", "y").returncode == 0)

    down = cluster.followers()[0]
    down.kill()
    cluster.remove(down)
    assert down.run_until_exit() == 0 and down.log().count(REMOVED) == 1
    until(lambda: len(listed(cluster)) == 2)


def start_refused_members(cluster):
    assert_refused(cluster.define_joining("not-added"), "unmatched member")
    wiped, = cluster.followers()
    wiped.initial_members = cluster.running()
    wiped.flags.append("--initial-cluster-state=existing")
    wiped.kill()
    shutil.rmtree(wiped.data)
    assert_refused(wiped, "has already run")


def force_new_cluster(cluster):
    survivor, = cluster.running()
    survivor.kill()
    survivor.flags.append("--force-new-cluster")
    survivor.start()
    assert len(listed(cluster)) == 1
    assert survivor.get("k") == "y"
    survivor.put("k", "z")
    survivor.stop()
    survivor.flags.pop()
    survivor.start()
    assert survivor.get("k") == "z"


@pytest.mark.parametrize("order", ["add first", "remove first"])
def test_a_replacement_survives_the_loss_of_another_member(cluster, order):
    """The new member starts only after the loss, so it must vote before it has received anything."""
    a, lost, replaced = cluster.start_new("abc")
    a.put("key", "value")
    new = cluster.define_joining("d")
    new.initial_members.remove(replaced)
    if order == "add first":
        cluster.add(new)
    cluster.remove(replaced)
    replaced.kill()
    if order == "remove first":
        cluster.add(new)
    a.put("key", "both remaining members know the change")
    lost.kill()
    until(lambda: "leader" not in a.status(), "a has no leader")
    new.start()
    assert new.get("key") == "both remaining members know the change"


def test_force_new_cluster_needs_an_existing_directory(cluster):
    assert_refused(*cluster.define("a", "--force-new-cluster"), "holds no member")


def test_a_member_that_has_lost_its_directory_does_not_create_the_cluster_again(cluster):
    a, _ = cluster.start_new("ab")
    a.kill()
    shutil.rmtree(a.data)
    assert_refused(a, "already been bootstrapped")
    a.initial_members += cluster.define("c")
    assert_refused(a, "was bootstrapped with different members")


@pytest.mark.parametrize("cluster", ["quorate", "etcd"], indirect=True)
def test_a_killed_follower_catches_up(cluster):
    cluster.start_new("abc")
    follower = cluster.followers()[0]
    follower.kill()
    cluster.leader().put("key", "value")
    follower.start()
    assert follower.get("key") == "value"


def test_a_member_that_has_missed_an_update_of_the_leaders_url_returns(cluster):
    a, b, c = cluster.start_new("abc")
    cluster.move_leader(a)
    c.stop()
    until(lambda: a.try_etcdctl("member", "update", cluster.id_of(a),
                                "--peer-urls=" + a.peer_url.replace("127.0.0.1", "localhost")).returncode == 0)
    c.start()
    b.kill()
    until(lambda: c.try_put("k", "v"))


def test_the_step_that_top_names_corrects_a_peer_url_without_a_quorum(quorate, cluster):
    a, b = cluster.start_new("ab")
    cluster.move_leader(a)
    b.stop()
    b.peer_url = f"http://127.0.0.1:{free_port()}"
    b.launch()

    def top(member):
        done = run(quorate, "ctl", "--endpoints", member.client_url, "top", "--once")
        return " ".join((done.stdout + done.stderr).split())

    for member in a, b:
        member.wait_for_log("rejected a member because its peer URL is not registered")
        text = until(lambda: "may be a copy" in (text := top(member)) and text)
    flag, = re.findall(r"--accept-peer-url=\S+", text)
    update, = re.findall("`quorate ctl (member update .*?)`", text)
    for member in a, b:
        member.stop()
        member.flags.append(flag)
    cluster.start(a, b)
    cluster.etcdctl(*update.split())
    cluster.stop()
    cluster.start(a, b)
    a.put("k", "v")
    a.wait_for_log("--accept-peer-url has no effect")
