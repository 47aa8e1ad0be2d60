"""A program uses an offset directly after a write with acks=1 or acks=0, whose sync may not have ended yet."""

import random
import time

from tests.e2e.case import case, expect_equal
from tests.support import tiered
from tests.support.cluster import shared_cluster
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.share_member import ACCEPT, FROM_THE_START, QUICK_ASSIGNMENT, ShareMember, configure_group, lag

_LATEST, _EARLIEST, _MAX_TIMESTAMP = -1, -2, -3
_ROUNDS = 30


class _Writer:
    """It writes to partition 0 of an empty topic. Each record has a higher timestamp than the one before it."""

    def __init__(self, connection, topic):
        self.connection, self.topic = connection, topic
        self.end = 0
        self.timestamp = int(time.time() * 1000)

    def write(self, acks=1, value=b"value", codec="none"):
        self.timestamp += 1
        data = [{"Index": 0, "Records": batch([(None, value)], timestamp=self.timestamp, codec=codec)}]
        body = {"Acks": acks, "TimeoutMs": 30_000, "TopicData": [{"Name": self.topic, "PartitionData": data}]}
        self.connection.send("Produce", 12, body, answered=acks != 0)
        if acks != 0:
            row = self.connection.receive()["Responses"][0]["PartitionResponses"][0]
            expect_equal((row["ErrorCode"], row["BaseOffset"]), (0, self.end), "the result of a write")
        self.end += 1

    def list_offset(self, timestamp=_LATEST, isolation=0):
        topics = [{"Name": self.topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": timestamp}]}]
        body = {"ReplicaId": -1, "IsolationLevel": isolation, "Topics": topics}
        row = self.connection.call("ListOffsets", 7, body)["Topics"][0]["Partitions"][0]
        return row["ErrorCode"], row["Offset"]

    def delete_records(self, offset):
        topics = [{"Name": self.topic, "Partitions": [{"PartitionIndex": 0, "Offset": offset}]}]
        row = self.connection.call("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": 30_000})["Topics"][0]
        return row["Partitions"][0]["ErrorCode"], row["Partitions"][0]["LowWatermark"]


def _list_offsets(writer, **how):
    for _ in range(_ROUNDS):
        writer.write(**how)
        expect_equal(writer.list_offset(), (0, writer.end), "the latest offset")
        writer.write(**how)
        expect_equal(writer.list_offset(isolation=1), (0, writer.end), "the last stable offset")
        writer.write(**how)
        expect_equal(writer.list_offset(_MAX_TIMESTAMP), (0, writer.end - 1), "the offset of the maximum timestamp")
        writer.write(**how)
        expect_equal(writer.list_offset(writer.timestamp), (0, writer.end - 1), "the offset of the last timestamp")


def _delete_records(writer, **how):
    for _ in range(_ROUNDS):
        writer.write(**how)
        expect_equal(writer.delete_records(writer.end), (0, writer.end), "a deletion up to the new offset")
        writer.write(**how)
        expect_equal(writer.delete_records(_LATEST), (0, writer.end), "a deletion of everything")
        expect_equal(writer.list_offset(_EARLIEST), (0, writer.end), "the log start")


def _new_writer(context, connection, configs=None):
    topic = context.topic()
    connection.create_topic(topic, 1, configs)
    return _Writer(connection, topic)


@case()
def list_offsets_after_acks_1(context):
    with Connection(context.shared().port) as connection:
        _list_offsets(_new_writer(context, connection))


@case()
def delete_records_after_acks_1(context):
    with Connection(context.shared().port) as connection:
        _delete_records(_new_writer(context, connection))


@case()
def after_acks_0(context):
    """The batch is on its way to another shard or in the worker pool, on a synced topic and on a page-cache topic."""
    large = {"value": random.Random(0).randbytes(40_000), "codec": "gzip"}
    with Connection(context.shared().port) as connection:
        for flush_messages in (1, 1_000_000):
            for how in ({}, large):
                writer = _new_writer(context, connection, {"flush.messages": flush_messages})
                _list_offsets(writer, acks=0, **how)
                _delete_records(writer, acks=0, **how)


@case()
def lag_of_a_share_group(context):
    with Connection(context.own(QUICK_ASSIGNMENT).port) as connection:
        topic_id = connection.create_topic("jobs")
        writer = _Writer(connection, "jobs")
        writer.write()
        configure_group(connection, "workers", FROM_THE_START)
        member = ShareMember(connection, "workers").join("jobs")
        member.receive(topic_id, 1)
        expect_equal(member.acknowledge(topic_id, [(0, 0, ACCEPT)]), 0, "the acknowledgement's error")
        for _ in range(_ROUNDS):
            writer.write()
            expect_equal(lag(connection, "workers", "jobs"), writer.end - 1, "the lag")


@case(brokers=("pelton",))
def tiered_topic(context):
    broker = tiered.own_broker(context)
    with Connection(broker.port) as connection:
        writer = _new_writer(context, connection, {"remote.storage.enable": "true"})
        _list_offsets(writer)
        _delete_records(writer)


@case()
def only_replica_in_a_cluster(context):
    cluster, topic = shared_cluster(context), context.topic()
    cluster.create_topic(topic, [(1,)])
    with cluster.leader(topic, 0).connect() as connection:
        writer = _Writer(connection, topic)
        _list_offsets(writer)
        _delete_records(writer)
