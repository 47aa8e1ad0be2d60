"""Elections in which the metadata is wrong about a broker: it is dead but unfenced, or eligible without a copy.

The cluster simulation has more histories (handover_cases.cc and eligibility_cases.cc in tests/sim/cluster)."""

import concurrent.futures
import shutil
import time

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.support import metrics
from tests.support.cluster import own_cluster
from tests.support.cluster_network import Network

_PELTON = ("pelton",)
_LAG_SECONDS = 3
_REPLICATION = {"replica.lag.time.max.ms": _LAG_SECONDS * 1000, "pelton.failover.fast": "false"}
_MIN_ISR = {"min.insync.replicas": 2}
_VALUES = [b"%02d" % number for number in range(20)]
_REQUEST_TIMED_OUT = 7


def _fill(cluster):
    cluster.create_topic("orders", [[1, 2, 3]], _MIN_ISR)
    cluster.produce("orders", _VALUES)


def _write_without_followers(cluster):
    result = cluster.try_produce("orders", [b"undecided"], node=cluster.brokers[1], timeout_ms=500)
    expect_equal(result["ErrorCode"], _REQUEST_TIMED_OUT, "the error of a write without followers")


def _expect_records_with_broker_2(cluster):
    cluster.brokers[2].start()
    cluster.await_isr("orders", {1, 2})
    expect_equal(cluster.read("orders")[: len(_VALUES)], _VALUES, "the committed values")
    cluster.produce("orders", [b"after"])


def _expect_no_election(cluster):
    (row,) = cluster.partitions("orders", cluster.brokers[1])
    expect_equal((row["LeaderId"], row["LeaderEpoch"]), (1, 0), "the leader and its epoch")


@case(long=True, brokers=_PELTON)
def followers_die_with_the_controller(context):
    """The followers are Apache Kafka brokers that lose their records, as they would with their page cache."""
    cluster = own_cluster(context, ["pelton", "kafka", "kafka"], _REPLICATION)
    _fill(cluster)
    for node in (*cluster.controllers, cluster.brokers[2], cluster.brokers[3]):
        node.kill9()
    for segment in cluster.brokers[2].partition_dirs("orders")[0].glob("*.log"):
        segment.write_bytes(b"")
    _write_without_followers(cluster)
    time.sleep(3 * _LAG_SECONDS)
    cluster.controllers[0].start()
    _expect_records_with_broker_2(cluster)
    _expect_no_election(cluster)


@case(long=True, brokers=_PELTON)
def controller_has_a_longer_session(context):
    session = {"broker.session.timeout.ms": 5 * _LAG_SECONDS * 1000}
    cluster = own_cluster(context, 3, _REPLICATION, session_ms=2000, controller_overrides=session)
    _fill(cluster)
    for follower in (2, 3):
        cluster.brokers[follower].kill9()
    _write_without_followers(cluster)
    cluster.await_brokers([1])
    _expect_records_with_broker_2(cluster)
    _expect_no_election(cluster)


@case(long=True, brokers=_PELTON)
def successors_die_at_the_handover(context):
    """Neither follower reaches the other, so the successor has committed nothing when it dies."""
    cluster = own_cluster(context, 3, _REPLICATION, start=False)
    with Network(cluster) as network:
        _fill(cluster.start())
        old = cluster.brokers[1]
        network.separate([old], [cluster.brokers[2], cluster.brokers[3]])
        network.separate([cluster.brokers[2]], [cluster.brokers[3]])
        _write_without_followers(cluster)
        cluster.await_leader("orders", 2)
        with network.inside(old):
            expect_equal(metrics.value(old, "pelton_isolation_handovers_total"), 1, "the number of handovers")
        for follower in (2, 3):
            cluster.brokers[follower].kill9()
        cluster.await_leader("orders", 1)
        network.heal()
        _expect_records_with_broker_2(cluster)


def _describe(cluster, partition):
    body = {"Topics": [{"Name": "orders"}], "ResponsePartitionLimit": 10}
    return cluster.running()[0].call("DescribeTopicPartitions", 0, body)["Topics"][0]["Partitions"][partition]


def _await_eligible(cluster, partition, ids):
    cluster.until(
        lambda: _describe(cluster, partition),
        lambda row: row["EligibleLeaderReplicas"] == ids,
        f"the eligible leader replicas {ids}",
    )


def _await_status(cluster, text, code):
    tool = _Tool("-b", cluster.brokers[2].bootstrap)

    def status():
        with tool.started("cluster status") as child:
            return child.communicate()[0].decode(), child.returncode

    cluster.until(status, lambda seen: text in seen[0] and seen[1] == code, f"the status {text!r}", interval=0.5)


def _move(cluster, partition, replicas):
    cluster.reassign("orders", replicas, partition)
    cluster.await_replicas("orders", replicas, partition)


def _crash_broker_1(cluster):
    cluster.brokers[1].kill9()
    cluster.await_brokers([2])


@case(long=True, brokers=_PELTON)
def moved_sole_replicas_lead_after_a_crash(context):
    cluster = own_cluster(context, 2, session_ms=2000)
    partitions = range(4)
    cluster.create_topic("orders", [[2] for _ in partitions], _MIN_ISR)
    for partition in partitions:
        cluster.produce("orders", _VALUES, partition)
    for partition in partitions:
        cluster.reassign("orders", [1], partition)
    for partition in partitions:
        cluster.await_replicas("orders", [1], partition)
        _await_eligible(cluster, partition, [])
    _crash_broker_1(cluster)
    cluster.brokers[1].start()
    for partition in partitions:
        expect_equal(cluster.read("orders", partition), _VALUES, f"the values of partition {partition}")


def _cluster_with_a_removed_replica(context, session_ms=2000):
    """Partition 0 keeps two replicas, so the controller keeps broker 2 eligible for partition 1."""
    cluster = own_cluster(context, 2, session_ms=session_ms)
    cluster.create_topic("orders", [[2, 1], [1, 2]], _MIN_ISR)
    _move(cluster, 1, [1])
    cluster.produce("orders", _VALUES, 1)
    _await_eligible(cluster, 1, [2])
    _await_status(cluster, "lists broker 2 as an eligible leader replica of orders-1", 0)
    return cluster


@case(long=True, brokers=_PELTON)
def returning_replica_is_not_elected(context):
    cluster = _cluster_with_a_removed_replica(context)
    cluster.brokers[1].pause()
    cluster.reassign("orders", [1, 2], 1)
    _crash_broker_1(cluster)
    cluster.brokers[1].start()
    _await_status(cluster, "orders-1 has no leader, because the controller waits for broker 2", 4)
    _Tool("-b", cluster.bootstrap).run("partition elect --unclean --yes orders")
    cluster.await_isr("orders", {1, 2}, 1)
    expect_equal(cluster.read("orders", 1), _VALUES, "the values")
    cluster.await_identical("orders", 1)


@case(long=True, brokers=_PELTON)
def returning_replica_replaces_a_stopping_one(context):
    """The controller elects the empty replica and ends the reassignment. The steps are those of log-directories.md."""
    cluster = _cluster_with_a_removed_replica(context, session_ms=9000)
    old, new = cluster.brokers[1], cluster.brokers[2]
    # A paused broker cannot withdraw its replica before the shutdown of broker 1 elects it.
    new.pause()
    cluster.reassign("orders", [2], 1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        stopped = pool.submit(old.stop)
        await_log(old, "Stopping")
        time.sleep(2)
        new.resume()
        stopped.result()
    cluster.await_replicas("orders", [2], 1)
    await_log(new, "became the only replica before it had copied the records")
    old.start()
    _await_status(cluster, "a reassignment has ended before broker 2 had copied the records", 4)
    expect_equal(_describe(cluster, 1)["LeaderId"], -1, "the leader")

    await_log(old, "has the only copy of its records")
    (stray,) = [path for directory in old.log_dirs() for path in directory.glob("orders-1.*-stray")]
    new.stop()
    target = new.log_dirs()[0] / "orders-1"
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(stray, target)
    _Tool().run("log adopt", str(target))
    await_log(new.start(), "Adopted")
    cluster.await_brokers([1, 2])
    _Tool("-b", cluster.bootstrap).run("partition elect --unclean --yes orders")
    expect_equal(cluster.read("orders", 1), _VALUES, "the values")
    expect(stray.exists(), "the previous copy has been deleted")
