"""The large requests of the section `stalls`. The Python codec is far slower than the broker, so a request is
encoded before the measurement, and its response is decoded afterwards."""

import dataclasses
import functools
import struct
import time
from collections.abc import Sequence
from typing import Any, Self

from tests.e2e.case import expect_equal
from tests.support import kafka_codec, wire
from tests.support.cluster import TOPIC

Row = dict[str, Any]
TIMEOUT_S = 120
_LATEST = -1


@dataclasses.dataclass(frozen=True)
class Topics:
    names: tuple[str, ...]
    partitions: int  # Each topic has this many.

    @property
    def total(self) -> int:
        return len(self.names) * self.partitions

    def entries(self, index_key: str, fields: Row, name_key: str = "Name", list_key: str = "Partitions") -> list[Row]:
        """Returns the usual array of topics, with the same fields for each partition."""
        partitions = [{index_key: index} | fields for index in range(self.partitions)]
        return [{name_key: name, list_key: partitions} for name in self.names]


@dataclasses.dataclass(frozen=True)
class Request:
    api: str
    version: int
    frame: bytes

    @classmethod
    def of(cls, api: str, version: int, values: Row) -> Self:
        return cls(api, version, kafka_codec.encode_request(api, version, 1, values))

    def renamed(self, old: str, new: str) -> Self:
        """Returns the request with another name of the same length, without encoding it again."""
        expect_equal((len(new), self.frame.count(old.encode())), (len(old), 1), f"the length and count of {old}")
        return dataclasses.replace(self, frame=self.frame.replace(old.encode(), new.encode()))

    def send(self, port: int) -> bytes:
        """Returns the undecoded response."""
        with wire.connect(port, TIMEOUT_S) as connection:
            connection.sendall(self.frame)
            return bytes(wire.receive(connection))

    def rows(self, response: bytes, *path: str) -> list[Row]:
        """Returns the elements of the nested arrays that `path` names. Fails on an error code at any level."""
        rows = [kafka_codec.decode_response(self.api, self.version, response)[1]]
        errors = {rows[0].get("ErrorCode", 0)}
        for key in path:
            rows = [inner for row in rows for inner in row[key]]
            errors |= {row.get("ErrorCode", 0) for row in rows}
        expect_equal(errors - {0}, set(), f"the errors of {self.api}")
        return rows

    def call(self, port: int, *path: str) -> list[Row]:
        return self.rows(self.send(port), *path)


def create_topics(names: Sequence[str], partitions: int) -> Request:
    topics = [{"Name": name, "NumPartitions": partitions, "ReplicationFactor": 1} for name in names]
    return Request.of("CreateTopics", 7, {"Topics": topics, "timeoutMs": 1000 * TIMEOUT_S})


def delete_topic(name: str) -> Request:
    return Request.of("DeleteTopics", 6, {"Topics": [{"Name": name}], "TimeoutMs": 1000 * TIMEOUT_S})


def delete_records(topics: Topics, offset: int) -> Request:
    entries = topics.entries("PartitionIndex", {"Offset": offset})
    return Request.of("DeleteRecords", 2, {"Topics": entries, "TimeoutMs": 1000 * TIMEOUT_S})


@functools.cache
def produce(topics: Topics, records: int = 1, value_bytes: int = 100) -> Request:
    batch = kafka_codec.batch([(None, bytes(value_bytes))] * records, timestamp=int(time.time() * 1000))
    entries = topics.entries("Index", {"Records": batch}, list_key="PartitionData")
    return Request.of("Produce", 7, {"Acks": -1, "TimeoutMs": 1000 * TIMEOUT_S, "TopicData": entries})


@functools.cache
def fetch(topics: Topics) -> Request:
    entries = topics.entries("Partition", {"PartitionMaxBytes": 1 << 20}, name_key="Topic")
    return Request.of("Fetch", 11, {"ReplicaId": -1, "SessionEpoch": -1, "Topics": entries})


@functools.cache
def list_offsets(topics: Topics) -> Request:
    entries = topics.entries("PartitionIndex", {"Timestamp": _LATEST})
    return Request.of("ListOffsets", 5, {"ReplicaId": -1, "Topics": entries})


@functools.cache
def commit_offsets(group: str, topics: Topics) -> Request:
    entries = topics.entries("PartitionIndex", {"CommittedOffset": 1})
    return Request.of("OffsetCommit", 7, {"GroupId": group, "Topics": entries})


def fetch_offsets(groups: Sequence[str]) -> Request:
    return Request.of("OffsetFetch", 8, {"Groups": [{"GroupId": group, "Topics": None} for group in groups]})


@functools.cache
def describe_configs(topics: Topics) -> Request:
    resources = [{"ResourceType": TOPIC, "ResourceName": name, "ConfigurationKeys": None} for name in topics.names]
    return Request.of("DescribeConfigs", 4, {"Resources": resources})


def join_classic(group: str, member: str, topic: str, user_data: bytes) -> Request:
    """Below version 4, a new member joins with its first request. The subscription has version 0."""
    topics = struct.pack(">hih", 0, 1, len(topic)) + topic.encode()
    protocols = [{"Name": "range", "Metadata": topics + struct.pack(">i", len(user_data)) + user_data}]
    values = {"GroupId": group, "MemberId": member, "ProtocolType": "consumer", "Protocols": protocols}
    timeouts = dict.fromkeys(("SessionTimeoutMs", "RebalanceTimeoutMs"), 1000 * TIMEOUT_S)
    return Request.of("JoinGroup", 3, values | timeouts)


def sync_classic(group: str, member: str, generation: int, assignments: dict[str, bytes]) -> Request:
    rows = [{"MemberId": each, "Assignment": assignment} for each, assignment in assignments.items()]
    values = {"GroupId": group, "MemberId": member, "GenerationId": generation, "Assignments": rows}
    return Request.of("SyncGroup", 3, values)


def join(group: str, member: str, topics: Sequence[str]) -> Request:
    values = {"GroupId": group, "MemberId": member, "RebalanceTimeoutMs": 3_600_000}
    return Request.of("ConsumerGroupHeartbeat", 1, values | {"SubscribedTopicNames": topics, "TopicPartitions": []})
