"""Synthetic records for __remote_log_metadata, and the snapshot of its partition 0."""

import os
import struct

from tests.e2e.case import await_that, expect_equal
from tests.support import kafka_codec
from tests.support.connection import Connection

TOPIC = "__remote_log_metadata"
ONE_PARTITION = {"rlmm.config.remote.log.metadata.topic.num.partitions": 1}
FINISHED, DELETED = 1, 3
# The fields are the version, the topic id, and the base offset, next offset, leader epoch and CRC of the last batch.
SNAPSHOT_HEADER = struct.Struct(">h16sqqiI")


def values(name, topic_id, offsets, state):
    """Yields the records that take a segment at each offset of partition 0 up to that state."""
    partition = bytes([len(name) + 1]) + name.encode() + topic_id + bytes(5)
    for offset in offsets:
        segment = partition + os.urandom(16) + b"\0"
        yield b"\1\0\0" + segment + struct.pack(">qqiqqbiqxixxx", offset, offset, 1, 0, 0, 2, 0, offset, 100)
        for step in range(1, state + 1):
            yield b"\1\1\0" + segment + struct.pack(">iqxbx", 1, 0, step)


def append(broker, records):
    """Writes to partition 0, and returns its new end."""
    records = [(None, value) for value in records]
    with Connection(broker.port) as connection:
        topic_id = connection.call("Metadata", 12, {"Topics": [{"Name": TOPIC}]})["Topics"][0]["TopicId"]
        for first in range(0, len(records), 400):
            part = records[first : first + 400]
            response = connection.produce(topic_id, 0, kafka_codec.batch(part))
            expect_equal(response["ErrorCode"], 0, f"writing to {TOPIC}")
    return response["BaseOffset"] + len(part)


def await_snapshot(log_dir, end):
    """Returns the file once it reaches that offset."""
    path = log_dir / "pelton-remote-metadata.0"
    await_that(lambda: path.exists() and SNAPSHOT_HEADER.unpack_from(path.read_bytes())[3] >= end, f"{path} is behind")
    return path
