"""A process that may open few files: neither silent clients nor unread answers take those that partitions need."""

import contextlib
import socket

from tests.e2e.case import case, expect, expect_equal
from tests.support import brokers, kafka_codec, wire
from tests.support.connection import Connection

_MIB = 1 << 20


def _broker(context):
    broker = context.own_unstarted()
    broker.runner = ("prlimit", "--nofile=300:300")
    return broker.start(brokers.NO_RETENTION | {"pelton.shards": 2})


@case(smoke=True, brokers=("pelton",))
def silent_clients(context):
    """200 of them leave enough for 60 partitions."""
    broker = _broker(context)
    with contextlib.ExitStack() as opened, Connection(broker.port) as connection:
        wire.metadata_brokers(connection.socket)  # it has its place, before another shard gives away all
        for _ in range(200):
            opened.enter_context(wire.connect(broker.port))
        topic_id = connection.create_topic("few", 60)
        record = kafka_codec.batch([(None, b"x")])
        for partition in range(60):
            expect_equal(connection.produce(topic_id, partition, record)["ErrorCode"], 0, f"partition {partition}")
        for partition in range(60):
            found = kafka_codec.read_batch(connection.fetch(topic_id, partition, 0)["Records"])
            expect_equal(found["base"], 0, f"partition {partition}")


def _fetch_of(topic_id, partitions):
    return {"MaxWaitMs": 0, "MinBytes": 1, "MaxBytes": 64 * _MIB, "SessionEpoch": -1, "Topics": [
        {"TopicId": topic_id, "Partitions": [
            {"Partition": partition, "FetchOffset": 0, "PartitionMaxBytes": _MIB} for partition in partitions]}]}


def _produce_to(connection, topic_id, partitions, record):
    answer = connection.call("Produce", 13, {"Acks": -1, "TimeoutMs": 10000, "TopicData": [
        {"TopicId": topic_id, "PartitionData": [
            {"Index": partition, "Records": record} for partition in range(partitions)]}]})
    errors = {each["ErrorCode"] for each in answer["Responses"][0]["PartitionResponses"]}
    expect_equal(errors, {0}, f"writing to {partitions} partitions")


def _never_reads(port):
    reader = socket.socket()
    reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    reader.connect(("127.0.0.1", port))
    reader.settimeout(20)
    return reader


@case(smoke=True, brokers=("pelton",))
def unread_answers(context):
    """Who fetches from many partitions and reads nothing keeps some of their files open, not all: others come in,
    write, read and create topics, and who wants as many partitions gets them in several answers."""
    broker = _broker(context)
    record = kafka_codec.batch([(None, b"x" * 6000)])
    many, few = 400, 20
    with contextlib.ExitStack() as opened, Connection(broker.port) as connection:
        wide, other = connection.create_topic("wide", many), connection.create_topic("other", few)
        _produce_to(connection, wide, many, record)
        _produce_to(connection, other, few, record)
        unread = opened.enter_context(Connection(over=_never_reads(broker.port)))
        for _ in range(3):
            unread.send("Fetch", 17, _fetch_of(wide, range(many)))
        unread.socket.recv(1, socket.MSG_PEEK)
        for partition in range(few):
            answer = connection.fetch(other, partition, 0)
            expect_equal((answer["ErrorCode"], len(answer["Records"])), (0, len(record)), f"partition {partition}")
        for _ in range(10):
            wire.metadata_brokers(opened.enter_context(wire.connect(broker.port, timeout=20)))
        _produce_to(connection, other, few, record)
        connection.create_topic("new", 4)
        missing, answers = set(range(many)), 0
        while missing:
            (topic,) = connection.call("Fetch", 17, _fetch_of(wide, sorted(missing)))["Responses"]
            expect_equal({each["ErrorCode"] for each in topic["Partitions"]}, {0}, "errors")
            got = {each["PartitionIndex"] for each in topic["Partitions"] if each["Records"]}
            expect(got, f"an answer without records; {len(missing)} partitions are missing")
            missing -= got
            answers += 1
        context.note(f"{many} partitions in {answers} answers")
    broker.stop()
