"""Fetch sessions are counted and bounded: who finds no slot reads without a session, and a slot is free again when its
session ends."""

import contextlib
import struct
import time

from tests.e2e.case import case, expect, expect_equal
from tests.support import kafka_codec, metrics, wire
from tests.support.connection import Connection

_SLOTS = 4
_MOST_PARTITIONS = 10_000
_PIPELINED = 40
_NOT_FOUND = 70
_YOUNG_S = 120  # Apache Kafka's min.incremental.fetch.session.eviction.ms


@case(smoke=True, brokers=("pelton",))
def slots(context):
    """Six clients and four slots. No session is evicted for a new one of the same size while it is young, and none for
    one that forgets all it asked for."""
    broker = context.measured({"max.incremental.fetch.session.cache.slots": _SLOTS, "pelton.shards": 1})
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Connection(broker.port)) for _ in range(_SLOTS + 2)]
        topic_id, record = connections[0].create_topic("slots", 2), kafka_codec.batch([(None, b"x")])
        connections[0].produce(topic_id, 0, record)
        answers = [_fetch(connection, topic_id, 0, 0, [0, 1]) for connection in connections]
        sessions = [answer["SessionId"] for answer in answers]
        expect(all(sessions[:_SLOTS]) and len(set(sessions[:_SLOTS])) == _SLOTS, f"sessions: {sessions}")
        expect_equal(sessions[_SLOTS:], [0, 0], "sessions of those who came last")
        for answer in answers:
            expect_equal([len(part["Records"] or b"") for part in answer["Responses"][0]["Partitions"]],
                         [len(record), 0], "bytes read, with a session and without")
        expect_equal(_counts(broker), (_SLOTS, 0), "sessions and evictions")
        expect_equal(metrics.total(metrics.page(broker), "kafka_fetch_session_partitions"), 2 * _SLOTS, "partitions")
        _fetch(connections[0], topic_id, sessions[0], -1, [])  # it ends
        expect_equal(_counts(broker), (_SLOTS - 1, 0), "when one has ended")
        expect_equal(_fetch(connections[1], topic_id, sessions[1], 1, [], forgotten=[0, 1])["SessionId"], 0,
                     "the session that has forgotten all")
        expect_equal(_counts(broker), (_SLOTS - 2, 0), "when another has nothing left")
        for connection in connections[_SLOTS:]:
            expect(_fetch(connection, topic_id, 0, 0, [0, 1])["SessionId"] != 0, "a slot is free, and was not given")
        expect_equal(_counts(broker), (_SLOTS, 0), "at the end")


@case(long=True)
def evictions(context):
    """Who makes room, after two minutes: of sessions that are used one for a larger session, none for one of its size;
    of those that are not, one for any. Eight slots: Apache Kafka has its cache in as many parts, which it takes in
    turns."""
    slots, settings = 8, {"max.incremental.fetch.session.cache.slots": 8, "pelton.shards": 1}
    brokers = [context.measured(settings) if context.kind == "pelton" else context.own(settings) for _ in range(2)]
    with Connection(brokers[0].port) as one, Connection(brokers[1].port) as other:
        used, unused = _Sessions(one), _Sessions(other)
        for sessions in (used, unused):
            expect(all(sessions.begin(2) for _ in range(slots)), "a free slot was not given")
            expect(not sessions.begin(3), "a young session made room")
        for _ in range(_YOUNG_S // 10):
            time.sleep(10.2)
            expect_equal(used.go_on(), slots, "sessions that go on")
        expect(not used.begin(1) and not used.begin(2), "a session that is used made room for none that is larger")
        expect(used.begin(3), "no room for a larger session")
        expect(unused.begin(1), "no room in place of a session that nobody uses")
        for sessions in (used, unused):
            expect_equal(sessions.go_on(), slots, "sessions that go on, of one more")
    if context.kind == "pelton":
        expect_equal([_counts(broker) for broker in brokers], [(slots, 1)] * 2, "sessions and evictions")


class _Sessions:
    """Of one connection."""

    def __init__(self, connection):
        self.connection, self.topic_id, self.epochs = connection, connection.create_topic("evictions", 3), {}

    def begin(self, partitions):
        session = _fetch(self.connection, self.topic_id, 0, 0, range(partitions))["SessionId"]
        if session:
            self.epochs[session] = 1
        return session

    def go_on(self):
        """How many the broker still has."""
        for session, epoch in list(self.epochs.items()):
            error = self.connection.call("Fetch", 17, {"SessionId": session, "SessionEpoch": epoch})["ErrorCode"]
            expect(error in (0, _NOT_FOUND), f"error {error}")
            self.epochs[session] += 1
            if error:
                del self.epochs[session]
        return len(self.epochs)


@case(smoke=True, brokers=("pelton",))
def large_ones_give_way(context):
    """Requests of some 40 bytes, each of which reads 10,000 partitions, many at once: another client is answered
    between them. For a partition more there is no session."""
    broker = context.own({"pelton.shards": 1})
    with Connection(broker.port, timeout=600) as large, Connection(broker.port, timeout=600) as other:
        topic = large.call("CreateTopics", 7, {"timeoutMs": 600000, "Topics": [
            {"Name": "large", "NumPartitions": _MOST_PARTITIONS, "ReplicationFactor": 1}]})["Topics"][0]
        expect_equal(topic["ErrorCode"], 0, "creating the topic")
        topic_id = topic["TopicId"]
        # One of them is not there.
        expect_equal(_fetch(large, topic_id, 0, 0, range(_MOST_PARTITIONS + 1))["SessionId"], 0, "too large a session")
        session = _fetch(large, topic_id, 0, 0, range(_MOST_PARTITIONS))["SessionId"]
        expect(session != 0, "no session of the most partitions")
        before = []
        for epoch in range(1, 5 * _PIPELINED, _PIPELINED):
            before.append(_answered_before(large.socket, other, session, epoch))
            if before[-1] < _PIPELINED // 2:
                break
        context.note(f"answers before another client's, of {_PIPELINED}: {before}")
        expect(min(before) < _PIPELINED // 2, f"another client was answered after {before} of {_PIPELINED}")
        expect_equal(_fetch(large, topic_id, session, -1, [])["SessionId"], 0, "the session's end")


def _answered_before(large, other, session, first_epoch):
    """How many of the session's pipelined requests are answered before another client's, which comes after them."""
    # A change of the isolation level makes the broker read every partition again, although none has changed.
    large.sendall(b"".join(kafka_codec.encode_request("Fetch", 17, epoch, {
        "MaxWaitMs": 0, "MinBytes": 1, "IsolationLevel": epoch % 2, "SessionId": session, "SessionEpoch": epoch})
        for epoch in range(first_epoch, first_epoch + _PIPELINED)))
    other.call("ApiVersions", 3, {"ClientSoftwareName": "other", "ClientSoftwareVersion": "1"})
    large.setblocking(False)
    answered = b""
    with contextlib.suppress(BlockingIOError):
        while True:
            answered += large.recv(1 << 16)
    large.settimeout(60)
    count = 0
    while answered:
        size = 4 + struct.unpack_from(">i", answered.ljust(4, b"\0"))[0]
        if len(answered) < size:
            wire.receive_exact(large, size - len(answered))
        answered = answered[size:]
        count += 1
    for _ in range(_PIPELINED - count):
        wire.receive(large)
    return count


def _fetch(connection, topic_id, session, epoch, partitions, forgotten=()):
    answer = connection.call("Fetch", 17, {
        "MaxWaitMs": 0, "MinBytes": 1, "SessionId": session, "SessionEpoch": epoch, "Topics": [
            {"TopicId": topic_id, "Partitions": [{"Partition": number, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20}
                                                 for number in partitions]}] if partitions else [],
        "ForgottenTopicsData": [{"TopicId": topic_id, "Partitions": list(forgotten)}] if forgotten else []})
    expect_equal(answer["ErrorCode"], 0, "error")
    return answer


def _counts(broker):
    """(sessions, evictions) of all shards."""
    page = metrics.page(broker)
    return tuple(metrics.total(page, name) for name in ("kafka_fetch_sessions", "kafka_fetch_session_evictions_total"))
