"""Partitions that have lost all in-sync replicas, with a real controller and `partition elect --unclean`.

The cluster simulation has more histories (tests/sim/cluster/recovery_cases.cc)."""

import json
import os
import shutil
import signal

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.support import log_tool
from tests.support.cluster import own_cluster

_PELTON = ("pelton",)
_ELECT = "partition elect --unclean"
_UNCLEAN = "unclean.leader.election.enable"
_VALUES = [b"%02d" % number for number in range(30)]


def _elect(cluster, *more, code=0):
    return json.loads(_Tool("-b", cluster.bootstrap).run(_ELECT, "--yes", "--json", *more, code=code)[0])


def _copies(result, topic):
    return [(row["state"], row["last_epoch"], row["end_offset"]) for row in result["replicas"] if row["topic"] == topic]


def _kill_with_broker_1_last(cluster, follower):
    cluster.brokers[follower].kill9()
    cluster.await_brokers([1])
    cluster.brokers[1].kill9()


@case(long=True, brokers=_PELTON)
def last_leader_returns_empty(context):
    cluster = own_cluster(context, 3, session_ms=2000, controller_overrides={_UNCLEAN: "true"})
    tool = _Tool("-b", cluster.bootstrap)
    for topic, replicas in {"wide": [1, 2, 3], "pair": [1, 2], "lone": [1]}.items():
        cluster.create_topic(topic, [replicas], {"min.insync.replicas": 1 + (topic == "wide"), _UNCLEAN: "false"})
        cluster.produce(topic, _VALUES[:10])
    cluster.create_topic("automatic", [[1]])
    cluster.produce("automatic", _VALUES[:10])
    cluster.brokers[2].stop()
    cluster.produce("wide", _VALUES[10:])
    cluster.await_checkpoint("wide", 3)
    _kill_with_broker_1_last(cluster, 3)
    shutil.rmtree(cluster.brokers[1].data_dir)
    cluster.brokers[1].start()
    expect_equal(cluster.produce("automatic", [b"new"]), 0, "the first offset with the controller's setting")

    expect(_ELECT.encode() in tool.run("cluster status", code=4)[0], "the status does not name the command")
    await_log(cluster.brokers[1], f"first run 'pelton-cli {_ELECT}'")
    tool.fails(_ELECT, "cannot report")
    tool.fails("partition elect --force", "--force needs --unclean", code=2)
    (failure,) = _elect(cluster, "pair", code=1)["failed"]
    expect("broker 2 cannot report" in failure["error"] and "--force" in failure["error"], f"the error is {failure}")
    _elect(cluster, "pair", "--force")
    expect_equal(cluster.produce("pair", [b"new"]), 0, "the first offset after --force")

    cluster.start()
    expect_equal(cluster.leaders("wide") + cluster.leaders("lone"), [-1, -1], "the leaders before the command")
    result = _elect(cluster)
    expect_equal(_copies(result, "wide"), [("missing", -1, -1), ("online", 0, 10), ("online", 0, 30)], "the copies")
    cluster.await_leader("wide", 3)
    cluster.await_replicas("wide", [1, 2, 3])
    cluster.await_in_sync()
    expect_equal(cluster.read("wide"), _VALUES, "the records")
    expect_equal(cluster.produce("lone", [b"new"]), 0, "the first offset of a sole replica")


@case(long=True, brokers=_PELTON)
def forced_election_is_not_limited_by_a_loss_report(context):
    """The broker's own marker accepts whatever the copy has lost, including damage that its refusal has not seen."""
    cluster = own_cluster(context, 1)
    node = cluster.brokers[1]
    cluster.create_topic("lone", [[1]], {"internal.segment.bytes": 500})
    for value in _VALUES:
        cluster.produce("lone", [value])
    node.stop()
    first, *_, last = sorted((node.data_dir / "lone-0").glob("*.log"))
    log_tool.flip(first, log_tool.positions(first)[5] + 65)
    os.truncate(last, log_tool.positions(last)[29] + 20)
    node.start()
    await_log(node, "from offset 29 to the end of the log at offset 30")
    _elect(cluster, "lone", "--force")
    expect_equal(cluster.produce("lone", [b"new"]), 5, "the first offset after the election")
    expect("larger than the reported one" not in node.log_file.read_text(), "the broker has rejected its own marker")


@case(long=True, brokers=_PELTON)
def interrupted_command_restores_the_order(context):
    cluster, count = own_cluster(context, 2, session_ms=2000), 100
    cluster.create_topic("pair", [[1, 2]] * count, {"min.insync.replicas": 1})
    cluster.create_topic("lone", [[1]] * count)
    _kill_with_broker_1_last(cluster, 2)
    shutil.rmtree(cluster.brokers[1].data_dir)
    cluster.start()

    def states():
        return {(row["LeaderId"], *row["ReplicaNodes"]) for row in cluster.partitions("pair")}

    with _Tool("-b", cluster.bootstrap).started(_ELECT, "--yes") as child:
        cluster.until(states, lambda found: found != {(-1, 1, 2)}, "the first change", interval=0.001)
        child.send_signal(signal.SIGINT)
        child.communicate(timeout=60)
    cluster.until(states, lambda found: found == {(2, 1, 2)}, "the new leaders with the original order")
    _elect(cluster)
    cluster.await_in_sync()


def _return_on_snapshot(context, cluster, stop):
    node = cluster.brokers[1]
    cluster.create_topic("t", [[1, 2]], {"min.insync.replicas": 1})
    cluster.produce("t", _VALUES[:10])
    node.pause()
    snapshot = shutil.copytree(node.data_dir, context.folder("snapshot") / "data")
    node.resume()
    for value in _VALUES[10:]:
        cluster.produce("t", [value])
    stop(cluster.brokers[2])
    cluster.await_isr("t", [1])
    node.kill9()
    shutil.rmtree(node.data_dir)
    snapshot.rename(node.data_dir)
    cluster.brokers[2].start()
    node.start()


@case(long=True, brokers=_PELTON)
def snapshot_copies_without_eligible_leaders(context):
    """The controller takes this election for a clean one."""
    cluster = own_cluster(context, 2, format_arguments=["--feature", "eligible.leader.replicas.version=0"])
    _return_on_snapshot(context, cluster, lambda node: node.kill9())
    cluster.await_leader("t", 1)
    cluster.await_in_sync()
    expect_equal(cluster.read("t"), _VALUES, "the records")


@case(long=True, brokers=_PELTON)
def snapshot_withdraws_for_apache_kafka(context):
    cluster = own_cluster(context, ["pelton", "kafka"])
    _return_on_snapshot(context, cluster, lambda node: node.stop())
    await_log(cluster.brokers[1], "t-0 withdraws as leader")
    cluster.await_partition("t", lambda row: row["LeaderId"] == -1 and row["OfflineReplicas"] == [1], "no leader")
    expect_equal(_copies(_elect(cluster), "t")[1][2], 30, "the end that Apache Kafka reports")
    cluster.await_leader("t", 2)
    cluster.await_in_sync()
    expect_equal(cluster.read("t"), _VALUES, "the records")
