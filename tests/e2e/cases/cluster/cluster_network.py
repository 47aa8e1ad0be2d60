"""Network partitions between the nodes of a cluster under load. Clients can still reach every broker."""

import contextlib

from tests.e2e.case import case, expect, expect_equal
from tests.support import alerts, metrics
from tests.support.cluster import own_cluster
from tests.support.cluster_load import PLAIN, Load
from tests.support.cluster_network import Network

_NOT_LEADER_OR_FOLLOWER = 6
_REQUEST_TIMED_OUT = 7


@contextlib.contextmanager
def _loaded_cluster(context, **options):
    """Broker 1 leads the topic "probe", which holds one record."""
    overrides = {"replica.lag.time.max.ms": 5000, "replica.socket.timeout.ms": 5000}
    cluster = own_cluster(context, 3, overrides, start=False, session_ms=6000, **options)
    with Network(cluster) as network:
        load = Load(context, cluster.start())
        cluster.create_topic("probe", [[1, 2, 3]], {"min.insync.replicas": 2})
        cluster.produce("probe", [b"before"])
        yield cluster, network, load
        network.heal()
        load.verify()
        cluster.await_identical("probe")


def _expect_deposed_leader_commits_nothing(cluster, network):
    old, new = cluster.brokers[1], cluster.await_leader("probe", seen_by=[2, 3])
    cluster.produce("probe", [b"after"], node=new)
    expect_equal(cluster.partitions("probe", old)[0]["LeaderId"], 1, "leader in the old leader's metadata")
    # This outlasts replica.lag.time.max.ms, so the old leader also tries to shrink the ISR.
    result = cluster.try_produce("probe", [b"lost"], node=old, timeout_ms=9000)
    expect_equal(result["ErrorCode"], _REQUEST_TIMED_OUT, "error of acks=all at the old leader")
    with old.connect() as connection:
        expect_equal(connection.fetch(cluster.topic_id("probe"), 0, 0)["HighWatermark"], 1, "old high watermark")
    network.heal()
    cluster.await_isr("probe", {1, 2, 3})
    cluster.move_leader("probe", 1)
    expect_equal(cluster.read("probe"), [b"before", b"after"], "values after the old leader returned")


@case(long=True)
def isolated_leader(context):
    with _loaded_cluster(context) as (cluster, network, _):
        network.separate([cluster.brokers[1]])
        _expect_deposed_leader_commits_nothing(cluster, network)


@case(long=True)
def leader_without_controller(context):
    with _loaded_cluster(context) as (cluster, network, _):
        network.separate([cluster.brokers[1]], cluster.controllers)
        _expect_deposed_leader_commits_nothing(cluster, network)


@case(heavy="a busy machine can change the active controller before it is isolated")
def minority_with_active_controller(context):
    with _loaded_cluster(context, controllers=3) as (cluster, network, _):
        network.separate([cluster.brokers[1], cluster.active_controller()])
        _expect_deposed_leader_commits_nothing(cluster, network)


@case(long=True)
def one_way(context):
    """Broker 2 cannot fetch from broker 1, while broker 1 still fetches from broker 2."""
    with _loaded_cluster(context) as (cluster, network, load):
        for drop in (network.drop_requests, network.drop_responses):
            drop(cluster.brokers[2], cluster.brokers[1])
            cluster.produce("probe", [b"during"])
            cluster.await_isr("probe", {1, 3})
            expect(1 in cluster.partitions(PLAIN)[1]["IsrNodes"], "broker 1 stopped following broker 2")
            network.heal()
            cluster.await_in_sync()
            load.await_progress()
        expect_equal(cluster.read("probe"), [b"before", b"during", b"during"], "values")


@case(long=True, brokers=("pelton",))
def leader_without_followers(context):
    """Broker 1 accepts no connections from its followers. It hands over, except where that would lose a record."""
    with _loaded_cluster(context) as (cluster, network, _):
        old = cluster.brokers[1]
        cluster.create_topic("early", [[1, 2, 3]], {"min.insync.replicas": 2})
        for follower in (2, 3):
            network.drop_requests(cluster.brokers[follower], old)
        cluster.produce("early", [b"acknowledged"], acks=1)
        result = cluster.try_produce("probe", [b"undecided"], node=old)
        expect_equal(result["ErrorCode"], _NOT_LEADER_OR_FOLLOWER, "error of the write that waited")
        # The successor is alone in the ISR at first.
        successor = cluster.await_leader("probe", 2)
        cluster.await_isr("probe", {1, 2, 3})
        cluster.produce("probe", [b"after"], node=successor)
        cluster.await_isr("early", {1})
        for name in ("pelton_isolation_handovers_total", "pelton_isolated_partitions"):
            with network.inside(old):
                cluster.until(lambda name=name: metrics.value(old, name), lambda value: value > 0, name)
        with network.inside(old):
            isolated = alerts.scrape(old)
        network.heal()
        cluster.await_in_sync()
        expect_equal(cluster.read("early"), [b"acknowledged"], "values that were written with acks=1")
    alerts.expect_firing("PeltonLeaderIsolated", isolated)
