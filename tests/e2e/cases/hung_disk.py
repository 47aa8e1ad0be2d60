"""One of two log directories hangs, and the partitions in the other one are served by the same shard meanwhile."""

import contextlib
import random
import time

from tests.e2e.case import case, expect, expect_equal
from tests.e2e.cases.bad_disk import mounted_disk
from tests.support import page_cache
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.known_log import KnownLog, SlowReader, read_whole

_BULK = batch([(b"k", bytes(70_000))])  # It is too large for the commit journal, so its log is synced directly.


@contextlib.contextmanager
def _two_disks(context, partitions, configs=None, overrides=None):
    """Yields the bad disk, the broker, a connection, a topic's id, and its healthy and its bad partitions."""
    with mounted_disk(context) as disk:
        broker = context.own_unstarted()
        broker.start(
            context.overrides
            | {"log.dirs": f"{broker.data_dir},{disk.path / 'data'}", "pelton.shards": 1}
            | (overrides or {})
        )
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t", partitions, configs)
            places = {
                row["LogDir"]: sorted(
                    part["PartitionIndex"]
                    for topic in row["Topics"]
                    if topic["Name"] == "t"
                    for part in topic["Partitions"]
                )
                for row in connection.call("DescribeLogDirs", 4, {"Topics": None})["Results"]
            }
            try:
                yield disk, broker, connection, topic_id, places[str(broker.data_dir)], places[str(disk.path / "data")]
            finally:
                disk.order()
        broker.stop()


def _produce(connection, topic_id, partition, records=_BULK):
    expect_equal(connection.produce(topic_id, partition, records)["ErrorCode"], 0, f"an append to {partition}")


@case(brokers=("pelton",))
def writes_and_syncs_that_hang(context):
    """More partitions wait for the bad disk than one disk has syncs or workers. The others append, roll and sync."""
    with _two_disks(context, 32, {"segment.bytes": 1 << 20}) as (disk, broker, connection, topic_id, healthy, bad):
        for partition in bad:
            _produce(connection, topic_id, partition)
        for order in ("held-sync", "held-write"):
            with Connection(broker.port) as stuck:
                disk.order(order)
                data = [{"Index": partition, "Records": _BULK} for partition in bad]
                request = {"Acks": -1, "TimeoutMs": 60_000, "TopicData": [{"TopicId": topic_id, "PartitionData": data}]}
                stuck.send("Produce", 13, request)
                for _ in range(32):
                    _produce(connection, topic_id, healthy[0])
                disk.order()
                results = stuck.receive()["Responses"][0]["PartitionResponses"]
                expect_equal([each["ErrorCode"] for each in results], [0] * len(bad), f"the appends after {order}")


@case(brokers=("pelton",))
def reads_that_hang(context):
    """More consumers wait for the bad disk than one disk has reads. A consumer of the other disk reads cold data."""
    for backend in ("auto", "epoll"):
        with _two_disks(context, 2, overrides={"pelton.io.backend": backend}) as setup:
            disk, broker, connection, topic_id, (healthy,), (bad,) = setup
            good_log, bad_log = KnownLog(connection, topic_id, 10, healthy), KnownLog(connection, topic_id, 24, bad)
            disk.drop_cache("data/t-*/*.log")
            disk.order("held-read")
            readers = [SlowReader(broker.port, bad_log, offset=2 * n, receive_buffer=1 << 20) for n in range(12)]
            for _ in range(20):  # The round trips let the broker take the readers' requests first.
                connection.call("Metadata", 12, {"Topics": []})
            page_cache.drop(broker.data_dir.glob("t-*/*.log"))
            read_whole(broker.port, good_log)
            disk.order()
            for reader in readers:
                expect(reader.finish()[1], "a response from the bad disk is incomplete")
                reader.close()


@case(brokers=("pelton",))
def timestamp_searches_that_hang(context):
    """Searches wait for the middle of large batches. The worker pool recompresses another client's batches."""
    now = int(time.time() * 1000)
    # The pool has a thread of its own for short jobs, so this one has to be long.
    large = batch([(b"k", random.Random(1).randbytes(900_000))], timestamp=now)
    configs = {"compression.type": "gzip", "compression.gzip.level": 9}
    with _two_disks(context, 2, configs) as (disk, broker, connection, topic_id, (healthy,), (bad,)):
        _produce(connection, topic_id, bad, large)
        disk.drop_cache("data/t-*/*.log")
        # This brings only the beginning of the batch back into the page cache.
        (segment,) = disk.path.glob("data/t-*/*.log")
        with segment.open("rb", buffering=0) as file:
            file.read(4096)
        disk.order("held-read")
        query = {"ReplicaId": -1, "Topics": [{"Name": "t", "Partitions": [{"PartitionIndex": bad, "Timestamp": now}]}]}
        with contextlib.ExitStack() as stack:
            searchers = [stack.enter_context(Connection(broker.port)) for _ in range(4)]
            for searcher in searchers:
                searcher.send("ListOffsets", 7, query)
            for _ in range(5):
                _produce(connection, topic_id, healthy, large)
            disk.order()
            for searcher in searchers:
                (found,) = searcher.receive()["Topics"][0]["Partitions"]
                expect_equal((found["ErrorCode"], found["Offset"]), (0, 0), "the result of a search")
