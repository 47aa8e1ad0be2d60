"""Brokers with tiered storage and short intervals, and topics whose segments move to the store at once."""

import pathlib
import time

from tests.e2e.case import await_equal, expect, expect_equal
from tests.support import kafka_codec, metrics
from tests.support.connection import Connection
from tests.support.transactional import whole_batches

LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING = -1, -2, -3, -4, -5, -6
# A segment holds PER_SEGMENT records of value(), each in its own batch.
PER_SEGMENT = 4
VALUE_BYTES = 250_000
TOPIC = {
    "remote.storage.enable": "true",
    "segment.bytes": 1 << 20,
    "retention.ms": -1,
    "local.retention.bytes": 1,
    "file.delete.delay.ms": 0,
}
_OFFSET_OUT_OF_RANGE = 1
_REPLICA_NOT_AVAILABLE = 9


def settings(root=None):
    """Returns the settings of a single node or a cluster. Without `root`, the caller adds those of the store."""
    return {
        "remote.log.storage.system.enable": "true",
        "remote.log.manager.task.interval.ms": 100,
        "remote.log.manager.task.retry.backoff.ms": 50,
        "remote.log.manager.task.retry.backoff.max.ms": 500,
        "rlmm.config.remote.log.metadata.topic.num.partitions": 3,
        "log.retention.check.interval.ms": 100,
        "log.initial.task.delay.ms": 100,
        "log.retention.hours": -1,
    } | ({"rsm.config.storage.root": root} if root else {})


def own_broker(context, overrides=None, bucket=None):
    """Returns a started single node with metrics, whose objects are the files below its attribute `bucket`.

    For an S3 server, pass its settings and the directory that it serves as the bucket."""
    root = None if bucket else context.folder("bucket")
    broker = context.own(metrics.listener() | settings(root) | (overrides or {}))
    broker.bucket = pathlib.Path(bucket or root)
    return broker


def objects(bucket, topic, suffix=""):
    """Returns the files of a topic's objects, ordered by partition and start offset."""
    while True:
        try:
            return sorted(bucket.glob(f"**/{topic}-{'?' * 22}/*/[0-9]*{suffix}"))
        except FileNotFoundError:  # The store has just removed a directory.
            continue


def value(offset):
    return (b"%09d," % offset) * (VALUE_BYTES // 10)


class Topic:
    """Creates a tiered topic on a single node. Each call has its own connection, so the broker may restart."""

    def __init__(self, broker, name, configs=None, partitions=1, existing_id=None):
        self.broker, self.name = broker, name
        with Connection(broker.port) as connection:
            self.id = existing_id or connection.create_topic(name, partitions, TOPIC | (configs or {}))

    def call(self, api, version, body):
        with Connection(self.broker.port, timeout=60) as connection:
            return connection.call(api, version, body)

    def configure(self, configs):
        rows = [{"Name": key, "ConfigOperation": 0, "Value": str(text)} for key, text in configs.items()]
        body = {"Resources": [{"ResourceType": 2, "ResourceName": self.name, "Configs": rows}]}
        response = self.call("IncrementalAlterConfigs", 1, body)["Responses"][0]
        expect(response["ErrorCode"] == 0, f"configuring {self.name}: {response}")

    def write(self, count, partition=0, timestamp=None):
        """Appends value(offset) at the next `count` offsets, and returns the new end."""
        first = self.offset(LATEST, partition)
        with Connection(self.broker.port) as connection:
            for offset in range(first, first + count):
                batch = kafka_codec.batch([(None, value(offset))], timestamp=timestamp or int(time.time() * 1000))
                expect_equal(connection.produce(self.id, partition, batch)["BaseOffset"], offset, "the written offset")
        return first + count

    def fill(self, segments, partition=0):
        """Closes that many more segments, and waits until only the active one is local. Returns the new end."""
        end = self.write(segments * PER_SEGMENT + (self.offset(LATEST, partition) == 0), partition)
        self.await_offset(EARLIEST_LOCAL, (end - 1) // PER_SEGMENT * PER_SEGMENT, partition)
        return end

    def offset(self, timestamp, partition=0):
        topics = [{"Name": self.name, "Partitions": [{"PartitionIndex": partition, "Timestamp": timestamp}]}]
        response = self.call("ListOffsets", 11, {"ReplicaId": -1, "TimeoutMs": 30_000, "Topics": topics})
        return response["Topics"][0]["Partitions"][0]["Offset"]

    def await_offset(self, timestamp, wanted, partition=0):
        await_equal(lambda: self.offset(timestamp, partition), wanted, f"ListOffsets {timestamp} of {self.name}")

    def objects(self, suffix=""):
        return objects(self.broker.bucket, self.name, suffix)

    def expect_values(self, start, end, partition=0):
        expect_values(self.broker.port, self.id, start, end, partition)


def read_offsets(port, topic_id, end):
    """Returns the offsets of the records that a consumer of partition 0 reads from offset 0, and checks the values."""
    position, found, deadline = 0, [], time.monotonic() + 60
    with Connection(port) as connection:
        while position < end:
            fetched = connection.fetch(topic_id, 0, position)
            error = fetched["ErrorCode"]
            expect(error != _OFFSET_OUT_OF_RANGE, f"offset {position} is out of range")
            expect(time.monotonic() < deadline, f"offset {position} is not delivered; the last error code is {error}")
            time.sleep(0.05 if error else 0)
            for batch in whole_batches(fetched["Records"] or b""):
                if batch["records"]:
                    expect(batch["records"][0][4] == value(batch["base"]), f"offset {batch['base']} differs")
                    found.append(batch["base"])
                position = max(position, batch["base"]) + 1
    return found


def expect_values(port, topic_id, start, end, partition=0):
    """Checks that a consumer reads value(offset) at every offset of the range."""
    deadline = time.monotonic() + 60
    with Connection(port) as connection:
        while start < end:
            fetched = connection.fetch(topic_id, partition, start)
            error = fetched["ErrorCode"]
            expect(error in (0, _REPLICA_NOT_AVAILABLE), f"fetching offset {start} gives error {error}")
            expect(time.monotonic() < deadline, f"offset {start} is not delivered; the last error code is {error}")
            for batch in whole_batches(fetched["Records"] or b""):
                if start < end:
                    expect(batch["base"] == start and batch["records"][0][4] == value(start), f"offset {start} differs")
                    start += 1
