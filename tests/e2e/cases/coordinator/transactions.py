"""Transactions as partitions see them: read_committed readers, late batches and kafka-transactions.sh."""

import time

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import hand_made, kafka_codec, kafka_tools, transactional
from tests.support.connection import Connection
from tests.support.transactional import Producer, checked_calls, error_codes

OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, TRANSACTION_ABORTABLE = 45, 47, 48, 120


def _log():
    """Returns a log, its committed values, and all its values."""
    log = hand_made.Log(int(time.time() * 1000) - 60_000)
    committed, everything = [], []

    def write(value, producer=-1, commits=True, codec="none"):
        log.data(producer, count=2, value=value.encode(), codec=codec)
        everything.extend([value] * 2)
        committed.extend([value] * 2 if commits else [])

    write("plain")
    write("committed", 1001)
    write("aborted", 1002, commits=False)
    log.roll()
    write("committed too", 1001, codec="gzip")
    log.marker(1002, hand_made.ABORT)
    write("committed after an abort", 1002)
    log.marker(1001, hand_made.COMMIT)
    log.roll()
    write("aborted again", 1003, commits=False)
    log.marker(1002, hand_made.COMMIT)
    write("plain at the end")
    log.marker(1003, hand_made.ABORT)
    return log, committed, everything


def _producer(connection, name):
    transactional.wait_for_transaction_coordinators(connection)
    producer = Producer(checked_calls(connection), name)
    producer.init()
    return producer


def _consume(broker, topic, isolation, count):
    out = kafka_tools.run("kafka-console-consumer", "--bootstrap-server", broker.bootstrap, "--topic", topic,
                          "--isolation-level", isolation, "--from-beginning", "--max-messages", count,
                          "--timeout-ms", 8000, check=False).stdout
    return out.splitlines()


@case(smoke=True)
def read_committed(context):
    """The Java consumer gets exactly the committed records, and with read_uncommitted all of them; kept after
    an orderly stop and a kill."""
    broker, topic = context.own(), context.topic("transactions")
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(topic, 1, {"index.interval.bytes": 100})
    log, committed, everything = _log()
    broker.plant({(topic, 0): log.segments})
    with Connection(broker.port) as connection:
        connection.wait_for_leader(topic_id)
        _producer(connection, "open").produce(topic, 0, b"open")
        connection.produce(topic_id, 0, kafka_codec.batch([(None, b"behind it")], timestamp=log.now))
    everything += ["open", "behind it"]
    for stop in (None, broker.stop, broker.kill9):
        if stop is not None:
            stop()
            broker.start()
        with Connection(broker.port) as connection:
            connection.wait_for_leader(topic_id)
        # One more than there are: it must not come.
        expect_equal(_consume(broker, topic, "read_committed", len(committed) + 1), committed, "read_committed")
        expect_equal(_consume(broker, topic, "read_uncommitted", len(everything)), everything, "read_uncommitted")


def _end_offsets(connection, topic):
    """Returns the latest offset for read_uncommitted and for read_committed."""
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "CurrentLeaderEpoch": -1, "Timestamp": -1}]}]
    responses = (connection.call("ListOffsets", 7, {"ReplicaId": -1, "IsolationLevel": level, "Topics": topics})
                 for level in (0, 1))
    return tuple(response["Topics"][0]["Partitions"][0]["Offset"] for response in responses)


def _producers(connection, topic):
    """Maps each producer id to its epoch, last sequence and the start of its open transaction."""
    described = connection.call("DescribeProducers", 0, {"Topics": [{"Name": topic, "PartitionIndexes": [0]}]})
    return {row["ProducerId"]: (row["ProducerEpoch"], row["LastSequence"], row["CurrentTxnStartOffset"])
            for row in described["Topics"][0]["Partitions"][0]["ActiveProducers"]}


def _values(connection, topic_id):
    return [value for _, value in transactional.read_committed(connection, topic_id)]


@case(smoke=True)
def readers(context):
    """Fetch, ListOffsets and DescribeProducers follow two interleaved transactions."""
    topic = context.topic("readers")
    with Connection(context.shared().port) as connection:
        topic_id = connection.create_topic(topic)
        first, second = _producer(connection, f"{topic}-first"), _producer(connection, f"{topic}-second")
        first.produce(topic, 0, b"aborted")
        second.produce(topic, 0, b"committed")
        first.produce(topic, 0, b"aborted too")
        expect_equal(_end_offsets(connection, topic), (3, 0), "the end offsets with two open transactions")
        expect_equal(_producers(connection, topic), {first.id: (0, 1, 0), second.id: (0, 0, 1)}, "the producers")
        first.end(False)
        await_equal(lambda: _end_offsets(connection, topic), (4, 1), "the end offsets after the abort")
        expect_equal(_values(connection, topic_id), [], "the values after the abort")
        second.end(True)
        await_equal(lambda: _end_offsets(connection, topic), (5, 5), "the end offsets after the commit")
        expect_equal(_values(connection, topic_id), [b"committed"], "the values after the commit")
        expect_equal(_producers(connection, topic), {first.id: (1, -1, -1), second.id: (1, -1, -1)}, "the producers")


@case(smoke=True)
def late_batches(context):
    """A batch that arrives after the end of its transaction is rejected with both protocols, and opens nothing."""
    topic = context.topic("late")
    with Connection(context.shared().port) as connection:
        connection.create_topic(topic)
        old, new = _producer(connection, f"{topic}-old"), _producer(connection, f"{topic}-new")
        old.add_partitions({topic: [0]})
        old.produce(topic, 0, version=11)
        old.end(False, version=4)
        new.produce(topic, 0)
        new.end(False)
        for producer in (old, new):
            transactional.wait_until_ended(connection, producer.name)
            producer.call = connection.call
        for response, error, what in (
            (old.produce(topic, 0, version=10), INVALID_TXN_STATE, "a late batch of version 10"),
            (old.produce(topic, 0, version=11), TRANSACTION_ABORTABLE, "a late batch of version 11"),
            (new.produce(topic, 0, producer_epoch=0, sequence=1), INVALID_PRODUCER_EPOCH, "a late batch of version 12"),
        ):
            expect_equal(error_codes(response), {error}, what)
        expect_equal(_end_offsets(connection, topic), (4, 4), "the end offsets")
        expect_equal(error_codes(new.produce(topic, 0, sequence=1)), {OUT_OF_ORDER_SEQUENCE_NUMBER}, "a gap")


@case()
def tool_aborts_a_hanging_transaction(context):
    """Without verification a client can leave a transaction hanging. kafka-transactions.sh shows and aborts it."""
    broker, topic = context.own({"transaction.partition.verification.enable": "false"}), context.topic("hanging")

    def tool(*arguments):
        return kafka_tools.run("kafka-transactions", "--bootstrap-server", broker.bootstrap, *arguments).stdout

    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(topic)
        producer = _producer(connection, "careless")
        producer.produce(topic, 0, version=11, timestamp=int(time.time() * 1000) - 3_600_000)
        expect_equal(_end_offsets(connection, topic), (1, 0), "the end offsets")
        found = tool("find-hanging", "--topic", topic, "--partition", 0, "--max-transaction-timeout", 15)
        rows = [line.split()[:3] for line in found.splitlines()]
        expect([topic, "0", str(producer.id)] in rows, f"find-hanging does not list the transaction: {found}")
        tool("abort", "--topic", topic, "--partition", 0, "--start-offset", 0)
        expect_equal(_end_offsets(connection, topic), (2, 2), "the end offsets after the abort")
        expect_equal(_values(connection, topic_id), [], "the committed values")


@case(smoke=True)
def pending_offset_in_a_large_fetch(context):
    """OffsetFetch takes several steps for this many partitions, and an unstable first row hides none of the others."""
    topic, count = context.topic("pending"), 9000
    with Connection(context.shared().port) as connection:
        connection.create_topic(topic, 1)
        transactional.call_when_ready(connection, "FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [topic]})
        transactional.stable_offsets(connection, topic, topic, [0])
        producer = _producer(connection, topic)
        producer.commit_offsets(topic, topic, {0: 5})
        offsets = transactional.stable_offsets(connection, topic, topic, range(count))
        producer.end(False)
    expect_equal((offsets[0], set(offsets[1:]), len(offsets)), (None, {-1}, count), "the offsets")
