"""The rules of a partition leader, driven step by step by scripted followers against a real controller."""

import contextlib
import time

from tests.e2e.case import case, expect, expect_equal
from tests.support import kafka_codec, metrics, page_cache
from tests.support.cluster import BROKER, TOPIC, own_cluster
from tests.support.connection import batches
from tests.support.scripted_follower import SESSION_MS, ScriptedFollower
from tests.support.share_member import ACCEPT, FROM_THE_START, QUICK_ASSIGNMENT, ShareMember, configure_group, lag

_OUT_OF_RANGE, _NOT_LEADER, _TIMED_OUT, _NOT_ENOUGH_REPLICAS = 1, 6, 7, 19
_FENCED_EPOCH, _UNKNOWN_EPOCH, _OFFSET_NOT_AVAILABLE = 74, 75, 78
_FOREVER_MS = 500_000  # A request with this wait fails the case unless an event ends it.
_LATEST, _EARLIEST = -1, -2


class _Stage:
    """Broker 1 is real, and brokers 2 and 3 are scripted. The methods apply to partition 0 of the newest topic."""

    def __init__(self, context, overrides=None):
        self.context = context
        settings = {"replica.lag.time.max.ms": SESSION_MS, "pelton.shards": 2} | (overrides or {})
        self.cluster = own_cluster(context, 1, settings, session_ms=SESSION_MS)
        self.leader = self.cluster.brokers[1]
        self.two, self.three = (ScriptedFollower(self.cluster, number, self.leader.connect()) for number in (2, 3))

    def new_topic(self, replicas=(1, 2), configs=None, partitions=1):
        self.topic = self.context.topic()
        self.id = self.cluster.create_topic(self.topic, [replicas] * partitions, configs)

    def append(self, value=b"value", partition=0):
        return self.cluster.produce(self.topic, [value], partition, acks=1, node=self.leader)

    def send_produce(self, batch):
        """Sends a batch with acks=all, and returns the connection on which the response arrives."""
        connection = self.leader.connect()
        topics = [{"Name": self.topic, "PartitionData": [{"Index": 0, "Records": batch}]}]
        connection.send("Produce", 12, {"Acks": -1, "TimeoutMs": _FOREVER_MS, "TopicData": topics})
        return connection

    def list_offset(self, timestamp=_LATEST, replica=-1):
        topics = [{"Name": self.topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": timestamp}]}]
        row = self.leader.call("ListOffsets", 7, {"ReplicaId": replica, "Topics": topics})["Topics"][0]["Partitions"][0]
        return row["ErrorCode"], row["Offset"]

    def await_offset(self, offset, replica=-1):
        self.cluster.until(lambda: self.list_offset(replica=replica), (0, offset).__eq__, f"the offset {offset}")

    def elect(self, replicas):
        self.cluster.reassign(self.topic, replicas)
        self.cluster.elect(self.topic)
        return self.cluster.await_partition(self.topic, lambda row: row["LeaderId"] == replicas[0], "the new leader")

    def fetch_until_isr(self, fetch, isr):
        def look():
            fetch()
            return [set(row["IsrNodes"]) for row in self.cluster.partitions(self.topic)]

        self.cluster.until(look, lambda found: found and all(each == isr for each in found), f"the ISR {isr}")

    def delete_records(self, offset, timeout_ms):
        connection = self.leader.connect()
        topics = [{"Name": self.topic, "Partitions": [{"PartitionIndex": 0, "Offset": offset}]}]
        connection.send("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": timeout_ms})
        return connection


def _produced(connection):
    with connection:
        return connection.receive()["Responses"][0]["PartitionResponses"][0]


@case(long=True)
def as_in_apache_kafka(context):
    """Both kinds of leader commit, reject and redirect in the same situations."""
    stage = _Stage(context)
    for scenario in (_high_watermark, _invalid_fetches, _minimum_isr, _elections, _delete_records):
        scenario(stage)


@case(brokers=("pelton",))
def pipelined_fetches(context):
    """What is sent commits nothing, and no acknowledgement waits behind a fetch."""
    stage = _Stage(context)
    stage.new_topic()
    follower = stage.two

    def send(offsets, wait_ms=_FOREVER_MS, **fields):
        follower.send(stage.id, offsets, wait_ms, session=True, depth=4, **fields)

    def expect_records(offset, end):
        row = follower.receive()[0]
        got = (row["ReadOffset"], row["NextOffset"], [base for base, _ in batches(row["Records"])])
        expect_equal(got, (offset, end, list(range(offset, end))), "the offsets of a response")

    send({0: 0}, wait_ms=0)
    expect_records(0, 0)
    send({0: 0}, ResponseLimit=2)
    for _ in range(3):
        send({})
    for offset in range(2):
        stage.append()
        expect_records(offset, offset + 1)
    stage.append()
    expect_equal(stage.list_offset(), (0, 0), "high watermark before any acknowledgement")
    # Two fetches wait, because the stream is at its limit.
    send({0: 1}, ResponseLimit=2)
    stage.await_offset(1)
    send({0: 99}, ResponseLimit=-1, wait_ms=0)
    for _ in range(3):
        expect(not any(row["Records"] for row in follower.receive().values()), "records beyond the limit")
    expect_equal(follower.receive()[0]["ErrorCode"], _OUT_OF_RANGE, "a probe beyond the end")

    # A probe gets whole batches, and an acknowledgement beyond the log commits nothing.
    size = len(kafka_codec.batch([(None, b"value")]))
    send({0: 1}, PartitionMaxBytes=size + 70)
    expect_records(1, 2)
    send({})
    send({0: 1 << 62}, ResponseLimit=1 << 62, wait_ms=0)
    for _ in range(2):
        follower.receive()
    expect_equal(stage.list_offset(), (0, 1), "high watermark after an impossible acknowledgement")


def _high_watermark(stage):
    stage.new_topic((1, 2, 3))
    timed_out = stage.cluster.try_produce(stage.topic, [b"first"], timeout_ms=1)
    expect_equal(timed_out["ErrorCode"], _TIMED_OUT, "acks=all without followers")
    waiting = stage.send_produce(kafka_codec.batch([(None, b"second")]))
    stage.await_offset(2, replica=2)
    expect_equal(batches(stage.two.fetch(stage.id, 0)["Records"]), [(0, 1), (1, 1)], "uncommitted batches")
    expect_equal(stage.two.fetch(stage.id, 2)["HighWatermark"], 0, "high watermark with one follower")
    stage.three.fetch(stage.id, 1)
    stage.await_offset(1)
    expect_equal(stage.cluster.read(stage.topic), [b"first"], "committed values")
    stage.three.fetch(stage.id, 2)
    expect_equal(_produced(waiting)["ErrorCode"], 0, "acks=all")
    stage.three.fetch(stage.id, 0)
    expect_equal(stage.list_offset(), (0, 2), "high watermark after a follower went back")


def _invalid_fetches(stage):
    stage.new_topic()
    stage.append()
    expect_equal(stage.three.fetch(stage.id, 1)["ErrorCode"], _UNKNOWN_EPOCH, "a broker without a replica")
    expect_equal(stage.two.fetch(stage.id, 1, CurrentLeaderEpoch=1)["ErrorCode"], _UNKNOWN_EPOCH, "a future epoch")
    expect_equal(stage.two.fetch(stage.id, 2)["ErrorCode"], _OUT_OF_RANGE, "an offset beyond the end")
    stage.two.epoch -= 1
    expect_equal(stage.two.fetch(stage.id, 1)["ErrorCode"], _NOT_LEADER, "an old broker epoch")
    stage.two.epoch += 1
    expect_equal(stage.list_offset(), (0, 0), "high watermark after rejected fetches")


def _minimum_isr(stage):
    stage.new_topic(configs={"min.insync.replicas": 2})
    waiting = stage.send_produce(kafka_codec.batch([(None, b"waiting")]))
    stage.await_offset(1, replica=2)
    stage.two.set_fenced(True)
    stage.cluster.await_isr(stage.topic, {1})
    stage.cluster.until(
        lambda: stage.cluster.try_produce(stage.topic, [b"rejected"], timeout_ms=1)["ErrorCode"],
        _NOT_ENOUGH_REPLICAS.__eq__,
        "acks=all to be rejected",
    )
    end = stage.append() + 1
    stage.two.fetch(stage.id, end)
    expect_equal(stage.list_offset(), (0, 0), "high watermark below the minimum")
    stage.two.set_fenced(False)
    stage.fetch_until_isr(lambda: stage.two.fetch(stage.id, end), {1, 2})
    expect_equal(_produced(waiting)["ErrorCode"], 0, "the write that waited across the shrink")
    stage.await_offset(end)


def _elections(stage):
    stage.new_topic()
    batch = kafka_codec.batch(
        [(None, b"once")], producer_id=7, producer_epoch=0, sequence=0, timestamp=int(time.time() * 1000)
    )
    waiting = stage.send_produce(batch)
    stage.await_offset(1, replica=2)
    epoch = stage.elect([2, 1])["LeaderEpoch"]
    hint = {"LeaderId": 2, "LeaderEpoch": epoch}
    response = waiting.receive()
    row = response["Responses"][0]["PartitionResponses"][0]
    expect_equal((row["ErrorCode"], row["CurrentLeader"]), (_NOT_LEADER, hint), "the waiting write")
    expect_equal([node["Port"] for node in response["NodeEndpoints"]], [stage.two.port], "endpoints")
    row = stage.two.fetch(stage.id, 0)
    expect_equal((row["ErrorCode"], row["CurrentLeader"]), (_FENCED_EPOCH, hint), "a fetch in the old epoch")
    expect_equal(stage.list_offset()[0], _NOT_LEADER, "ListOffsets at a follower")

    epoch = stage.elect([1, 2])["LeaderEpoch"]
    stage.await_offset(1, replica=2)
    expect_equal(stage.list_offset(_EARLIEST), (0, 0), "the earliest offset")
    retry = stage.cluster.try_produce(stage.topic, batch, timeout_ms=1)
    expect_equal(retry["ErrorCode"], _TIMED_OUT, "a duplicate that is not committed")
    expect_equal(stage.append(), 1, "the offset after the duplicate")
    row = stage.two.fetch(stage.id, 2, _FOREVER_MS, CurrentLeaderEpoch=epoch, LastFetchedEpoch=epoch - 1)
    expect_equal(row["DivergingEpoch"], {"Epoch": 0, "EndOffset": 1}, "diverging epoch")
    for timestamp in (_LATEST, 1 << 60):
        expect_equal(stage.list_offset(timestamp)[0], _OFFSET_NOT_AVAILABLE, f"timestamp {timestamp} in a new epoch")
    stage.two.fetch(stage.id, 1, CurrentLeaderEpoch=epoch, LastFetchedEpoch=0)
    stage.await_offset(1)
    expect_equal(stage.cluster.produce(stage.topic, batch), 0, "the committed duplicate")

    stage.two.send(stage.id, {0: 2}, _FOREVER_MS, CurrentLeaderEpoch=epoch)
    stage.await_offset(2)
    stage.elect([2, 1])
    expect_equal(stage.two.receive()[0]["ErrorCode"], _FENCED_EPOCH, "the waiting fetch")


def _delete_records(stage):
    stage.new_topic()
    stage.append()
    stage.two.fetch(stage.id, 1)
    stage.await_offset(1)
    row = stage.delete_records(1, 100).receive()["Topics"][0]["Partitions"][0]
    expect_equal(row["ErrorCode"], _TIMED_OUT, "DeleteRecords without the follower")
    waiting = stage.delete_records(1, _FOREVER_MS)
    expect_equal(stage.two.fetch(stage.id, 1, LogStartOffset=1)["LogStartOffset"], 1, "the leader's log start")
    row = waiting.receive()["Topics"][0]["Partitions"][0]
    expect_equal((row["ErrorCode"], row["LowWatermark"]), (0, 1), "DeleteRecords")


@case(long=True, brokers=("pelton",))
def reads_of_followers(context):
    """Followers learn of new offsets at once, rejoin from idle sessions, and obey only the replication throttle."""
    stage = _Stage(context)
    entry = {"Entity": [{"EntityType": "client-id", "EntityName": "slow"}]}
    entry["Ops"] = [{"Key": "consumer_byte_rate", "Value": 1.0}, {"Key": "request_percentage", "Value": 1e-6}]
    stage.cluster.change("AlterClientQuotas", 1, {"Entries": [entry]})
    stage.two.connection.client_id = "slow"
    for scenario in (_idle_session, _cold_high_watermark, _throttle):
        scenario(stage)


def _idle_session(stage):
    stage.new_topic((1, 2, 3), partitions=64)

    def poll(follower, offsets=None, **fields):
        follower.send(stage.id, offsets or {}, session=True, **fields)
        return follower.receive()

    poll(stage.two, dict.fromkeys(range(64), 0))
    expect_equal([poll(stage.two), poll(stage.two)], [{}, {}], "idle responses")
    stage.two.set_fenced(True)
    stage.fetch_until_isr(lambda: poll(stage.two), {1, 3})
    poll(stage.two)
    stage.two.set_fenced(False)
    stage.fetch_until_isr(lambda: poll(stage.two), {1, 2, 3})

    stage.two.send(stage.id, {}, _FOREVER_MS, session=True)
    stage.append()
    expect_equal(batches(stage.two.receive()[0]["Records"]), [(0, 1)], "the batch of an idle partition")
    poll(stage.two, {0: 1}, HighWatermark=0)
    stage.two.send(stage.id, {}, _FOREVER_MS, session=True)
    stage.three.fetch(stage.id, 1)
    expect_equal(stage.two.receive()[0]["HighWatermark"], 1, "the new high watermark")
    stage.two.send(stage.id, {}, _FOREVER_MS, session=True)
    stage.delete_records(1, 0).receive()
    expect_equal(stage.two.receive()[0]["LogStartOffset"], 1, "the new log start")

    # A late fetch outside the session lowers the follower's offset, and the idle session restores it.
    stage.append()
    stage.cluster.until(lambda: poll(stage.two, {0: 2}, LogStartOffset=1), {}.__eq__, "an idle session")
    poll(stage.two)
    stage.two.fetch(stage.id, 1)
    poll(stage.two)
    stage.three.fetch(stage.id, 2)
    stage.await_offset(2)


def _cold_high_watermark(stage):
    """The offset is too far from both ends of the uncommitted range for its position to be in memory."""
    stage.new_topic()
    for _ in range(100):
        stage.append(bytes(20_000))
    page_cache.drop(path for folder in stage.leader.partition_dirs(stage.topic) for path in folder.glob("*.log"))
    stage.two.fetch(stage.id, 60)
    stage.await_offset(60)
    with stage.leader.connect() as consumer:
        expect_equal(batches(consumer.fetch(stage.id, 0, 58, _FOREVER_MS)["Records"]), [(58, 1), (59, 1)], "batches")


def _throttle(stage):
    stage.cluster.configure(BROKER, 1, {"leader.replication.throttled.rate": 1000})
    stage.new_topic(configs={"leader.replication.throttled.replicas": "0:1"})
    stage.append(bytes(100_000))
    stage.two.fetch(stage.id, 1)
    stage.await_offset(1)
    stage.cluster.reassign(stage.topic, [1, 2, 3])
    stage.cluster.await_replicas(stage.topic, [1, 2, 3])

    def new_replica_after_in_sync_one():
        expect(stage.two.fetch(stage.id, 0)["Records"], "the in-sync follower was held back")
        row = stage.three.fetch(stage.id, 0, 50)
        return row["ErrorCode"], bool(row["Records"])

    for _ in range(2):
        stage.cluster.until(new_replica_after_in_sync_one, (0, False).__eq__, "an empty response")
    stage.cluster.configure(TOPIC, stage.topic, {"leader.replication.throttled.replicas": None})
    stage.cluster.until(new_replica_after_in_sync_one, (0, True).__eq__, "records without the throttle")


@case(long=True, brokers=("pelton",))
def retry_below_minimum_isr(context):
    """Apache Kafka refuses such a retry, and the producer's next batch can then make the log forget the original."""
    stage = _Stage(context)
    stage.new_topic(configs={"min.insync.replicas": 2})
    now = int(time.time() * 1000)
    first, second = (
        kafka_codec.batch([(None, b"once")], producer_id=8, producer_epoch=0, sequence=sequence, timestamp=now)
        for sequence in (0, 1)
    )
    stage.cluster.produce(stage.topic, first, acks=1)
    stage.two.set_fenced(True)
    stage.cluster.await_isr(stage.topic, {1})
    expect_equal(stage.cluster.try_produce(stage.topic, second)["ErrorCode"], _NOT_ENOUGH_REPLICAS, "a new batch")
    expect_equal(stage.cluster.try_produce(stage.topic, first, timeout_ms=1)["ErrorCode"], _TIMED_OUT, "a short retry")
    retry = stage.send_produce(first)
    stage.two.set_fenced(False)
    stage.fetch_until_isr(lambda: stage.two.fetch(stage.id, 1), {1, 2})
    row = _produced(retry)
    expect_equal((row["ErrorCode"], row["BaseOffset"]), (0, 0), "the retry that waited for the commit")


@case(long=True)
def lagging_follower(context):
    """A follower that stays behind leaves the ISR, which completes the waiting write, and later returns."""
    stage = _Stage(context, {"replica.lag.time.max.ms": 1000})
    stage.new_topic()
    stage.fetch_until_isr(lambda: stage.two.fetch(stage.id, 0), {1, 2})
    stage.cluster.produce(stage.topic, [b"value"])
    stage.cluster.await_isr(stage.topic, {1})
    stage.fetch_until_isr(lambda: stage.two.fetch(stage.id, 1), {1, 2})


@case(long=True, brokers=("pelton",))
def full_receive_buffers(context):
    """More writes wait for a follower than the receive buffers hold. The follower can connect and complete them."""
    small = {"pelton.shards": 1, "queued.max.request.bytes": 1 << 20, "socket.request.max.bytes": 1 << 20}
    stage = _Stage(context, small)
    stage.new_topic()
    batch, count = kafka_codec.batch([(None, bytes(30_000))]), 400
    with contextlib.ExitStack() as stack:
        producers = [stack.enter_context(stage.send_produce(batch)) for _ in range(count)]
        stage.await_offset(count, replica=2)
        stage.cluster.until(
            lambda: metrics.value(stage.leader, "pelton_buffer_bytes"), lambda n: n == 0, "free buffers"
        )
        stage.two.connection = stack.enter_context(stage.leader.connect())
        offset = 0
        while offset < count:
            offset += len(batches(stage.two.fetch(stage.id, offset, _FOREVER_MS)["Records"]))
        stage.two.fetch(stage.id, offset)
        expect_equal({_produced(producer)["ErrorCode"] for producer in producers}, {0}, "errors")


@case(long=True, brokers=("pelton",))
def shutdown_ends_waits(context):
    """A leader that shuts down without handing over fails the writes that wait for its followers."""
    stage = _Stage(context, {"controlled.shutdown.enable": "false"})
    stage.new_topic()
    waiting = stage.send_produce(kafka_codec.batch([(None, b"value")]))
    stage.await_offset(1, replica=2)
    stage.leader.stop()
    expect_equal(_produced(waiting)["ErrorCode"], _NOT_LEADER, "the waiting write")


@case(long=True)
def share_lag_at_a_new_leader(context):
    """A group's coordinator reports no lag from its own high watermark while ListOffsets withholds that offset."""
    unreplicated = {
        "offsets.topic.replication.factor": 1,
        "share.coordinator.state.topic.replication.factor": 1,
        "share.coordinator.state.topic.min.isr": 1,
    }
    stage, group = _Stage(context, QUICK_ASSIGNMENT | unreplicated), "workers"
    stage.new_topic(configs={"min.insync.replicas": 1})
    for follower in (stage.two, stage.three):
        follower.set_fenced(True)  # The internal topics must be created on the real broker.
    stage.cluster.await_isr(stage.topic, {1})
    stage.cluster.produce(stage.topic, [b"accepted", b"unfinished"])
    with stage.leader.connect() as connection:
        configure_group(connection, group, FROM_THE_START)
        member = ShareMember(connection, group).join(stage.topic)
        member.receive(stage.id, 2)
        expect_equal(member.acknowledge(stage.id, [(0, 0, ACCEPT)]), 0, "acknowledgement")
        expect_equal(lag(connection, group, stage.topic), 1, "lag before the elections")

        stage.two.set_fenced(False)
        stage.fetch_until_isr(lambda: stage.two.fetch(stage.id, 2), {1, 2})
        stage.append()
        stage.elect([2, 1])
        epoch = stage.elect([1, 2])["LeaderEpoch"]
        stage.await_offset(3, replica=2)
        expect_equal(stage.list_offset()[0], _OFFSET_NOT_AVAILABLE, "ListOffsets in the new epoch")
        groups = [{"GroupId": group, "Topics": [{"TopicName": stage.topic, "Partitions": [0]}]}]
        response = connection.call("DescribeShareGroupOffsets", 1, {"Groups": groups})
        row = response["Groups"][0]["Topics"][0]["Partitions"][0]
        expect_equal((row["ErrorCode"], row["Lag"]), (_OFFSET_NOT_AVAILABLE, -1), "error and lag in the new epoch")

        stage.two.fetch(stage.id, 3, CurrentLeaderEpoch=epoch, LastFetchedEpoch=0)
        stage.await_offset(3)
        expect_equal(lag(connection, group, stage.topic), 2, "lag after the follower has caught up")
