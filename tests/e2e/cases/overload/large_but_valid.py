"""Large requests that Apache Kafka serves."""

import time

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import kafka_codec, metrics, wire
from tests.support.connection import Connection

_MIB = 1 << 20
_COORDINATOR_NOT_READY = (14, 15, 16)
_INVALID_RECORD = 87


def _await_coordinator(connection, group):
    def ready():
        connection.call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})
        response = connection.call("DescribeGroups", 5, {"Groups": [group]})
        return response["Groups"][0]["ErrorCode"] not in _COORDINATOR_NOT_READY

    await_that(ready, "the coordinator has not loaded")


def _commit(connection, group, partitions, metadata):
    rows = [{"PartitionIndex": index, "CommittedOffset": 5, "CommittedMetadata": metadata} for index in partitions]
    request = {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": [{"Name": "t", "Partitions": rows}]}
    return {row["ErrorCode"] for row in connection.call("OffsetCommit", 8, request)["Topics"][0]["Partitions"]}


@case()
def compressed_group_metadata(context):
    """Group metadata and offsets above max.message.bytes are stored if they compress, and survive a restart."""
    broker = context.own(
        {
            "offsets.topic.compression.codec": 1,
            "offsets.topic.num.partitions": 1,
            "group.initial.rebalance.delay.ms": 0,
        }
    )
    subscription = b"".join(b"topic-%06d" % (number % 1500) for number in range(600_000))
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        _await_coordinator(connection, "g")
        join = {
            "GroupId": "g",
            "SessionTimeoutMs": 300_000,
            "RebalanceTimeoutMs": 300_000,
            "ProtocolType": "other",
            "Protocols": [{"Name": "range", "Metadata": subscription}],
        }
        joined = connection.call("JoinGroup", 3, join)
        member = {"GroupId": "g", "GenerationId": joined["GenerationId"], "MemberId": joined["MemberId"]}
        assignments = [{"MemberId": joined["MemberId"], "Assignment": b"a"}]
        expect_equal(
            connection.call("SyncGroup", 3, member | {"Assignments": assignments})["ErrorCode"], 0, "SyncGroup"
        )
        expect_equal(_commit(connection, "offsets", [0] * 500, "m" * 4000), {0}, "OffsetCommit")
    broker.stop()
    broker.start()
    with Connection(broker.port) as connection:
        _await_coordinator(connection, "g")
        (loaded,) = connection.call("DescribeGroups", 5, {"Groups": ["g"]})["Groups"][0]["Members"]
        expect(loaded["MemberMetadata"] == subscription, "the subscription has changed")
        request = {"GroupId": "offsets", "Topics": [{"Name": "t", "PartitionIndexes": [0]}]}
        row = connection.call("OffsetFetch", 5, request)["Topics"][0]["Partitions"][0]
        expect_equal(row["CommittedOffset"], 5, "the committed offset")


@case()
def commit_that_just_fits(context):
    """The exact size of the batch decides, and not an estimate of it."""
    broker = context.own({"offsets.topic.num.partitions": 1})
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        _await_coordinator(connection, "g")
        expect_equal(_commit(connection, "g", [0] * 16_000, ""), {0}, "a commit below 1 MiB")
        expect_equal(_commit(connection, "g", [0] * 22_000, ""), {-1}, "a commit above 1 MiB")
    if context.kind == "pelton":
        await_log(broker, "raise max.message.bytes of __consumer_offsets")


def _compressible_batch(mebibytes):
    return kafka_codec.batch([(None, bytes(_MIB))] * mebibytes, codec="zstd", timestamp=int(time.time() * 1000))


@case()
def highly_compressed_batch(context):
    """A batch may decompress to as much as a request may carry uncompressed."""
    broker = context.own({"socket.request.max.bytes": 40 * _MIB})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t")
        expect_equal(connection.produce(topic_id, 0, _compressible_batch(39))["ErrorCode"], 0, "39 MiB")
        if context.kind == "pelton":
            expect_equal(
                connection.produce(topic_id, 0, _compressible_batch(41))["ErrorCode"], _INVALID_RECORD, "41 MiB"
            )
            await_log(broker, "raise socket.request.max.bytes")


@case(brokers=("pelton",))
def commit_with_a_huge_group_id(context):
    """A small commit cannot expand to 64 MB by repeating its group id, but a large ordinary commit is stored."""
    broker = context.own({"offsets.topic.compression.codec": 4, "offsets.topic.num.partitions": 1})
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        _await_coordinator(connection, "g")
        expect_equal(_commit(connection, "g" * 32_000, [0] * 2000, ""), {-1}, "the expanding commit")
        expect_equal(_commit(connection, "g" * 300, [0] * 20_000, ""), {0}, "the ordinary commit")


@case(brokers=("pelton",))
def fetch_without_a_session_is_logged(context):
    """The operator learns why a fetch of more than 10,000 partitions gets no session."""
    broker = context.own()
    with Connection(broker.port) as connection:
        partitions = [{"Partition": index, "PartitionMaxBytes": 1} for index in range(10_001)]
        topics = [{"TopicId": connection.create_topic("t"), "Partitions": partitions}]
        response = connection.call("Fetch", 17, {"MaxWaitMs": 0, "SessionEpoch": 0, "Topics": topics})
    expect_equal(response["SessionId"], 0, "the session")
    await_log(broker, "a session holds at most 10000 partitions")


@case(brokers=("pelton",))
def response_follows_memory(context):
    """A response may exceed 48 MiB when the request memory has room for it."""
    broker = context.own({"pelton.shards": 1, "queued.max.request.bytes": 512 * _MIB})
    resources = [{"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": None}] * 2000
    request = {"IncludeSynonyms": True, "IncludeDocumentation": True, "Resources": resources}
    with wire.connect(broker.port, timeout=120) as connection:
        connection.sendall(kafka_codec.encode_request("DescribeConfigs", 4, 1, request))
        response = wire.receive(connection)
    expect(len(response) > 50 * _MIB, f"the response has only {len(response)} bytes")
    expect(b"the response would be too large" not in response, "some resources were rejected")


@case(heavy="creates 51,000 partitions", brokers=("pelton",))
def request_for_every_partition(context):
    """The limit on array elements grows with the number of partitions."""
    with Connection(context.own().port, timeout=600) as connection:
        names = [f"t{number}" for number in range(6)]
        for name in names:
            topic = {"Name": name, "NumPartitions": 8500, "ReplicationFactor": 1}
            created = connection.call("CreateTopics", 7, {"timeoutMs": 600_000, "Topics": [topic]})
            expect_equal(created["Topics"][0]["ErrorCode"], 0, "CreateTopics")
        _await_coordinator(connection, "g")
        topics = [{"Name": name, "PartitionIndexes": list(range(8500))} for name in names * 2]
        expect_equal(connection.call("OffsetFetch", 5, {"GroupId": "g", "Topics": topics})["ErrorCode"], 0, "the error")


@case(brokers=("pelton",))
def group_names_outside_ascii(context):
    """Each group has its own series, under its own name."""
    broker = context.measured({"offsets.topic.num.partitions": 1})
    names = {"\u8ba2\u5355", "\u652f\u4ed8", "??????"}
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        for name in names:
            _await_coordinator(connection, name)
            expect_equal(_commit(connection, name, [0], ""), {0}, "OffsetCommit")
    series = metrics.select(metrics.page(broker), "kafka_consumergroup_lag")
    expect_equal({dict(labels)["group"] for labels in series}, names, "groups")
