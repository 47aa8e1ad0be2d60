"""A partition leader with real followers of either kind."""

import os
import time
import types

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.e2e.moved import NO_VERIFIER, traced
from tests.support import kafka_codec
from tests.support.cluster import own_cluster, shared_cluster
from tests.support.connection import batches
from tests.support.consumer_driver import Driver
from tests.support.known_log import SlowReader

_NOT_LEADER = 6
_RACK_AWARE = {"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}


def _fetch_body(topic_id, offset, rack=""):
    topics = [{"TopicId": topic_id, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 1 << 25}]}]
    return {"MaxWaitMs": 50_000, "MinBytes": 1, "SessionEpoch": -1, "RackId": rack, "Topics": topics}


def _consume(node, topic_id, offset, rack=""):
    return node.call("Fetch", 17, _fetch_body(topic_id, offset, rack))["Responses"][0]["Partitions"][0]


def _delete_records(node, topic, offset):
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Offset": offset}]}]
    row = node.call("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": 50_000})["Topics"][0]["Partitions"][0]
    return row["ErrorCode"], row["LowWatermark"]


def _end_of_first_epoch(node, topic):
    topics = [{"Topic": topic, "Partitions": [{"Partition": 0, "LeaderEpoch": 0}]}]
    row = node.call("OffsetForLeaderEpoch", 4, {"ReplicaId": -1, "Topics": topics})["Topics"][0]["Partitions"][0]
    return row["ErrorCode"], row["EndOffset"]


@case()
def clients_follow_the_leader(context):
    """Other brokers redirect clients, and a new leader recognizes a batch that the old one has committed."""
    cluster, topic = shared_cluster(context), context.topic()
    topic_id = cluster.create_topic(topic, [[1, 2]], {"min.insync.replicas": 2})
    batch = kafka_codec.batch(
        [(None, b"once")], producer_id=7, producer_epoch=0, sequence=0, timestamp=int(time.time() * 1000)
    )
    cluster.produce(topic, batch)
    expect_equal(list(cluster.brokers[2].stored_batches(topic)), [0], "the follower's batches at the acknowledgement")
    for node in (cluster.brokers[2], cluster.brokers[3]):
        row = cluster.try_produce(topic, batch, node=node)
        expect_equal((row["ErrorCode"], row["CurrentLeader"]["LeaderId"]), (_NOT_LEADER, 1), f"Produce at {node.name}")
        expect_equal(_end_of_first_epoch(node, topic)[0], _NOT_LEADER, f"OffsetForLeaderEpoch at {node.name}")
        expect_equal(_delete_records(node, topic, 1)[0], _NOT_LEADER, f"DeleteRecords at {node.name}")
    row = _consume(cluster.brokers[3], topic_id, 0)
    expect_equal((row["ErrorCode"], row["CurrentLeader"]["LeaderId"]), (_NOT_LEADER, 1), "Fetch without a replica")

    leader = cluster.move_leader(topic, 2)
    expect_equal([cluster.produce(topic, batch), cluster.produce(topic, [b"next"])], [0, 1], "offsets")
    expect_equal(_end_of_first_epoch(leader, topic), (0, 1), "the end of the first epoch")
    expect_equal(_delete_records(leader, topic, 1), (0, 1), "DeleteRecords")
    expect_equal(cluster.read(topic), [b"next"], "values")


@case(long=True, brokers=("pelton",))
def followers_of_both_kinds(context):
    """Both kinds of follower serve the consumers of their racks, leave and rejoin the ISR, and are served zero-copy."""
    settings = _RACK_AWARE | NO_VERIFIER | {"replica.lag.time.max.ms": 4000}
    cluster = own_cluster(context, ["pelton", "pelton", "kafka"], settings, start=False, session_ms=120_000)
    for node in cluster.brokers.values():
        node.overrides["broker.rack"] = f"rack-{node.id}"
    leader, *followers = cluster.start().brokers.values()
    topic = context.topic()
    topic_id = cluster.create_topic(topic, [[1, 2, 3]])
    for follower in followers:
        follower.pause()
        offset = cluster.produce(topic, [b"value"])
        cluster.await_isr(topic, {1, 2, 3} - {follower.id})
        rack = f"rack-{follower.id}"
        expect_equal(_consume(leader, topic_id, offset, rack)["PreferredReadReplica"], -1, "a rack outside the ISR")
        follower.resume()
        cluster.await_isr(topic, {1, 2, 3})
        row = _consume(leader, topic_id, offset, rack)
        expect_equal((row["PreferredReadReplica"], row["Records"]), (follower.id, b""), f"the replica for {rack}")
        expect_equal(batches(_consume(follower, topic_id, offset, rack)["Records"]), [(offset, 1)], follower.name)
        with Driver(context, leader.bootstrap) as driver:
            driver.open({"client.rack": rack})
            driver("assign", f"{topic}:0")
            driver.read(offset + 1)
            expect_equal(driver("statistics", f"{topic}:0")[:2], [1, follower.id], "the library's leader and replica")
    for rack in ("rack-1", "elsewhere"):
        expect(_consume(leader, topic_id, 0, rack)["Records"], f"the leader does not serve {rack}")
    expect_equal(_delete_records(leader, topic, 1), (0, 1), "DeleteRecords")

    batch, count = kafka_codec.batch([(None, os.urandom(900_000))]), 20

    def replicate():
        for _ in range(count):
            cluster.produce(topic, batch, node=leader)
        cluster.await_identical(topic)

    moved, total = traced(context, leader, topic, replicate), 2 * count * len(batch)
    expect(moved.sendfile + moved.written >= total, f"sendfile moved too little: {moved}")
    expect(moved.read + moved.ring_read + moved.written < total // 20, f"records were copied: {moved}")


@case(long=True, brokers=("pelton",))
def truncation_under_a_slow_reader(context):
    """After an unclean election, the new leader ends its recovery state and the old one truncates. A response that is
    still being sent from the old leader's file loses only its connection."""
    cluster, topic = own_cluster(context, 2), context.topic()
    old, new = cluster.brokers.values()
    topic_id = cluster.create_topic(topic, [[1, 2]])
    cluster.produce(topic, [b"common"])
    new.stop()
    cluster.await_isr(topic, {1})
    with old.connect() as bystander:
        for _ in range(16):
            cluster.produce(topic, [bytes(900_000)], node=old)
        request = kafka_codec.encode_request("Fetch", 17, 1, _fetch_body(topic_id, 0))
        reader = SlowReader(old.port, types.SimpleNamespace(request=lambda *_: request))
        expect(reader.read(1000), "the response did not begin")
        old.pause()
        new.start()
        cluster.await_partition(topic, lambda row: row["LeaderId"] == -1, "no leader")
        cluster.elect(topic, unclean=True)
        cluster.produce(topic, [b"replacement"])
        old.resume()
        cluster.await_isr(topic, {1, 2})
        cluster.await_identical(topic)
        expect(not reader.read(1 << 30), "the file was not shortened")
        await_log(old, "a log was truncated while its records were being sent")
        expect_equal(batches(bystander.fetch(topic_id, 0, 1, 50_000)["Records"]), [(1, 1)], "the new log")
    cluster.move_leader(topic, 1)
    expect_equal(cluster.produce(topic, [b"more"]), 2, "the next offset at the old leader")
