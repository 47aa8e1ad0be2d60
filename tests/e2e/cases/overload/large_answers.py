"""Small requests with answers that are many times as large, or that take long: what they take is bounded, and others
are served."""

import contextlib
import socket
import struct
import time
from concurrent import futures

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal, expect_growth_below
from tests.support import kafka_codec, metrics, processes, wire
from tests.support.connection import Connection

_MIB = 1 << 20
_INVALID_REQUEST = 42
_MEMBER_ID_REQUIRED = 79
_LOADING = (14, 15, 16)  # or not there yet


def _configs_request(resources, correlation=1):
    """5 bytes for each resource, which are answered with 15 KB."""
    return kafka_codec.encode_request("DescribeConfigs", 4, correlation, {
        "IncludeSynonyms": True, "IncludeDocumentation": True,
        "Resources": [{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": None}] * resources})


_LARGE = _configs_request(2000)


def _little_memory(context, overrides=None):
    """So little that no two large answers are there at once."""
    return context.measured({"pelton.shards": 1, "queued.max.request.bytes": 128 * _MIB,
                             "socket.request.max.bytes": 32 * _MIB} | (overrides or {}))


def _find_coordinator(connection):
    answer = connection.call("FindCoordinator", 4, {"CoordinatorKeys": ["g"]})
    expect_equal(answer["Coordinators"][0]["ErrorCode"], 0, "FindCoordinator")


def _commit(connection, group, metadata):
    await_that(lambda: connection.call("OffsetCommit", 8, {
        "GroupId": group, "GenerationIdOrMemberEpoch": -1, "MemberId": "", "Topics": [{"Name": "t", "Partitions": [
            {"PartitionIndex": 0, "CommittedOffset": 5, "CommittedMetadata": metadata}]}]}
    )["Topics"][0]["Partitions"][0]["ErrorCode"] == 0, "the offset is not committed")


def _large_group(connection):
    """One member with almost a megabyte."""
    _find_coordinator(connection)
    join = {"GroupId": "g", "SessionTimeoutMs": 300_000, "RebalanceTimeoutMs": 300_000, "MemberId": "",
            "ProtocolType": "consumer", "Protocols": [{"Name": "range", "Metadata": b"m" * 500_000}]}
    while (given := connection.call("JoinGroup", 5, join))["ErrorCode"] != _MEMBER_ID_REQUIRED:
        expect(given["ErrorCode"] in _LOADING, f"JoinGroup: {given}")
    joined = connection.call("JoinGroup", 5, join | {"MemberId": given["MemberId"]})
    expect_equal(joined["ErrorCode"], 0, "JoinGroup")
    synced = connection.call("SyncGroup", 3, {
        "GroupId": "g", "GenerationId": joined["GenerationId"], "MemberId": joined["MemberId"],
        "Assignments": [{"MemberId": joined["MemberId"], "Assignment": b"a" * 450_000}]})
    expect_equal(synced["ErrorCode"], 0, "SyncGroup")


def _ask_all(broker, count, frame):
    """Sends it on so many connections, which read nothing until all have asked; the sizes of the answers, the last of
    them, and the memory that it took in MiB."""
    broker.forget_peak()
    before = broker.rss_bytes()
    askers = [wire.connect(broker.port, timeout=120) for _ in range(count)]
    for asker in askers:
        asker.sendall(frame)
    with Connection(broker.port) as other, futures.ThreadPoolExecutor(count + 1) as pool:
        served = pool.submit(lambda: [other.call("Metadata", 12, {"Topics": []}) for _ in range(20)])
        # On a slow machine, waiting for all of these would make the askers stalled clients, which the broker closes.
        futures.wait([served], timeout=1)
        answers = list(pool.map(wire.receive, askers))
        served.result()
    for asker in askers:
        asker.close()
    return [len(answer) for answer in answers], answers[-1], (broker.peak_rss_bytes() - before) / _MIB


def _expect_bounded(sizes, grown):
    expect(10 * _MIB < min(sizes) and max(sizes) < 50 * _MIB, f"answers of {sizes} bytes")
    expect_growth_below(grown, 250)


@case(smoke=True, brokers=("pelton",))
def one_group_many_times(context):
    """354 bytes name a large group 110 times, on each of 8 connections: one answer is made at a time, and what is too
    much of it is refused."""
    broker = _little_memory(context)
    with Connection(broker.port) as connection:
        _large_group(connection)
        frame = kafka_codec.encode_request("DescribeGroups", 5, 1, {"Groups": ["g"] * 110})
        sizes, answer, grown = _ask_all(broker, 8, frame)
        _expect_bounded(sizes, grown)
        rows = kafka_codec.decode_response("DescribeGroups", 5, answer)[1]["Groups"]
        codes = [row["ErrorCode"] for row in rows]
        expect_equal((len(codes), codes[0], codes[-1]), (110, 0, _INVALID_REQUEST), "the groups in the answer")


@case(smoke=True, brokers=("pelton",))
def one_offset_many_times(context):
    """The same of a committed offset with 4 KB of metadata that is asked for 20,000 times."""
    broker = _little_memory(context)
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        _find_coordinator(connection)
        _commit(connection, "g", "m" * 4096)
        frame = kafka_codec.encode_request("OffsetFetch", 8, 1, {"Groups": [
            {"GroupId": "g", "Topics": [{"Name": "t", "PartitionIndexes": [0] * 20_000}]}]})
        sizes, answer, grown = _ask_all(broker, 8, frame)
        _expect_bounded(sizes, grown)
        rows = kafka_codec.decode_response("OffsetFetch", 8, answer)[1]["Groups"][0]["Topics"][0]["Partitions"]
        expect_equal((rows[0]["CommittedOffset"], rows[0]["ErrorCode"]), (5, 0), "the first row")
        expect_equal((rows[-1]["CommittedOffset"], rows[-1]["ErrorCode"]), (-1, _INVALID_REQUEST), "the last row")


@case(smoke=True, brokers=("pelton",))
def groups_with_long_names(context):
    """The list of groups passes a megabyte on several shards: it is whole."""
    broker = context.own({"pelton.shards": 3, "offsets.topic.num.partitions": 6})
    names = {f"{number:03}-{'g' * 30_000}" for number in range(90)}
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        _find_coordinator(connection)
        for name in names:
            _commit(connection, name, "")
        listed = connection.call("ListGroups", 5, {})
        expect_equal((listed["ErrorCode"], len(listed["Groups"])), (0, len(names)), "the list")
        expect({row["GroupId"] for row in listed["Groups"]} == names, "other names")


@case(smoke=True, brokers=("pelton",))
def one_partition_many_times(context):
    """A partition with 100 producers is named 20,000 times."""
    broker = _little_memory(context)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t")
        for producer in range(100):
            batch = kafka_codec.batch([(b"k", b"v")], timestamp=int(time.time() * 1000), producer_id=producer,
                                      producer_epoch=0, sequence=0)
            expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, "produce")
        frame = kafka_codec.encode_request("DescribeProducers", 0, 1, {
            "Topics": [{"Name": "t", "PartitionIndexes": [0] * 20_000}]})
        sizes, _, grown = _ask_all(broker, 8, frame)
        _expect_bounded(sizes, grown)


# With sanitizers each of them takes half a minute.
@case(brokers=("pelton",))
def nobody_is_there(context):
    """20 clients ask for large answers and go. Who comes behind them does not wait until those are made."""
    broker = _little_memory(context)
    for _ in range(20):
        with wire.connect(broker.port) as gone:
            gone.sendall(_LARGE)
    with wire.connect(broker.port, timeout=120) as there:
        there.sendall(_LARGE)
        size = len(wire.receive(there))
    sent = metrics.value(broker, "kafka_network_out_bytes_total")
    expect(sent < 4 * size, f"{sent / size:.0f} answers were made")


@case(brokers=("pelton",))
def nobody_reads(context):
    """A client asks for a large answer and does not read it: it is closed when another one waits for the memory."""
    broker = _little_memory(context)
    with socket.socket() as silent, wire.connect(broker.port, timeout=120) as other:
        silent.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        silent.connect(("127.0.0.1", broker.port))
        silent.sendall(_LARGE)
        await_that(lambda: metrics.value(broker, "pelton_unsent_answer_bytes") > _MIB, "the answer is not made")
        other.sendall(_LARGE)
        expect(len(wire.receive(other)) > 10 * _MIB, "the answer is not large")
        await_equal(lambda: metrics.closed(broker, "idle"), 1, "closed clients")


@case(brokers=("pelton",))
def on_one_connection_and_on_many(context):
    """Four of them on one connection and one on each of four, which nobody reads at first: they are made one after the
    other, others are served meanwhile, and all are answered when they are read."""
    broker = _little_memory(context, {"queued.max.request.bytes": 32 * _MIB})
    frames = [_configs_request(930, number) for number in range(4)]
    with contextlib.ExitStack() as opened:
        other, pipeline, *single = [opened.enter_context(wire.connect(broker.port, timeout=120)) for _ in range(6)]
        wire.metadata_brokers(other)
        broker.forget_peak()
        before = broker.rss_bytes()
        pipeline.sendall(b"".join(frames))
        for connection in single:
            connection.sendall(frames[0])
        for _ in range(100):
            wire.metadata_brokers(other)
            time.sleep(0.01)
        # All at once: who does not read keeps the next from being made.
        with futures.ThreadPoolExecutor(len(single)) as readers:
            answers = readers.map(wire.receive, single)
            for number in range(len(frames)):
                expect_equal(struct.unpack_from(">i", wire.receive(pipeline)), (number,), "correlation id")
            for answer in answers:
                expect(len(answer) > 10 * _MIB, "the answer is not large")
        grown = (broker.peak_rss_bytes() - before) / _MIB
        expect_growth_below(grown, 250)


@case(brokers=("pelton",))
def behind_one_that_waits(context):
    """A large answer cannot leave, since a request before it on the connection waits for a group. Others who want large
    answers do not wait as long as that."""
    broker = _little_memory(context, {"queued.max.request.bytes": 32 * _MIB,
                                      "group.initial.rebalance.delay.ms": 120_000})
    with Connection(broker.port) as first, wire.connect(broker.port, timeout=60) as other:
        first.send("JoinGroup", 3, {
            "GroupId": "waits", "SessionTimeoutMs": 30_000, "RebalanceTimeoutMs": 300_000, "MemberId": "",
            "ProtocolType": "consumer", "Protocols": [{"Name": "range", "Metadata": b""}]})
        first.socket.sendall(_configs_request(930))
        time.sleep(0.5)
        other.sendall(_configs_request(930))
        expect(len(wire.receive(other)) > 10 * _MIB, "the answer is not large")


_SO_TIMESTAMPNS = 35  # of Linux; Python has no name for it


def _arrived(connection):
    """When the kernel got the first bytes of an answer; takes the answer."""
    _, told, _, _ = connection.recvmsg(1, 64, socket.MSG_PEEK)
    wire.receive(connection)
    return struct.unpack("qq", told[0][2])


@case(brokers=("pelton",))
def many_long_requests(context):
    """16 consumers with sessions of 10,000 partitions ask at once, and behind them somebody for little: who is answered
    before most of them. Their offsets are out of range, so that every answer tells of every partition."""
    broker = context.own({"pelton.shards": 1})
    with Connection(broker.port, timeout=60) as quick:
        topic_id = quick.call("CreateTopics", 7, {"timeoutMs": 60_000, "Topics": [
            {"Name": "wide", "NumPartitions": 10_000, "ReplicationFactor": 1}]})["Topics"][0]["TopicId"]
        quick.wait_for_leader(topic_id, 9_999)
        consumers = [wire.connect(broker.port, timeout=60) for _ in range(16)]
        # Long before it is needed: the kernel begins to take times a little later.
        for each in consumers + [quick.socket]:
            each.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMPNS, 1)

        def ask(session, epoch, partitions):
            return kafka_codec.encode_request("Fetch", 17, 1, {
                "MaxWaitMs": 0, "MinBytes": 1, "MaxBytes": _MIB, "SessionId": session, "SessionEpoch": epoch,
                "Topics": [{"TopicId": topic_id, "Partitions": [
                    {"Partition": number, "FetchOffset": 1, "PartitionMaxBytes": _MIB} for number in partitions]}]
                if partitions else []})
        first, frames = ask(0, 0, range(10_000)), []
        for consumer in consumers:
            consumer.sendall(first)
            session = struct.unpack_from(">i", wire.receive(consumer), 11)[0]
            expect(session != 0, "no session")
            frames.append(ask(session, 1, ()))
        with processes.paused(broker.pid, await_stop=True):
            for consumer, frame in zip(consumers, frames):
                consumer.sendall(frame)
            quick.socket.sendall(kafka_codec.encode_request("Metadata", 12, 1, {"Topics": []}))
        answered = _arrived(quick.socket)
        before = sum(_arrived(consumer) < answered for consumer in consumers)
        for consumer in consumers:
            consumer.close()
        context.note(f"{before} of 16 long requests are answered before")
        expect(before < 8, f"{before} of 16 long requests are answered before")


@case(smoke=True, brokers=("pelton",))
def users_without_credentials(context):
    """10,000 users are looked for in one request, and not more."""
    with Connection(context.shared().port) as connection:
        for count, error, rows in ((10_000, 0, 10_000), (10_001, _INVALID_REQUEST, 0)):
            answer = connection.call("DescribeUserScramCredentials", 0, {
                "Users": [{"Name": f"user-{number}"} for number in range(count)]})
            expect_equal((answer["ErrorCode"], len(answer["Results"])), (error, rows), f"{count} users")
