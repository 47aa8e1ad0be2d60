"""How record bytes leave the broker, told by the kernel and not by our own counters: 48 MB out of the page cache by
each way of pelton.fetch.send.path, every byte compared, and once by Apache Kafka's consumer."""

import os
import struct

from tests.e2e.case import case, expect, expect_equal
from tests.e2e.moved import NO_VERIFIER, traced
from tests.support import kafka_codec, kafka_tools
from tests.support.connection import Connection
from tests.support.known_log import KnownLog

_RECORD, _PER_BATCH, _DISTINCT, _BATCHES = 1024, 64, 24, 768
_RECORDS = _BATCHES * _PER_BATCH
_TOTAL = _RECORDS * _RECORD  # 48 MiB of values; the file is a little longer
# What the broker may read and write besides: heads of batches when it looks an offset up, and answers' own fields.
_LITTLE = _TOTAL // 100


@case(smoke=True, brokers=("pelton",))
def sendfile(context):
    """All of it by sendfile, none of it through the broker's memory."""
    moved = _fetched(context, "sendfile")
    expect(moved.sendfile >= _TOTAL, f"sendfile moved too little: {moved}")
    _expect_zero_copy(moved)


@case(smoke=True, brokers=("pelton",))
def splice(context):
    """All of it from file to pipe and from pipe to socket, none of it through the broker's memory."""
    moved = _fetched(context, "splice")
    expect(moved.splice >= _TOTAL and moved.pipe_fill >= _TOTAL, f"splices moved too little: {moved}")
    expect_equal(moved.sendfile, 0, f"by sendfile, of {moved}")
    _expect_zero_copy(moved)


@case(smoke=True, brokers=("pelton",))
def auto(context):
    """What lies in the page cache goes by sendfile, also to who reads committed records only."""
    moved = _fetched(context, "auto", isolation=1)
    _expect_sendfile(moved, _TOTAL)
    _expect_zero_copy(moved)


@case(smoke=True, brokers=("pelton",))
def auto_as_on_older_kernels(context):
    """The same without cachestat: the segment is mapped for mincore, and still not read."""
    moved = _fetched(context, "auto", probe="mincore")
    _expect_sendfile(moved, _TOTAL)
    expect(moved.mapped > 0, f"nothing was mapped to be asked about: {moved}")
    expect(moved.read + moved.ring_read + moved.written < _LITTLE, f"through the broker's memory: {moved}")


@case(smoke=True, brokers=("pelton",))
def copy(context):
    """The contrary, which shows that the others' proof can fail: all of it is read, and sent from memory."""
    moved = _fetched(context, "copy")
    expect(moved.read + moved.ring_read >= _TOTAL, f"too little was read: {moved}")
    expect(moved.written >= _TOTAL, f"too little was sent from memory: {moved}")
    expect_equal((moved.sendfile, moved.splice, moved.pipe_fill), (0, 0, 0), f"by other ways, of {moved}")


@case()
def java_consumer(context):
    """Apache Kafka's consumer reads the 48 MB, from either broker, and no record goes through the broker's memory."""
    broker = context.own(NO_VERIFIER)
    topic, _, _ = _written(context, broker)

    def consume():
        done = kafka_tools.run("kafka-consumer-perf-test", "--bootstrap-server", broker.bootstrap, "--topic", topic,
                               "--num-records", _RECORDS, "--timeout", 30000, "--reporting-interval", 60000)
        row = done.stdout.strip().splitlines()[-1].split(", ")
        expect_equal((float(row[2]), int(row[4])), (_TOTAL / (1 << 20), _RECORDS), "MB and records consumed")

    moved = traced(context, broker, topic, consume)
    _expect_sendfile(moved, _TOTAL)
    _expect_zero_copy(moved)


@case(smoke=True, brokers=("pelton",))
def of_three_shards(context):
    """One answer has records of six partitions, which lie on three shards: from each of their files by sendfile."""
    broker = context.own(NO_VERIFIER | {"pelton.shards": 3})
    topic = context.topic("send-paths")
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(topic, 6)
        logs = [KnownLog(connection, topic_id, 10, number, seed=number) for number in range(6)]
        answers = []
        moved = traced(context, broker, topic, lambda: answers.append(connection.call("Fetch", 17, {
            "MaxWaitMs": 0, "MinBytes": 1, "SessionEpoch": -1, "Topics": [{"TopicId": topic_id, "Partitions": [
                {"Partition": number, "FetchOffset": 0, "PartitionMaxBytes": 1 << 24} for number in range(6)]}]})))
    records = {part["PartitionIndex"]: part["Records"] for part in answers[0]["Responses"][0]["Partitions"]}
    expect(all(records[log.partition] == log.stored for log in logs), "wrong bytes")
    _expect_sendfile(moved, sum(len(log.stored) for log in logs))
    _expect_zero_copy(moved)


def _expect_sendfile(moved, total):
    """`auto` copies the last KB of a range that met a full socket, as it does small ranges: they are in `written`."""
    expect(moved.sendfile + moved.written >= total, f"sendfile moved too little: {moved}")


def _expect_zero_copy(moved):
    expect(moved.read < _LITTLE and moved.mapped == 0, f"the segment was read: {moved}")
    expect(moved.ring_read < _LITTLE, f"io_uring read: {moved}")
    expect(moved.written < _LITTLE, f"sent from memory: {moved}")


def _fetched(context, path, isolation=0, probe="auto"):
    """48 MB by one connection, compared; how they went."""
    settings = {"pelton.fetch.send.path": path, "pelton.page.cache.probe": probe, "pelton.shards": 2}
    broker = context.own(NO_VERIFIER | settings)
    topic, topic_id, wanted = _written(context, broker)
    with Connection(broker.port) as connection:
        moved = traced(context, broker, topic, lambda: _expect_bytes(connection, topic_id, wanted, isolation))
    return moved


def _written(context, broker):
    """A topic of 48 MB: its name, its id, and the bytes that a reader must get."""
    topic = context.topic("send-paths")
    batches = [kafka_codec.batch([(None, os.urandom(_RECORD)) for _ in range(_PER_BATCH)]) for _ in range(_DISTINCT)]
    wanted = bytearray()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(topic)
        for number in range(_BATCHES):
            batch = batches[number % _DISTINCT]
            base = number * _PER_BATCH
            answer = connection.produce(topic_id, 0, batch)
            expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, base), "produced")
            # The broker writes the offset and the leader epoch; no checksum covers them.
            wanted += struct.pack(">q", base) + batch[8:12] + struct.pack(">i", 0) + batch[16:]
    return topic, topic_id, bytes(wanted)


def _expect_bytes(connection, topic_id, wanted, isolation):
    """Replies of 1 MiB from the first offset to the last; each is the file from there on, and may end within a
    batch."""
    size = len(wanted) // _BATCHES
    position = 0
    while position < len(wanted):
        answer = connection.fetch(topic_id, 0, position // size * _PER_BATCH, max_wait=0, isolation=isolation)
        expect_equal(answer["ErrorCode"], 0, "error")
        got = answer["Records"]
        expect(len(got) >= size, f"only {len(got)} bytes at {position}")
        expect(got == wanted[position:position + len(got)], f"wrong bytes within {len(got)} at {position}")
        position += len(got) // size * size
