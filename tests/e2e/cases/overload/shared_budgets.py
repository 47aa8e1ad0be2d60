"""Requests that fit the budgets of 4 shards also succeed on many shards, and the totals still hold."""

import struct
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from tests.e2e.case import case, expect, expect_equal
from tests.e2e.compare.group_members import wait_for_coordinators
from tests.support import brokers, kafka_codec, metrics, wire
from tests.support.connection import Connection

_PELTON = ("pelton",)
_MIB = 1 << 20
_LOAD_IN_PROGRESS = 14
_FOUR_PERMITS = {"pelton.shards": 32, "pelton.memory.bytes": 512 * _MIB}


def _open_session(connection, topic_id, partitions):
    rows = [{"Partition": index, "FetchOffset": 0, "PartitionMaxBytes": _MIB} for index in range(partitions)]
    request = {"MaxWaitMs": 0, "SessionId": 0, "SessionEpoch": 0, "Topics": [{"TopicId": topic_id, "Partitions": rows}]}
    return connection.call("Fetch", 17, request)["SessionId"]


def _commit(connection, group, partitions):
    """Commits about 4 kB for each partition, and returns the set of error codes."""
    rows = [{"PartitionIndex": index, "CommittedMetadata": "m" * 4000} for index in range(partitions)]
    response = connection.call("OffsetCommit", 8, {"GroupId": group, "Topics": [{"Name": "t", "Partitions": rows}]})
    return {row["ErrorCode"] for row in response["Topics"][0]["Partitions"]}


@case(brokers=_PELTON, long=True)
def fetch_sessions(context):
    """One of 192 shards holds a session for 3,000 partitions, and more sessions than 1/192 of the slots."""
    broker = context.own({"pelton.shards": 192})
    with Connection(broker.port, timeout=120) as connection:
        topics = [{"Name": "t", "NumPartitions": 3000, "ReplicationFactor": 1}]
        topic = connection.call("CreateTopics", 7, {"timeoutMs": 120_000, "Topics": topics})["Topics"][0]
        expect_equal(topic["ErrorCode"], 0, "creating the topic")
        expect(_open_session(connection, topic["TopicId"], 3000), "3,000 partitions got no session")
        expect_equal(sum(_open_session(connection, topic["TopicId"], 1) != 0 for _ in range(100)), 100, "sessions")


@case(brokers=_PELTON)
def offsets_and_large_response(context):
    """With 4 GiB, one of 64 shards stores 12 MB of offsets and returns them in one response."""
    broker = context.own({"pelton.shards": 64, "pelton.memory.bytes": 4 << 30, "offsets.topic.num.partitions": 1})
    groups = [f"group-{number}" for number in range(60)]
    with Connection(broker.port, timeout=120) as connection:
        connection.create_topic("t", 50)
        wait_for_coordinators(connection)
        for group in groups:
            expect_equal(_commit(connection, group, 50), {0}, f"the commit of {group}")
        response = connection.call("OffsetFetch", 8, {"Groups": [{"GroupId": name, "Topics": None} for name in groups]})
    rows = [row for group in response["Groups"] for topic in group["Topics"] for row in topic["Partitions"]]
    expect_equal(sum(len(row["Metadata"]) for row in rows), 60 * 50 * 4000, "bytes of metadata")


@case(brokers=_PELTON)
def group_total(context):
    """Offsets fill the budget of 8 shards up to its total, plus 1 MiB for each shard beyond the fourth. The groups
    first commit one offset, because only established groups can use the last quarter."""
    broker = context.measured(
        {"pelton.shards": 8, "pelton.groups.max.bytes": 16 * _MIB, "offsets.topic.num.partitions": 8}
    )
    with Connection(broker.port, timeout=120) as connection:
        connection.create_topic("t", 50)
        wait_for_coordinators(connection)
        errors = {code for size in (1, 50) for number in range(130) for code in _commit(connection, f"{number}", size)}
    expect_equal(errors, {0, _LOAD_IN_PROGRESS}, "the results of the commits")
    used = metrics.total(metrics.page(broker), "pelton_group_memory_bytes")
    expect(16 * _MIB <= used <= 20 * _MIB, f"groups use {used} bytes")


def _large_request():
    """Returns a Metadata request with an unknown tagged field of 24 MiB."""
    empty = kafka_codec.encode_request("Metadata", 12, 1, {"Topics": []}, "large")
    body = empty[4:-1] + b"\x01\x63\x80\x80\x80\x0c" + bytes(24 * _MIB)
    return memoryview(struct.pack(">i", len(body)) + body)


def _call_slowly(port, request):
    """Pauses before the last byte, so that concurrent requests overlap."""
    with Connection(port, timeout=120) as connection:
        connection.socket.sendall(request[:-1])
        time.sleep(0.3)
        connection.socket.sendall(request[-1:])
        _, response = kafka_codec.decode_response("Metadata", 12, wire.receive(connection.socket))
    expect_equal([row["Port"] for row in response["Brokers"]], [port], "the brokers in the response")


@case(brokers=_PELTON)
def concurrent_large_requests(context):
    """With 512 MiB, 32 shards serve 40 concurrent requests of 24 MiB within half of the memory."""
    broker = context.own(_FOUR_PERMITS)
    request = _large_request()
    before = broker.peak_rss_bytes()
    with ThreadPoolExecutor(40) as pool:
        list(pool.map(lambda _: _call_slowly(broker.port, request), range(40)))
    grown = (broker.peak_rss_bytes() - before) // _MIB
    context.note(f"resident memory grew by {grown} MiB")
    if brokers.sanitized():
        context.note("the memory is not checked, because the sanitizer adds to it")
    else:
        expect(grown < 256, f"resident memory grew by {grown} MiB")


@case(brokers=_PELTON, long=True)
def stalled_permit_holders(context):
    """Stalled senders that hold all permits are closed when another shard needs one."""
    broker = context.measured(_FOUR_PERMITS)
    request = _large_request()
    with ExitStack() as stack:
        for _ in range(4):
            stack.enter_context(Connection(broker.port, timeout=120)).socket.sendall(request[:-1])
        _call_slowly(broker.port, request)
        closed = metrics.total(metrics.page(broker), "pelton_connections_closed_total", reason="memory")
    expect(1 <= closed <= 4, f"{closed} connections were closed for their memory")
