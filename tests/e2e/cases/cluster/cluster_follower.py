"""A Pelton follower copies, truncates and restarts its logs behind leaders of both kinds.

In the cases with a cluster of their own, broker 2 is the follower under test."""

import time

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import kafka_codec
from tests.support.cluster import BROKER, TOPIC, own_cluster, shared_cluster

_PAGE_CACHE = {"flush.messages": 2**63 - 1}
_REQUEST_TIMED_OUT = 7


def _now_ms():
    return int(time.time() * 1000)


def _idempotent(count, first=0):
    options = {"timestamp": _now_ms(), "producer_id": 7, "producer_epoch": 0}
    return [kafka_codec.batch([(None, b"%d" % n)], sequence=n, **options) for n in range(first, first + count)]


def _expect_duplicates(cluster, topic, batches):
    """`batches` are the first ones of the topic."""
    expect_equal([cluster.produce(topic, each) for each in batches], list(range(len(batches))), "offsets of retries")


def _delete_records(cluster, topic, offset):
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Offset": offset}]}]
    response = cluster.leader(topic).call("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": 50_000})
    expect_equal(response["Topics"][0]["Partitions"][0]["LowWatermark"], offset, "the low watermark")


def _add_follower(cluster, topic):
    cluster.reassign(topic, [1, 2])
    cluster.await_isr(topic, {1, 2})


def _starts_inside_a_batch(cluster, topic):
    cluster.create_topic(topic, [[1]])
    for _ in range(3):
        cluster.produce(topic, [b"a", b"b", b"c"])
    _delete_records(cluster, topic, 4)
    _add_follower(cluster, topic)
    expect_equal(sorted(cluster.brokers[2].stored_batches(topic)), [3, 6], "the follower's batches")
    _delete_records(cluster, topic, 5)
    cluster.move_leader(topic, 2)
    expect_equal(cluster.read(topic), [b"c", b"a", b"b", b"c"], "values at the former follower")


@case()
def a_follower_takes_over(context):
    """Followers store the leader's bytes, know its producers, and can start in the middle of a batch."""
    cluster, topic = shared_cluster(context), "follower-copies"
    cluster.create_topic(topic, [[1, 2, 3]], {"max.message.bytes": 4 << 20})
    batches = _idempotent(5)
    for batch in batches:
        cluster.produce(topic, batch)
    cluster.configure(TOPIC, topic, _PAGE_CACHE)
    cluster.produce(topic, [bytes(1_100_000)])  # This is above replica.fetch.max.bytes.
    cluster.move_leader(topic, 2)
    _expect_duplicates(cluster, topic, batches)
    cluster.await_identical(topic)
    _starts_inside_a_batch(cluster, "follower-inside-batch")


def _divergence(context, leader_kind):
    cluster = own_cluster(context, [leader_kind, "pelton"])
    other, follower = cluster.brokers.values()
    # Below min.insync.replicas the high watermark stands still, so only the tail of "committed" is a loss.
    topics = {"uncommitted": {"min.insync.replicas": 2}, "committed": _PAGE_CACHE, "no-tail": {}}
    batches = _idempotent(5)
    for topic, configs in topics.items():
        cluster.create_topic(topic, [[2, 1]], configs)
        for batch in batches:
            cluster.produce(topic, batch)
    other.stop()
    for topic in ("uncommitted", "committed"):
        cluster.await_isr(topic, {2})
        for batch in _idempotent(6, first=5):
            cluster.produce(topic, batch, acks=1)
    follower.stop()
    other.start()
    for topic in topics:
        cluster.elect(topic, unclean=True)
        cluster.produce(topic, [b"new"], acks=1)
    follower.start()
    cluster.await_in_sync()
    await_log(follower, "Truncating committed-0 to offset 5, below its high watermark 11")
    expect_equal(follower.log_file.read_text().count("below its high watermark"), 1, "reported losses")
    follower.kill9()
    follower.start()
    for topic in topics:
        cluster.move_leader(topic, 2)
        cluster.await_identical(topic)
        _expect_duplicates(cluster, topic, batches)
        expect_equal(cluster.read(topic), [b"0", b"1", b"2", b"3", b"4", b"new"], f"values of {topic}")


@case(long=True, brokers=("pelton",))
def divergence_from_pelton(context):
    """A former leader drops its tail after a clean or unclean election, and still recognizes retries after a crash."""
    _divergence(context, "pelton")


@case(long=True, brokers=("pelton",))
def divergence_from_kafka(context):
    """A former leader drops the tail that an Apache Kafka leader does not have."""
    _divergence(context, "kafka")


def _missing_offsets(context, leader_kind):
    cluster = own_cluster(context, [leader_kind, "pelton"], start=False)
    leader, follower = cluster.brokers.values()
    leader.overrides["log.cleaner.backoff.ms"] = 100
    follower.overrides["log.cleaner.backoff.ms"] = 3_600_000
    cluster.start()
    _starts_inside_a_batch(cluster, "inside-batch")

    compacted = {"cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0}
    cluster.create_topic("compacted", [[1, 2]], compacted)
    cluster.create_topic("behind", [[1, 2]])
    cluster.produce("behind", [b"old"])
    follower.stop()
    cluster.await_brokers({1})
    for value in (b"deleted", b"kept"):
        cluster.produce("behind", [value])
    _delete_records(cluster, "behind", 2)
    # Only the last batch rolls the segment. The batch of the idempotent producer remains as an empty one.
    began = _now_ms() - 60_000
    for n in range(12):
        producer = {"producer_id": 7, "producer_epoch": 0, "sequence": 0} if n == 3 else {}
        records = [(b"once" if n == 6 else b"often", b"%d" % n)]
        cluster.produce("compacted", kafka_codec.batch(records, timestamp=began + n // 11 * 5000, **producer))
    values = [b"6", b"10", b"11"]
    cluster.until(lambda: cluster.read("compacted"), lambda seen: seen == values, "compaction")
    follower.start()
    cluster.await_in_sync()
    follower.kill9()
    follower.start()
    expect_equal(sorted(follower.stored_batches("compacted")), [3, 6, 10, 11], "the follower's compacted batches")
    expect_equal(sorted(follower.stored_batches("behind")), [2], "the follower's batches after the leader's start")
    for topic, wanted in (("compacted", values), ("behind", [b"kept"])):
        cluster.move_leader(topic, 2)
        expect_equal(cluster.read(topic), wanted, f"values of {topic}")


@case(long=True, brokers=("pelton",))
def missing_offsets_at_pelton(context):
    """A follower catches up with a log that has been compacted, or whose start has passed the follower's end."""
    _missing_offsets(context, "pelton")


@case(long=True, brokers=("pelton",))
def missing_offsets_at_kafka(context):
    """A follower catches up with a log that Apache Kafka has compacted or shortened."""
    _missing_offsets(context, "kafka")


@case(long=True, brokers=("pelton",))
def a_new_partition_ends_the_long_poll(context):
    """A new partition does not wait for a fetch that the leader holds, with or without a fetch session."""
    waits = {"replica.fetch.wait.max.ms": 600_000, "replica.lag.time.max.ms": 900_000}
    cluster = own_cluster(
        context, 2, waits | {"replica.socket.timeout.ms": 900_000, "pelton.shards": 1}, start=False, session_ms=60_000
    )
    cluster.brokers[2].overrides["max.incremental.fetch.session.cache.slots"] = 0
    cluster.start()
    for topic in ("first", "second"):
        cluster.create_topic(topic, [[1, 2], [2, 1]])
        for partition in (0, 1, 0, 1):
            cluster.produce(topic, [b"value"], partition)
            cluster.await_identical(topic, partition)
        time.sleep(3)  # The fetches return to their full wait, which is longer than every deadline of this test.


@case(long=True, brokers=("pelton",))
def throttle(context):
    """The follower throttle holds back a new replica until it is lifted, but never an in-sync one."""
    cluster = own_cluster(context, 2, {"replica.fetch.max.bytes": 100_000}, session_ms=60_000)
    cluster.configure(BROKER, 2, {"follower.replication.throttled.rate": 1000})
    for topic, replicas in (("moving", [1]), ("in-sync", [1, 2])):
        cluster.create_topic(topic, [replicas], {"follower.replication.throttled.replicas": "*"})
    for _ in range(20):
        cluster.produce("moving", [bytes(90_000)])
    cluster.reassign("moving", [1, 2])
    cluster.until(lambda: cluster.brokers[2].stored_batches("moving"), bool, "the first batch")
    for _ in range(30):
        cluster.produce("in-sync", [bytes(90_000)])
    expect_equal(len(cluster.brokers[2].stored_batches("in-sync")), 30, "batches of the in-sync replica")
    expect(len(cluster.brokers[2].stored_batches("moving")) < 10, "the new replica was not throttled")
    cluster.configure(BROKER, 2, {"follower.replication.throttled.rate": None})
    cluster.await_isr("moving", {1, 2})
    cluster.await_identical("moving")


@case(long=True, brokers=("pelton",))
def slow_and_full_disk(context):
    """A follower acknowledges only durable batches. Its slow or full disk does not delay the partitions of another."""
    with mounted_disk(context) as disk:
        cluster = own_cluster(
            context, 2, {"replica.lag.time.max.ms": 600_000, "pelton.shards": 1}, start=False, session_ms=60_000
        )
        follower = cluster.brokers[2]
        follower.overrides |= {"log.dirs": f"{follower.data_dir},{disk.path}/data", "pelton.journal.bytes": 0}
        try:
            cluster.start().create_topic("t", [[1, 2], [1, 2]])
            for partition in (0, 1):
                cluster.produce("t", [b"first"], partition)
            (bad,) = [partition for partition in (0, 1) if (disk.path / f"data/t-{partition}").exists()]
            for fault in ("held-sync", "enospc-write=*.log"):
                disk.order(fault)
                result = cluster.try_produce("t", [b"waits"], bad, timeout_ms=1000)
                expect_equal(result["ErrorCode"], _REQUEST_TIMED_OUT, f"acks=all with {fault}")
                cluster.produce("t", [b"passes"], 1 - bad)
                disk.order()
                cluster.produce("t", [b"resumes"], bad)
                cluster.await_identical("t", bad)
        finally:
            disk.order()
            follower.close()
