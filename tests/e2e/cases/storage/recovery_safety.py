"""A restart destroys no record because of a damaged index or a message format that Pelton cannot read."""

import struct
import time
import zlib

from tests.e2e.case import await_log, case, expect_equal
from tests.support import journals
from tests.support.connection import Connection, batches
from tests.support.kafka_codec import batch

_STORAGE_ERROR = 56


def _fill(broker, topic, timestamp):
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(topic, 1)
        for _ in range(5):
            response = connection.produce(topic_id, 0, batch([(b"k", b"v")], timestamp=timestamp))
            expect_equal(response["ErrorCode"], 0, "produce")
    return topic_id


@case(brokers=("pelton",))
def padded_time_index(context):
    """Zeros after a time index are removed and expire nothing. A future timestamp in another topic is logged."""
    broker = context.own({"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0})
    now = int(time.time() * 1000)
    topic_id = _fill(broker, "padded", now)
    _fill(broker, "future", now + 1_800_000)
    await_log(broker, "future-0", "contains a future timestamp")
    broker.stop()
    index = broker.data_dir / "padded-0" / f"{0:020}.timeindex"
    good = index.read_bytes()
    index.write_bytes(good + bytes(12))
    broker.start()
    await_log(broker, "Rebuilt the indexes of", "padded-0")
    with Connection(broker.port) as connection:
        expect_equal(len(batches(connection.fetch(topic_id, 0, 0, max_wait=0)["Records"])), 5, "batches")
    broker.stop()
    expect_equal(index.read_bytes(), good, "the rebuilt index")


@case(brokers=("pelton",))
def old_message_format(context):
    """After kill -9 without checkpoints, a segment in format v1 takes its partition offline and no file changes."""
    broker = context.own()
    topic_id = _fill(broker, "old", int(time.time() * 1000))
    broker.kill9()
    for pattern in (".durable-offsets-*", "*-offset-checkpoint"):
        for path in broker.data_dir.glob(pattern):
            path.unlink()
    folder = broker.data_dir / "old-0"
    journals.write_tails(folder)
    body = struct.pack(">bbqii", 1, 0, 0, -1, 1) + b"v"
    (folder / f"{5:020}.log").write_bytes(struct.pack(">qiI", 5, len(body) + 4, zlib.crc32(body)) + body)
    (folder / f"{6:020}.log").write_bytes(struct.pack(">q", 6) + batch([(b"k", b"v")])[8:])
    before = {path.name: path.read_bytes() for path in folder.iterdir()}
    broker.start()
    await_log(broker, "old-0 is offline", "message format v1")
    with Connection(broker.port) as connection:
        expect_equal(connection.fetch(topic_id, 0, 0, max_wait=0)["ErrorCode"], _STORAGE_ERROR, "fetch")
    broker.stop()
    wanted = before | {"pelton-loss-report.deleted": b"0\n5 7\n"}
    expect_equal({path.name: path.read_bytes() for path in folder.iterdir()}, wanted, "the partition's files")


@case(brokers=("pelton",))
def log_start_beyond_the_end(context):
    """A wrong number in the log start checkpoint does not destroy the partition's records."""
    broker = context.own()
    _fill(broker, "kept", int(time.time() * 1000))
    broker.stop()
    folder = broker.data_dir / "kept-0"
    records = (folder / f"{0:020}.log").read_bytes()
    (broker.data_dir / "log-start-offset-checkpoint").write_text("0\n1\nkept 0 6\n")
    broker.start()
    await_log(broker, "kept-0", "gives 6 as its start")
    expect_equal([path.read_bytes() for path in folder.glob("*.cut")], [records], "kept records")
