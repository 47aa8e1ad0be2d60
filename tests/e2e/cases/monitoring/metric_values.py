"""The values of the metrics for topics, disks, limits, transactions, logins and throttling."""

import contextlib
import os
import shutil
import time

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import alerts, kafka_codec, metrics, sasl, transactional
from tests.support.connection import Connection, batches
from tests.support.secured import Secured, set_quotas

_PELTON = ("pelton",)
_COUNTERS = ("in_bytes", "in_records", "out_bytes", "out_records")
_BATCH = kafka_codec.batch([(b"k", b"v")] * 10)


def _traffic(broker, topic=None):
    """Returns the four counters of a topic, or those of the broker."""
    page = metrics.page(broker)
    if topic is None:
        return [metrics.total(page, f"kafka_{name}_total") for name in _COUNTERS]
    return [metrics.total(page, f"kafka_topic_{name}_total", topic=topic) for name in _COUNTERS]


def _fetch(connection, topic_id, offsets, partition_bytes=1 << 20, **fields):
    """`offsets` maps partitions to offsets. Returns the records of each partition in the response."""
    rows = [
        {"Partition": index, "FetchOffset": offset, "PartitionMaxBytes": partition_bytes}
        for index, offset in offsets.items()
    ]
    body = {"MaxWaitMs": 0, "SessionEpoch": -1, "Topics": [{"TopicId": topic_id, "Partitions": rows}]} | fields
    responses = connection.call("Fetch", 17, body)["Responses"]
    return {row["PartitionIndex"]: row["Records"] for topic in responses for row in topic["Partitions"]}


def _create_without_waiting(connection, partitions_by_name):
    topics = [{"Name": name, "NumPartitions": n, "ReplicationFactor": 1} for name, n in partitions_by_name.items()]
    created = connection.call("CreateTopics", 7, {"timeoutMs": 600_000, "Topics": topics})["Topics"]
    expect_equal({topic["ErrorCode"] for topic in created}, {0}, "CreateTopics")
    return {topic["Name"]: topic["TopicId"] for topic in created}


@case(brokers=_PELTON, smoke=True)
def topic_traffic(context):
    """Only appended batches and sent records count, on whichever shard. The series end with their topic."""
    broker = context.measured({"pelton.shards": 2})
    size = len(_BATCH)
    with Connection(broker.port) as connection:
        topic, idle = connection.create_topic("t", 4), connection.create_topic("idle")
        for partition in range(4):
            connection.produce(topic, partition, _BATCH)
        expect(connection.produce(topic, 0, _BATCH[:-1] + b"x")["ErrorCode"] != 0, "a corrupt batch was accepted")
        expect_equal(_traffic(broker, "t"), [4 * size, 40, 0, 0], "after the produces")
        _fetch(connection, topic, dict.fromkeys(range(4), 0), MinBytes=1 << 20, MaxWaitMs=20)
        expect_equal(_traffic(broker, "t"), [4 * size, 40, 4 * size, 40], "after a fetch that read twice")
        _fetch(connection, topic, dict.fromkeys(range(4), 0), MaxBytes=size)
        expect_equal(_traffic(broker, "t")[2:], [5 * size, 50], "after a response that had room for one batch")
        expect_equal(_traffic(broker, "idle"), [0] * 4, "another topic")

        producer = transactional.checked_calls(connection)("InitProducerId", 4, {"TransactionalId": None})
        repeated = kafka_codec.batch([(b"k", b"v")], producer_id=producer["ProducerId"], producer_epoch=0, sequence=0)
        expect_equal([connection.produce(idle, 0, repeated)["BaseOffset"] for _ in range(2)], [0, 0], "offsets")
        expect_equal(_traffic(broker, "idle"), [len(repeated), 1, 0, 0], "after a duplicate")

        connection.call("DeleteTopics", 6, {"TimeoutMs": 60_000, "Topics": [{"Name": "t"}]})
        expect('topic="t"' not in metrics.text(broker), "a deleted topic has series")
        expect_equal(_traffic(broker), [4 * size + len(repeated), 41, 5 * size, 50], "the broker's totals")
        connection.create_topic("t")
        expect_equal(_traffic(broker, "t"), [0] * 4, "a new topic with the same name")


@case(brokers=_PELTON)
def lagging_consumers(context):
    """Responses that end at a byte limit or with a segment count exactly, however the records differ in size."""
    broker = context.measured({"pelton.shards": 2})
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(Connection(broker.port)) for _ in range(3)]
        topic = readers[0].create_topic("t", 1, {"segment.bytes": 1 << 20})
        sizes = [(50, 1)] * 40 + [(1, 200_000)] * 12 + [(7, 300)] * 30
        for count, size in sizes:
            readers[0].produce(topic, 0, kafka_codec.batch([(None, bytes(size))] * count))
        expect(len(broker.segments("t")) > 2, "the log has too few segments")
        end, sent, offsets = sum(count for count, _ in sizes), 0, [0] * len(readers)
        while min(offsets) < end:
            for number, (reader, limit) in enumerate(zip(readers, (1, 5_000, 500_000), strict=True)):
                if data := _fetch(reader, topic, {0: offsets[number]}, limit)[0]:
                    sent += len(data)
                    offsets[number] = sum(batches(data)[-1])
        expect_equal(_traffic(broker, "t")[1:], [end, sent, 3 * end], "records in, bytes out and records out")


@case(brokers=_PELTON)
def migrating_consumer(context):
    """A response counts exactly although its connection moves to another shard before the next fetch."""
    broker = context.measured({"pelton.shards": 3})
    with Connection(broker.port) as connection:
        topic = connection.create_topic("t", 3)
        for _ in range(50):
            for partition in range(3):
                connection.produce(topic, partition, _BATCH)
        moved = metrics.value(broker, "pelton_connections_moved_total")
        for partition in range(3):
            for offset in range(0, 500, 10):
                _fetch(connection, topic, {partition: offset}, len(_BATCH))
        expect(metrics.value(broker, "pelton_connections_moved_total") > moved, "the connection has not migrated")
        expect_equal(_traffic(broker, "t")[3], 1500, "records out")


@case(brokers=_PELTON)
def seeks_and_many_readers(context):
    """Skipped records do not count. The estimate for more than 16 lagging readers is right for equal batches."""
    broker = context.measured()
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(Connection(broker.port)) for _ in range(20)]
        topic = readers[0].create_topic("t")
        for _ in range(8):
            readers[0].produce(topic, 0, _BATCH)
        for offset in (0, 70):
            _fetch(readers[0], topic, {0: offset}, len(_BATCH))
        expect_equal(_traffic(broker, "t")[3], 20, "records out after a seek")
        for offset in (0, 40):
            for reader in readers:
                _fetch(reader, topic, {0: offset}, 4 * len(_BATCH))
        expect_equal(_traffic(broker, "t")[3], 20 + 20 * 80, "records out after 20 readers")


@case(brokers=_PELTON)
def reopened_log(context):
    """The counters continue when a log is loaded again."""
    broker = context.measured()
    with Connection(broker.port) as connection:
        topic = connection.create_topic("t", 2)
        connection.produce(topic, 0, _BATCH)
    broker.stop()
    aside = (broker.data_dir / "t-0").rename(context.folder("aside") / "t-0")
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal([connection.produce(topic, each, _BATCH)["ErrorCode"] for each in (0, 1)], [56, 0], "errors")
        expect_equal(_traffic(broker, "t")[1], 10, "records in while a partition is offline")
        aside.rename(broker.data_dir / "t-0")
        await_log(broker, "is online again")
        await_equal(lambda: connection.produce(topic, 0, _BATCH)["ErrorCode"], 0, "produce")
        _fetch(connection, topic, {0: 0})
        expect_equal(_traffic(broker, "t")[1::2], [20, 20], "records in and out")


@case(brokers=_PELTON)
def disks_and_limits(context):
    """Each log directory has series, and one that is offline has no size."""
    good, bad = (context.folder(name).resolve() for name in ("good", "bad"))
    broker = context.measured({"log.dirs": f"{good},{bad}", "pelton.memory.bytes": 256 << 20})
    page = metrics.page(broker)
    size = shutil.disk_usage(good).total
    for directory in (str(good), str(bad)):
        expect_equal(metrics.total(page, "kafka_log_directory_online", directory=directory), 1, directory)
        expect_equal(metrics.total(page, "kafka_log_directory_size_bytes", directory=directory), size, "the size")
        expect(0 < metrics.total(page, "kafka_log_directory_free_bytes", directory=directory) < size, "free space")
    expect_equal(metrics.total(page, "pelton_memory_limit_bytes"), 256 << 20, "the memory limit")
    expect(0 < metrics.total(page, "pelton_cpu_limit_cores") <= len(os.sched_getaffinity(0)), "the CPU limit")
    broker.stop()
    shutil.rmtree(bad)
    bad.touch()
    page = metrics.page(broker.start())
    expect_equal(metrics.total(page, "kafka_log_directory_online", directory=str(bad)), 0, "an offline directory")
    expect_equal(list(metrics.select(page, "kafka_log_directory_free_bytes")), [(("directory", str(good)),)], "series")


@case(brokers=_PELTON)
def transactions(context):
    """Commits, aborts and timeouts are counted, and an open transaction has an age."""
    broker = context.measured({"transaction.state.log.num.partitions": 3})

    def counts():
        page = metrics.page(broker)
        names = ("open", "committed_total", "aborted_total", "timed_out_total")
        return [metrics.total(page, f"kafka_transactions_{name}") for name in names]

    with Connection(broker.port) as connection:
        connection.create_topic("t")
        transactional.wait_for_transaction_coordinators(connection)
        producers = [transactional.Producer(transactional.checked_calls(connection), name) for name in "abc"]
        began = time.time()
        for producer, timeout in zip(producers, (600_000, 600_000, 1), strict=True):
            producer.init(TransactionTimeoutMs=timeout)
            producer.add_partitions({"t": [0]})
        await_equal(counts, [2, 0, 1, 1], "open, committed, aborted and timed out")

        def oldest():
            return max(metrics.select(metrics.page(broker), "pelton_transaction_oldest_open_seconds").values())

        await_that(lambda: 0 < oldest() <= time.time() - began + 1, "the open transactions have a wrong age")
        producers[0].end(commit=True, version=3)
        producers[1].end(commit=False, version=3)
        await_equal(counts, [0, 1, 2, 1], "open, committed, aborted and timed out")
        expect_equal(oldest(), 0, "the age without an open transaction")
        expect_equal(_traffic(broker, "t")[1], 3, "the markers")


@case(brokers=_PELTON)
def logins_and_throttling(context):
    """Logins and throttle times add up, and the records that a quota withholds do not count as sent."""
    site = Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN]).start(metrics.listener())
    healthy = alerts.scrape(site.broker)
    expect(not site.can_log_in("alice", secret="wrong"), "a wrong password was accepted")
    with site.admin() as admin, site.connect("alice") as first, site.connect("alice") as second:
        topic = admin.create_topic("t")
        admin.produce(topic, 0, _BATCH)
        set_quotas(admin, {"user": "alice"}, {"consumer_byte_rate": 1})
        rows = [{"TopicId": topic, "Partitions": [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20}]}]
        responses = [each.call("Fetch", 17, {"SessionEpoch": -1, "Topics": rows}) for each in (first, second)]
    expect_equal([len(response["Responses"]) for response in responses], [1, 0], "topics in the responses")
    expect_equal(_traffic(site.broker, "t")[2:], [len(_BATCH), 10], "bytes and records out")
    alerts.expect_firing(["PeltonLoginsFailing", "PeltonClientsThrottled"], healthy, alerts.scrape(site.broker))
    page = metrics.page(site.broker)
    logins = [metrics.total(page, "pelton_sasl_authentications_total", result=each) for each in ("success", "failure")]
    expect_equal(logins, [2, 1], "successful and failed logins")
    expect_equal(metrics.total(page, "pelton_throttled_requests_total"), 2, "throttled requests")
    throttle_ms = sum(response["ThrottleTimeMs"] for response in responses)
    expect_equal(metrics.total(page, "pelton_throttle_milliseconds_total"), throttle_ms, "the throttle time")
    for api, wanted in (("Fetch", [2, throttle_ms / 1000]), ("Produce", [0, 0])):
        names = ("kafka_requests_throttled_total", "kafka_request_throttle_seconds_total")
        expect_equal([metrics.total(page, name, request=api) for name in names], wanted, f"throttling of {api}")


@case(brokers=_PELTON)
def long_group_name(context):
    """Each offset repeats its group's name, so long names reach the page's size limit with few offsets."""
    broker = context.measured({"pelton.shards": 1, "offsets.topic.num.partitions": 1})
    group = "g" * 32_000
    with Connection(broker.port) as connection:
        connection.create_topic("t", 140)
        call = transactional.checked_calls(connection)
        call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})
        for first in range(0, 140, 20):
            rows = [{"PartitionIndex": index, "CommittedOffset": 0} for index in range(first, first + 20)]
            topics = [{"Name": "t", "Partitions": rows}]
            call("OffsetCommit", 8, {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": topics})
    omitted = 140 - (4 << 20) // len(group)
    expect(f'pelton_metrics_left_out{{shard="0"}} {omitted}\n' in metrics.text(broker), "the omitted offsets")


@case(brokers=_PELTON, heavy="its 10,000 topics delay the syncs of other cases")
def beyond_the_limits(context):
    """A topic's counters include partitions that the page omits, and the totals include the topics that it omits."""
    broker = context.measured({"pelton.shards": 1})
    with Connection(broker.port, timeout=600) as connection:
        ids = _create_without_waiting(connection, {"a": 2})
        for first in range(0, 10_000, 2_000):
            ids |= _create_without_waiting(connection, {f"t{n:05}": 1 for n in range(first, first + 2_000)})
        for name in ("t09998", "t09999"):
            expect_equal(connection.produce(ids[name], 0, _BATCH)["ErrorCode"], 0, "produce")
    page = metrics.page(broker)
    expect_equal(metrics.select(page, "kafka_log_end_offset", topic="t09998"), {}, "an omitted partition")
    expect_equal(metrics.total(page, "kafka_topic_in_records_total", topic="t09998"), 10, "its topic")
    expect_equal(len(metrics.select(page, "kafka_topic_in_records_total")), 10_000, "topics with series")
    expect_equal(metrics.total(page, "pelton_metrics_topics_left_out"), 1, "omitted topics")
    expect_equal(metrics.total(page, "kafka_in_records_total"), 20, "the broker's total")
