"""Pelton and Apache Kafka brokers in one cluster under load, as in docs/migration.md."""

import os

from tests.e2e.case import case, expect, expect_equal
from tests.support.cluster import BROKER, TOPIC, own_cluster
from tests.support.cluster_load import TOPICS, Load

_NOT_ENOUGH_REPLICAS = 19


def _lead(cluster, topics, node_id):
    for topic in topics:
        for partition in range(len(cluster.partitions(topic))):
            cluster.move_leader(topic, node_id, partition)


def _rebalance(cluster, load, **patience):
    cluster.await_in_sync(**patience)
    cluster.elect()
    load.await_progress()


@case(long=True, brokers=("pelton",))
def each_kind_leads(context):
    """Data partitions, group coordinators and transaction coordinators meet in all 8 combinations of the two kinds.
    Then each kind takes over from a killed broker of the other kind. The Pelton brokers have unequal shard counts."""
    cluster = own_cluster(context, ["pelton", "kafka", "pelton"], start=False)
    cluster.brokers[1].overrides["pelton.shards"] = 3
    cluster.brokers[3].overrides["pelton.shards"] = 1
    load = Load(context, cluster.start())
    for data in (1, 2):
        _lead(cluster, TOPICS, data)
        for groups in (1, 2):
            _lead(cluster, ["__consumer_offsets"], groups)
            for transactions in (1, 2):
                _lead(cluster, ["__transaction_state"], transactions)
                load.await_progress()
    for node in (cluster.brokers[2], cluster.brokers[1]):
        node.kill9()
        load.await_progress()
        node.start()
        cluster.await_in_sync()
    load.verify()


@case(long=True, brokers=("pelton",))
def there_and_back(context):
    """The cluster keeps Apache Kafka's default features throughout."""
    cluster = own_cluster(context, ["kafka"] * 3, dynamic_quorum=True)
    load = Load(context, cluster)
    for kind in ("pelton", "kafka"):
        for node in cluster.brokers.values():
            node.switch(kind)
            _rebalance(cluster, load)
    load.verify()


def _canary_epoch(cluster, node):
    """The broker has the only replica of this partition, so the leader epoch rises whenever the broker is fenced."""
    return cluster.await_partition(
        "canary", lambda row: row["LeaderId"] == node.id, "the leader", node.id - 1, [node.id]
    )["LeaderEpoch"]


def _cancel_and_finish_throttled_move(cluster, load, topic):
    """Adds a replica on broker 2 to a partition on broker 1, at a rate at which the copy would take hours."""
    cluster.create_topic(
        topic, [[1]], {f"{side}.replication.throttled.replicas": "*" for side in ("leader", "follower")}
    )
    values = [os.urandom(500_000) for _ in range(30)]
    for value in values:
        cluster.produce(topic, [value])
    target = cluster.brokers[2]
    cluster.reassign(topic, [1, 2])
    cluster.until(lambda: target.partition_dirs(topic), bool, "the new replica's directory")
    load.await_progress()
    expect(len(target.stored_batches(topic)) < len(values), "the throttle did not slow the copy down")
    cluster.reassign(topic, None)
    cluster.await_replicas(topic, [1])
    cluster.until(lambda: len(target.stored_batches(topic)), lambda count: count == 0, "the copy to be removed")
    cluster.reassign(topic, [2])
    cluster.configure(TOPIC, topic, {f"{side}.replication.throttled.replicas": None for side in ("leader", "follower")})
    cluster.await_replicas(topic, [2])
    expect(cluster.read(topic) == values, f"the moved replica of {topic} has other values")


@case(heavy="migrates 30,000 replicas twice", brokers=("pelton",))
def ten_thousand_partitions(context):
    """Migrates 10,000 partitions with 3 replicas each in both directions, with throttled and cancelled reassignments
    between the two kinds. With Apache Kafka's default timeouts, the session of a Pelton broker never expires."""
    overrides = {"broker.heartbeat.interval.ms": None, "replica.fetch.backoff.ms": None}
    cluster = own_cluster(context, ["kafka"] * 3, overrides, start=False, session_ms=9000)
    for node in cluster.nodes:
        node.heap, node.start_limit, node.stop_limit = "1g", 600, 600
    cluster.start()
    for node_id in cluster.brokers:
        cluster.configure(
            BROKER, node_id, {f"{side}.replication.throttled.rate": 1000 for side in ("leader", "follower")}
        )
    topics = [f"wide-{number}" for number in range(20)]
    for topic in topics:
        cluster.create_topic(topic, 500, {"min.insync.replicas": 2}, wait=False)
        # On a busy machine, Apache Kafka's followers leave the ISR while they create their logs.
        result = cluster.until(
            lambda topic=topic: cluster.try_produce(topic, [topic.encode()], 499),
            lambda result: result["ErrorCode"] != _NOT_ENOUGH_REPLICAS,
            f"enough replicas of {topic}",
        )
        expect_equal(result["ErrorCode"], 0, f"producing to {topic}")
    cluster.create_topic("canary", [[node_id] for node_id in cluster.brokers])
    load, epochs = Load(context, cluster, pause_ms=100), {}
    for kind in ("pelton", "kafka"):
        for node in cluster.brokers.values():
            if node.kind == "pelton":
                expect_equal(_canary_epoch(cluster, node), epochs[node.id], f"leader epoch of {node.name}'s canary")
            node.switch(kind)
            epochs[node.id] = _canary_epoch(cluster, node)
            _rebalance(cluster, load, seconds=600, interval=3)
            if node.id == 1:
                _cancel_and_finish_throttled_move(cluster, load, f"from-{kind}")
        for topic in topics:
            expect_equal(cluster.read(topic, 499), [topic.encode()], f"values of {topic}")
        context.note(f"resident MiB of {kind}: {[node.rss_bytes() >> 20 for node in cluster.brokers.values()]}")
    load.verify()
