"""The broker serves before all logs are open. A case holds one load back with a write lease (fcntl F_SETLEASE) on the
partition's segment: the worker thread then blocks in open() until the case closes the file."""

import contextlib
import fcntl
import os
import select
import signal

from tests.e2e.case import Impossible, await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import metrics
from tests.support.connection import Connection, batches
from tests.support.kafka_codec import batch

_RECORD = batch([(b"k", b"v")])
_PARTITIONS_PER_TOPIC = 1000


@contextlib.contextmanager
def _started_with_held_files(broker, paths):
    """Starts the killed broker. The loads that open these files end only after the block."""
    with contextlib.ExitStack() as stack:
        segments = [stack.enter_context(open(path, "ab")) for path in paths]
        for segment in segments:
            fcntl.fcntl(segment, fcntl.F_SETSIG, signal.SIGURG)  # The default signal, SIGIO, would end this process.
            try:
                fcntl.fcntl(segment, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            except OSError as problem:
                raise Impossible(f"the file system has no leases: {problem}") from None
        broker.start()
        await_that(
            lambda: any(fcntl.fcntl(each, fcntl.F_GETLEASE) != fcntl.F_WRLCK for each in segments), "no load has begun"
        )
        yield


def _started_with_held_load(broker, *partitions):
    return _started_with_held_files(broker, [broker.data_dir / name / f"{0:020}.log" for name in partitions])


def _killed_broker(context, overrides=None, partitions=2):
    """Returns a killed broker and the id of its topic, whose partitions hold 1 record each."""
    broker = context.measured({"pelton.shards": 1} | (overrides or {}))
    with Connection(broker.port) as connection:
        # A synced topic could have journal entries, for which the startup itself would open the segment.
        topic_id = connection.create_topic("t", partitions, {"flush.messages": 1000})
        for partition in range(partitions):
            expect_equal(connection.produce(topic_id, partition, _RECORD)["ErrorCode"], 0, "Produce")
    broker.kill9()
    return broker, topic_id


def _produce_request(topic_id, partitions):
    data = [{"Index": partition, "Records": _RECORD} for partition in partitions]
    return {"Acks": 1, "TimeoutMs": 60000, "TopicData": [{"TopicId": topic_id, "PartitionData": data}]}


@case(brokers=("pelton",))
def requests_wait_in_order(context):
    """Other partitions are served while one log is being opened. Its requests wait, and keep their order."""
    broker, topic_id = _killed_broker(context)
    with contextlib.ExitStack() as stack:
        with _started_with_held_load(broker, "t-0"):
            producer, other = (stack.enter_context(Connection(broker.port)) for _ in range(2))
            for _ in range(3):
                producer.send("Produce", 13, _produce_request(topic_id, [0]))
            expect_equal(len(batches(other.fetch(topic_id, 1, 0)["Records"])), 1, "batches of the other partition")
            expect_equal(metrics.get(broker, "/ready")[0], 200, "/ready")
            expect_equal(metrics.value(broker, "pelton_unopened_partitions"), 1, "unopened partitions")
            expect_equal(metrics.value(broker, "kafka_offline_replicas"), 0, "offline partitions")
        for offset in (1, 2, 3):
            result = producer.receive()["Responses"][0]["PartitionResponses"][0]
            expect_equal((result["ErrorCode"], result["BaseOffset"]), (0, offset), "a Produce that has waited")
    await_log(broker, "has opened 2 of 2 logs")


@case(brokers=("pelton",))
def a_small_log_passes_long_recoveries(context):
    """Requests wait for more large logs than there are threads. A long recovery opens the index, which is held."""
    large = range(6)
    broker = context.own({"pelton.shards": 1, "num.recovery.threads.per.data.dir": 1})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t", len(large) + 1, {"flush.messages": 1000})
        for partition in [*large] * 5:
            connection.produce(topic_id, partition, batch([(None, bytes(1_000_000))]))
        connection.produce(topic_id, len(large), _RECORD)
    broker.kill9()
    indexes = [broker.data_dir / f"t-{partition}" / f"{0:020}.index" for partition in large]
    with contextlib.ExitStack() as stack:
        with _started_with_held_files(broker, indexes):
            waiting, small = (stack.enter_context(Connection(broker.port)) for _ in range(2))
            waiting.send("Produce", 13, _produce_request(topic_id, large))
            expect(not select.select([waiting.socket], [], [], 0.3)[0], "the large logs have not waited")
            expect_equal(small.produce(topic_id, len(large), _RECORD)["BaseOffset"], 1, "the offset in the small log")
        results = waiting.receive()["Responses"][0]["PartitionResponses"]
        expect_equal([row["BaseOffset"] for row in results], [5] * len(large), "the offsets in the large logs")


@case(brokers=("pelton",))
def deleted_during_its_load(context):
    """The deletion waits for the load, so the load cannot touch the next topic of that name."""
    broker, topic_id = _killed_broker(context)
    with contextlib.ExitStack() as stack:
        with _started_with_held_load(broker, "t-0"):
            admin, other = (stack.enter_context(Connection(broker.port)) for _ in range(2))
            expect_equal(other.fetch(topic_id, 1, 0)["ErrorCode"], 0, "Fetch")
            admin.send("DeleteTopics", 6, {"Topics": [{"Name": "t"}], "TimeoutMs": 30000})
            expect(not select.select([admin.socket], [], [], 0.3)[0], "the deletion has not waited for the load")
        expect_equal(admin.receive()["Responses"][0]["ErrorCode"], 0, "DeleteTopics")
        expect_equal(admin.produce(admin.create_topic("t"), 0, _RECORD)["BaseOffset"], 0, "the new first offset")
    broker.stop()
    expect((broker.data_dir / ".kafka_cleanshutdown").exists(), "no clean-shutdown marker")


@case(brokers=("pelton",))
def shutdown_during_recovery(context):
    """A shutdown does not wait for queued recoveries, and does not tell Apache Kafka that their logs are clean."""
    broker, topic_id = _killed_broker(context)
    broker.overrides["num.recovery.threads.per.data.dir"] = "1"
    with _started_with_held_load(broker, "t-0"):
        expect_equal(metrics.value(broker, "pelton_unopened_partitions"), 2, "unopened partitions with 1 thread")
        os.kill(broker.pid, signal.SIGTERM)
        await_log(broker, "waits for the logs that are being opened")
    expect_equal(broker.wait(), 0, "exit code")
    expect(not (broker.data_dir / ".kafka_cleanshutdown").exists(), "the marker vouches for an unrecovered log")
    broker.start()
    await_log(broker, "has opened 2 of 2 logs")
    with Connection(broker.port) as connection:
        for partition in (0, 1):
            expect_equal(len(batches(connection.fetch(topic_id, partition, 0)["Records"])), 1, "batches")


def _write_to_all(broker, topic_ids, partitions, offset):
    with Connection(broker.port, timeout=300) as connection:
        for topic_id in topic_ids:
            results = connection.call("Produce", 13, _produce_request(topic_id, range(partitions)))["Responses"][0]
            seen = {(each["ErrorCode"], each["BaseOffset"]) for each in results["PartitionResponses"]}
            expect_equal(seen, {(0, offset)}, "error codes and offsets")


def _restarts(context, topics, partitions):
    broker = context.measured()
    with Connection(broker.port, timeout=300) as connection:
        wanted = [{"Name": f"t{each}", "NumPartitions": partitions, "ReplicationFactor": 1} for each in range(topics)]
        topic_ids = [
            connection.call("CreateTopics", 7, {"timeoutMs": 60000, "Topics": [topic]})["Topics"][0]["TopicId"]
            for topic in wanted
        ]
    _write_to_all(broker, topic_ids, partitions, 0)
    checkpoint = broker.data_dir / "recovery-point-offset-checkpoint"

    def stop():
        os.kill(broker.pid, signal.SIGTERM)
        await_that(lambda: not broker.alive(), "the broker has not stopped", seconds=600)
        expect_equal(broker.wait(), 0, "exit code")
        return sorted(line for line in checkpoint.read_text().splitlines() if line.startswith("t"))

    entries = stop()
    expect_equal(len(entries), topics * partitions, "checkpoint entries")
    broker.start()
    expect(stop() == entries, "a restart has changed the checkpoint entries")
    broker.start()
    _write_to_all(broker, topic_ids[:1], partitions, 1)
    broker.kill9()
    broker.start()
    _write_to_all(broker, topic_ids[:1], partitions, 2)
    await_equal(lambda: metrics.value(broker, "pelton_unopened_partitions"), 0, "unopened partitions", seconds=600)
    expect_equal(metrics.value(broker, "kafka_offline_replicas"), 0, "offline partitions")
    _write_to_all(broker, topic_ids[-1:], partitions, 1)
    stop()
    expect((broker.data_dir / ".kafka_cleanshutdown").exists(), "no clean-shutdown marker")


@case(brokers=("pelton",))
def restarts_with_200_partitions(context):
    """Partitions keep their records and checkpoint entries through clean shutdowns and a kill."""
    _restarts(context, 2, 100)


@case(heavy="creates 50,000 partitions", brokers=("pelton",))
def restarts_with_50000_partitions(context):
    """Partitions keep their records and checkpoint entries through clean shutdowns and a kill."""
    _restarts(context, 50, _PARTITIONS_PER_TOPIC)
