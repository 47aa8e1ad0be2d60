"""The logs of transactions: transactions that are open at startup, and compaction of both internal topics."""

import concurrent.futures
import contextlib
import itertools
import shutil
import time

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import hand_made, journals, kafka_codec, transactional
from tests.support.connection import Connection
from tests.support.transactional import Producer, checked_calls

OFFSETS, STATE = "__consumer_offsets", "__transaction_state"
ONE_PARTITION_EACH = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}


def _producer(connection, name):
    transactional.wait_for_transaction_coordinators(connection)
    transactional.call_when_ready(connection, "FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": ["group"]})
    producer = Producer(checked_calls(connection), name)
    producer.init()
    return producer


def _values(connection, topic_id):
    return [value for _, value in transactional.read_committed(connection, topic_id)]


def _stored_batches(data):
    position = 0
    while position < len(data):
        batch = kafka_codec.read_batch(data, position)
        yield position, batch
        position = batch["end"]


def _without_last_marker(broker, topic):
    """Returns the only segment of partition 0 as a power loss before the sync of its last marker leaves it."""
    (data,) = journals.stored_segments(broker.data_dir / f"{topic}-0")
    position, batch = list(_stored_batches(data))[-1]
    expect(batch["attributes"] & hand_made.CONTROL, f"{topic} does not end with a marker: {batch}")
    return {0: data[:position]}


@case(smoke=True, brokers=("pelton",))
def hanging_without_a_coordinator(context):
    """A transaction that a directory without __transaction_state leaves open is aborted, once."""
    broker, topic = context.own(), context.topic("hanging")
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(topic)
    log = hand_made.Log(int(time.time() * 1000))
    log.data(4, value=b"hanging")
    log.data(value=b"behind it")
    broker.plant({(topic, 0): log.segments})
    await_log(broker, f"{topic}-0: aborted the hanging transaction of producer 4 (epoch 0) that began at offset 0")
    for restart in (False, True):
        if restart:
            broker.kill9()
            broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_values(connection, topic_id), [b"behind it"], "the committed values")
            expect_equal(len(list(connection.read_log(topic_id))), 3, "the number of batches")


@case(smoke=True, brokers=("pelton",))
def lost_markers(context):
    """A lost marker is written again with the outcome that the coordinator proves. A live transaction stays open."""
    broker = context.own(ONE_PARTITION_EACH)
    with Connection(broker.port) as connection:
        ids = {name: connection.create_topic(name) for name in ("committed", "aborted", "live")}
        producers = {name: _producer(connection, name) for name in ids}
        for name, producer in producers.items():
            producer.produce(name, 0, name.encode())
        producers["committed"].commit_offsets("group", "live", {0: 7})
        for name in ("committed", "aborted"):
            producers[name].end(name == "committed")
            transactional.wait_until_ended(connection, name)
    broker.plant({(name, 0): _without_last_marker(broker, name) for name in ("committed", "aborted", OFFSETS)})
    with Connection(broker.port) as connection:
        await_equal(lambda: _values(connection, ids["committed"]), [b"committed"], "the committed transaction")
        await_equal(lambda: transactional.stable_offsets(connection, "group", "live", [0]), [7], "its offsets")
        await_that(lambda: not transactional.has_open_transaction(connection, ids["aborted"]), "the abort hangs")
        expect_equal(_values(connection, ids["aborted"]), [], "the aborted transaction")
        expect(transactional.has_open_transaction(connection, ids["live"]), "the live transaction was ended")
        live = producers["live"]
        live.call = checked_calls(connection)
        live.produce("live", 0, b"later")
        live.end(True)
        await_equal(lambda: _values(connection, ids["live"]), [b"live", b"later"], "the live transaction")


@case(brokers=("pelton",))
def shutdown_during_transactions(context):
    """SIGTERM with verifications and markers in flight ends cleanly, and every transaction stays atomic."""
    broker, names, partitions = context.own(), [f"producer-{number}" for number in range(4)], range(4)
    acknowledged = {name: [] for name in names}
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("busy", len(partitions))
        transactional.wait_for_transaction_coordinators(connection)

    def run(name):
        with Connection(broker.port) as connection:
            producer = Producer(checked_calls(connection), name)
            producer.init()
            # The shutdown ends the loop with an error response or a closed connection.
            with contextlib.suppress(AssertionError, OSError, EOFError):
                for number in range(100_000):
                    commit = number % 3 != 0
                    value = f"{'commit' if commit else 'abort'} {name} {number}".encode()
                    for partition in partitions:
                        producer.produce("busy", partition, value)
                    producer.end(commit)
                    acknowledged[name] += [value] if commit else []

    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        runs = [pool.submit(run, name) for name in names]
        try:
            await_that(lambda: all(len(values) >= 5 for values in acknowledged.values()), "the producers are stuck")
        finally:
            broker.stop()
        for each in runs:
            each.result()
    broker.start()
    with Connection(broker.port) as connection:
        for name in names:
            Producer(checked_calls(connection), name).init()  # This ends the interrupted transaction.
        seen = [sorted(value for _, value in transactional.read_committed(connection, topic_id, i)) for i in partitions]
        expect(not any(transactional.has_open_transaction(connection, topic_id, i) for i in partitions), "one hangs")
    expect_equal(seen, [seen[0]] * len(partitions), "the committed values of each partition")
    expect_equal(set(itertools.chain(*acknowledged.values())) - set(seen[0]), set(), "the lost commits")
    expect_equal([value for value in seen[0] if value.startswith(b"abort")], [], "the aborted values that were read")


@case(brokers=("pelton",))
def deleted_coordinator_log(context):
    """An operator may delete __transaction_state while a partition of it is offline. No transaction stays open."""
    broker = context.own({"transaction.state.log.num.partitions": 2})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("orphaned")
        producer = _producer(connection, "orphan")
        producer.produce("orphaned", 0)
        # The partition goes offline when the broker next needs a file in its directory.
        configs = [{"Name": "segment.ms", "ConfigOperation": 0, "Value": "1"}]
        resources = [{"ResourceType": 2, "ResourceName": STATE, "Configs": configs}]
        checked_calls(connection)("IncrementalAlterConfigs", 1, {"Resources": resources})
        for folder in broker.partition_dirs(STATE):
            shutil.rmtree(folder)
        other = Producer(connection.call, "other")
        await_that(lambda: other.init()["ErrorCode"] != 0, "the coordinator did not fail")
        deletion = {"Topics": [{"Name": STATE}], "TimeoutMs": 30_000}
        await_equal(lambda: transactional.error_codes(connection.call("DeleteTopics", 6, deletion)), set(), "deletion")
        await_that(lambda: not transactional.has_open_transaction(connection, topic_id), "the transaction hangs")
        expect_equal(_values(connection, topic_id), [], "the committed values")


def _stored_records(connection, topic):
    """Counts the records of partition 0 that a fetch returns, markers included."""
    topic_id = connection.call("Metadata", 12, {"Topics": [{"Name": topic}]})["Topics"][0]["TopicId"]
    return sum(batch["count"] for batch in connection.read_log(topic_id))


@case(brokers=("pelton",))
def compaction_of_internal_topics(context):
    """Compaction removes old offsets, aborted offsets, their markers and old states. A restart finds the last committed
    offset, and a transaction that was open throughout can still commit."""
    broker = context.own(ONE_PARTITION_EACH | {"log.cleaner.backoff.ms": 20})
    with Connection(broker.port) as connection:
        connection.create_topic("input", 2)
        busy, slow = _producer(connection, "busy"), _producer(connection, "slow")
        settings = {"segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0"}
        configs = [{"Name": key, "ConfigOperation": 0, "Value": value} for key, value in settings.items()]
        resources = [{"ResourceType": 2, "ResourceName": topic, "Configs": configs} for topic in (OFFSETS, STATE)]
        checked_calls(connection)("IncrementalAlterConfigs", 1, {"Resources": resources})
        aborted = itertools.count(1000)

        def abort_one():
            busy.commit_offsets("group", "input", {0: next(aborted)})
            busy.end(False)

        for offset in range(20):
            busy.commit_offsets("group", "input", {0: offset})
            busy.end(True)
            abort_one()

        def is_compacted():
            abort_one()  # A marker goes only in a later round than its records, and a round needs new records.
            time.sleep(0.1)
            return _stored_records(connection, OFFSETS) < 20 and _stored_records(connection, STATE) < 20

        await_that(is_compacted, "the internal topics were not compacted")
        slow.commit_offsets("group", "input", {1: 5})
        for _ in range(5):
            abort_one()
            time.sleep(0.03)
        transactional.wait_until_ended(connection, "busy")
    broker.kill9()
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(transactional.stable_offsets(connection, "group", "input", [0, 1]), [19, None], "the offsets")
        expect_equal(transactional.describe(connection, "busy")["ProducerEpoch"], busy.epoch, "the epoch")
        slow.call = checked_calls(connection)
        slow.end(True)
        await_equal(lambda: transactional.stable_offsets(connection, "group", "input", [0, 1]), [19, 5], "the offsets")
