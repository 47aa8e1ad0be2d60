"""ShareFetch across shards: waiting members, limits, migrating sessions and offsets that are reset."""

import contextlib
import select
import socket

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import kafka_codec, metrics
from tests.support.connection import Connection
from tests.support.share_member import ACCEPT, FROM_THE_START, QUICK_ASSIGNMENT, ShareMember, configure_group
from tests.support.transactional import call_when_ready, error_codes, retry

_PELTON = ("pelton",)
_TOPIC, _GROUP = "jobs", "workers"
_SETTINGS = QUICK_ASSIGNMENT | {"pelton.shards": 3}
_PARTITIONS = 6


def _prepare(connection, partitions=_PARTITIONS):
    topic_id = connection.create_topic(_TOPIC, partitions)
    configure_group(connection, _GROUP, FROM_THE_START)
    return topic_id, ShareMember(connection, _GROUP).join(_TOPIC)


def _produce(connection, topic_id, partition, count=1, size=1):
    result = connection.produce(topic_id, partition, kafka_codec.batch([(None, b"x" * size)] * count))
    expect_equal(result["ErrorCode"], 0, "error of Produce")


def _send_fetch(member, topic_id, **fields):
    """Sends a fetch of all partitions in record limit mode, which waits for longer than the case."""
    topics = [{"TopicId": topic_id, "Partitions": [{"PartitionIndex": index} for index in range(_PARTITIONS)]}]
    body = {"GroupId": _GROUP, "MemberId": member.id, "ShareSessionEpoch": member.session_epoch, "Topics": topics}
    limits = {"MaxWaitMs": 300_000, "MinBytes": 1, "MaxBytes": 1 << 20, "MaxRecords": 1, "ShareAcquireMode": 1}
    member.connection.send("ShareFetch", 2, body | limits | fields)
    member.session_epoch += 1


def _receive(member):
    """Returns the partition and offset of each acquired record."""
    response = member.connection.receive()
    expect(not error_codes(response), f"ShareFetch: {response}")
    return [
        (row["PartitionIndex"], offset)
        for topic in response["Responses"]
        for row in topic["Partitions"]
        for acquired in row["AcquiredRecords"]
        for offset in range(acquired["FirstOffset"], acquired["LastOffset"] + 1)
    ]


@case(brokers=_PELTON)
def one_record_wakes_one_member(context):
    """No member gets an empty response or more than its limit, whichever shard has the record."""
    broker = context.own(_SETTINGS)
    with contextlib.ExitStack() as stack:
        connection = stack.enter_context(Connection(broker.port))
        topic_id, _ = _prepare(connection)
        members = [ShareMember(stack.enter_context(Connection(broker.port)), _GROUP) for _ in range(12)]
        waiting = {member.connection.socket: member for member in members}
        for member in members:
            _send_fetch(member, topic_id)
        for partition in range(_PARTITIONS):
            _produce(connection, topic_id, partition, 2)
            received = []
            while len(received) < 2:
                ready, _, _ = select.select(list(waiting), [], [], 20)
                expect(ready, "no waiting member was woken")
                received.append(_receive(waiting.pop(ready[0])))
            expect_equal(sorted(received), [[(partition, 0)], [(partition, 1)]], "the records of two responses")


@case(brokers=_PELTON)
def limits_span_shards(context):
    """The record limit holds for the whole response, every partition comes first in turn, and min_bytes delays it."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection, Connection(broker.port) as producer:
        topic_id, member = _prepare(connection)
        for partition in range(_PARTITIONS):
            _produce(producer, topic_id, partition)
            member.receive(topic_id, 1, partition)
        for partition in range(_PARTITIONS):
            _produce(producer, topic_id, partition, 10)
        firsts = []
        for _ in range(_PARTITIONS):
            _send_fetch(member, topic_id)
            firsts += _receive(member)
        expect_equal(sorted(firsts), [(partition, 1) for partition in range(_PARTITIONS)], "the first records")
        for limit, count in ((40, 40), (100, 14)):
            _send_fetch(member, topic_id, MaxRecords=limit)
            expect_equal(len(_receive(member)), count, "the number of records")
        _produce(producer, topic_id, 0)
        _send_fetch(member, topic_id, MinBytes=60_000, MaxRecords=10)
        _produce(producer, topic_id, 0, size=60_000)
        expect_equal(_receive(member), [(0, 11), (0, 12)], "the records after min_bytes was reached")
        _produce(producer, topic_id, 1)
        _send_fetch(member, topic_id, MinBytes=60_000, MaxWaitMs=50)
        expect_equal(_receive(member), [(1, 11)], "the records at the timeout")


@case(brokers=_PELTON)
def sessions_migrate(context):
    """Each member follows its partition to a shard, keeps its locks, and releases them when it disconnects there."""
    broker = context.measured(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id, other = _prepare(connection)
        for partition in range(3):
            _produce(connection, topic_id, partition, 50)
        with Connection(broker.port) as migrating:
            member = ShareMember(migrating, _GROUP)
            moved = metrics.value(broker, "pelton_connections_moved_total")
            for partition in range(3):
                member.close_session()
                for offset in range(50):
                    received = member.receive(topic_id, 1, partition, MaxRecords=1, ShareAcquireMode=1)
                    expect_equal(received, [(offset, 1, b"x")], "the next delivery")
                expect_equal(member.acknowledge(topic_id, [(0, 48, ACCEPT)], partition), 0, "error code")
            expect(metrics.value(broker, "pelton_connections_moved_total") >= moved + 2, "too few migrations")
        await_equal(lambda: metrics.value(broker, "kafka_share_sessions"), 0, "sessions")
        expect_equal(other.receive(topic_id, 1, 2), [(49, 2, b"x")], "the delivery after the disconnection")


@case(brokers=_PELTON)
def closing_costs_unsent_records_no_attempt(context):
    """A session closes while its fetch has acquired a record and waits for the write of its acknowledgement."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id, member = _prepare(connection)
        for partition in range(_PARTITIONS):
            _produce(connection, topic_id, partition, 3)
            member.receive(topic_id, 2, partition, MaxRecords=2, ShareAcquireMode=1)
            accepted = [{"FirstOffset": 0, "LastOffset": 0, "AcknowledgeTypes": [ACCEPT]}]
            rows = [{"PartitionIndex": partition, "AcknowledgementBatches": accepted}]
            # TCP_CORK makes both requests arrive together.
            connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
            _send_fetch(member, topic_id, Topics=[{"TopicId": topic_id, "Partitions": rows}])
            connection.send("ShareAcknowledge", 2, {"GroupId": _GROUP, "MemberId": member.id, "ShareSessionEpoch": -1})
            connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
            sent = len(_receive(member))
            expect_equal(connection.receive()["ErrorCode"], 0, "error of closing the session")
            received = member.reconnect(connection).receive(topic_id, 2, partition)
            expect_equal(received, [(1, 2, b"x"), (2, 1 + sent, b"x")], "the deliveries in the next session")
            member.close_session()


@case()
def a_reset_replaces_cached_state(context):
    broker = context.own(QUICK_ASSIGNMENT)
    with Connection(broker.port) as connection:
        topic_id, member = _prepare(connection, 1)
        _produce(connection, topic_id, 0, 5)
        member.receive(topic_id, 5)
        expect_equal(member.acknowledge(topic_id, [(0, 4, ACCEPT)]), 0, "error of the acknowledgement")
        member.close_session()
        member.heartbeat(MemberEpoch=-1)
        topics = [{"TopicName": _TOPIC, "Partitions": [{"PartitionIndex": 0, "StartOffset": 3}]}]
        body = {"GroupId": _GROUP, "Topics": topics}
        response = retry(lambda: connection.call("AlterShareGroupOffsets", 0, body), lambda r: not error_codes(r))
        expect(not error_codes(response), f"the reset: {response}")
        received = ShareMember(connection, _GROUP).join(_TOPIC).receive(topic_id, 2)
        expect_equal(received, [(3, 1, b"x"), (4, 1, b"x")], "the deliveries after the reset")


@case(brokers=_PELTON)
def large_description_of_offsets(context):
    """A request that lists this many partitions waits in the queue of large responses, and then gets every row."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        connection.create_topic(_TOPIC)
        connection.call("FindCoordinator", 4, {"CoordinatorKeys": [_GROUP]})
        topics = [{"TopicName": _TOPIC, "Partitions": [{"PartitionIndex": 0, "StartOffset": 7}]}]
        altered = call_when_ready(connection, "AlterShareGroupOffsets", 0, {"GroupId": _GROUP, "Topics": topics})
        expect(not error_codes(altered), f"AlterShareGroupOffsets: {altered}")
        groups = [{"GroupId": _GROUP, "Topics": [{"TopicName": _TOPIC, "Partitions": [0] * 4000}]}]
        rows = connection.call("DescribeShareGroupOffsets", 1, {"Groups": groups})["Groups"][0]["Topics"][0]
        expect_equal([row["StartOffset"] for row in rows["Partitions"]], [7] * 4000, "start offsets")
