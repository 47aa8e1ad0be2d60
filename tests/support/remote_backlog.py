"""A tiered topic with a backlog in many partitions, and a consumer that reads them with one fetch at a time."""

import time

from tests.e2e.case import expect, expect_equal
from tests.support import kafka_codec, tiered
from tests.support.connection import Connection, batches

_REPLICA_NOT_AVAILABLE = 9


class Backlog:
    """Each partition has `segments` remote segments and one local batch. A batch has one record."""

    def __init__(self, broker, name, partitions, segments=1, segment_bytes=1 << 20, value_bytes=16_000):
        configs = {"segment.bytes": segment_bytes, "flush.messages": 2**63 - 1}
        self.topic, self.partitions = tiered.Topic(broker, name, configs, partitions), range(partitions)
        batch = kafka_codec.batch([(None, bytes(value_bytes))], timestamp=int(time.time() * 1000))
        self.end = segments * (segment_bytes // len(batch)) + 1
        self.remote_bytes = partitions * (self.end - 1) * len(batch)
        rows = [{"Index": partition, "Records": batch} for partition in self.partitions]
        request = {"Acks": 1, "TimeoutMs": 30_000}
        with Connection(broker.port, timeout=60) as connection:
            for first in range(0, partitions, 50):
                topics = [{"TopicId": self.topic.id, "PartitionData": rows[first : first + 50]}]
                for _ in range(self.end):
                    connection.call("Produce", 13, request | {"TopicData": topics})
        for partition in self.partitions:
            self.topic.await_offset(tiered.EARLIEST_LOCAL, self.end - 1, partition)


class Consumer:
    """Without a session, every fetch names the partitions in the same order. With one, the broker rotates them."""

    def __init__(self, backlog, partitions=None, session=False, partition_bytes=1 << 20, max_bytes=50 << 20):
        self.offsets = dict.fromkeys(backlog.partitions if partitions is None else partitions, 0)
        self._backlog, self._partition_bytes, self._max_bytes = backlog, partition_bytes, max_bytes
        self._session, self._epoch, self._sent = 0, 0 if session else -1, {}
        self._connection = Connection(backlog.topic.broker.port, timeout=60)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._connection.close()

    def fetch(self, partitions=None):
        """Fetches those partitions, by default all, and returns the ones that had records."""
        wanted = {index: self.offsets[index] for index in (self.offsets if partitions is None else partitions)}
        rows = [
            {"Partition": index, "FetchOffset": offset, "PartitionMaxBytes": self._partition_bytes}
            for index, offset in wanted.items()
            if self._sent.get(index) != offset
        ]
        topic = {"TopicId": self._backlog.topic.id}
        request = {"MinBytes": 1, "MaxWaitMs": 500, "MaxBytes": self._max_bytes}
        request |= {"SessionId": self._session, "SessionEpoch": self._epoch, "Topics": [topic | {"Partitions": rows}]}
        if forgotten := [index for index in self._sent if index not in wanted]:
            request["ForgottenTopicsData"] = [topic | {"Partitions": forgotten}]
        response = self._connection.call("Fetch", 17, request)
        expect_equal(response["ErrorCode"], 0, "the error of a fetch")
        if self._epoch >= 0:
            self._session, self._epoch, self._sent = response["SessionId"], self._epoch + 1, wanted
        served = []
        for row in (row for each in response["Responses"] for row in each["Partitions"]):
            index = row["PartitionIndex"]
            expect(row["ErrorCode"] in (0, _REPLICA_NOT_AVAILABLE), f"partition {index} has error {row['ErrorCode']}")
            if found := [base for base, _ in batches(row["Records"] or b"")]:
                self.offsets[index] += len(found)
                expect_equal(found, list(range(wanted[index], self.offsets[index])), f"offsets of partition {index}")
                served.append(index)
        return served

    def unfinished(self):
        return [index for index, offset in self.offsets.items() if offset < self._backlog.end]

    def read_until(self, done, partitions=None):
        deadline = time.monotonic() + 300
        while not done():
            expect(time.monotonic() < deadline, f"the consumer has stalled at {self.offsets}")
            self.fetch(partitions)

    def read_all(self):
        self.read_until(lambda: not self.unfinished())
