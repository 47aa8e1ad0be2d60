"""A disk without free blocks or inodes: every request that frees space works, repeatedly and after a restart."""

import contextlib
import errno
import glob
import itertools
import os
import shutil
import subprocess
import threading
import time
from concurrent import futures

from tests.e2e.case import Impossible, await_equal, await_log, await_that, case, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import log_tool
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_STORAGE_ERROR = 56
_RECORD = batch([(b"k", b"v" * 100_000)])
_SMALL_RECORD = batch([(b"k", b"v" * 4096)])
_LAST_RESERVE_FILE = ".reserve.15"
_fillers = itertools.count()


@contextlib.contextmanager
def _broker_on_small_disk(context, directories=("data",), overrides=None):
    """Yields a started broker whose log directories share a tmpfs of their own, and that file system's path."""
    disk = context.folder("disk")
    command = ["mount", "-t", "tmpfs", "-o", "size=32m,nr_inodes=400", "none", disk]
    if subprocess.run(command, capture_output=True, check=False).returncode != 0:
        raise Impossible("no file system can be mounted")
    broker = context.own_unstarted()
    try:
        paths = [disk / name for name in directories]
        settings = {"log.segment.bytes": 1 << 20, "log.retention.ms": -1, "log.dirs": ",".join(map(str, paths))}
        broker.start(context.overrides | settings | (overrides or {}), data_dir=paths[0])
        await_that(lambda: all((path / _LAST_RESERVE_FILE).exists() for path in paths), "there is no reserve")
        yield broker, disk
    finally:
        broker.close()
        subprocess.run(["umount", "-l", disk], check=False)


def _fill(disk):
    """Takes every free block and inode."""
    try:
        with open(disk / "filler", "ab", buffering=0) as filler:
            while True:
                filler.write(bytes(1 << 20))
    except OSError as problem:
        expect_equal(problem.errno, errno.ENOSPC, "the error of a full disk")
    with contextlib.suppress(OSError):
        while True:
            (disk / f"filler-{next(_fillers)}").touch()


def _topic_with_records(connection, name, count=12, partitions=1):
    topic_id = connection.create_topic(name, partitions)
    for partition, _ in itertools.product(range(partitions), range(count)):
        expect_equal(connection.produce(topic_id, partition, _RECORD)["ErrorCode"], 0, f"produce to {name}")
    return topic_id


def _delete_topic(connection, name):
    answer = connection.call("DeleteTopics", 6, {"TimeoutMs": 10000, "Topics": [{"Name": name}]})
    expect_equal(answer["Responses"][0]["ErrorCode"], 0, f"DeleteTopics of {name}")


def _lower_retention(connection, name, key):
    """Also sets a long value, so that the metadata log needs a new block."""
    padding = ",".join(f"{number}:1" for number in range(1500))
    configs = [
        {"Name": key, "ConfigOperation": 0, "Value": "1"},
        {"Name": "leader.replication.throttled.replicas", "ConfigOperation": 0, "Value": padding},
    ]
    resources = [{"ResourceType": 2, "ResourceName": name, "Configs": configs}]
    answer = connection.call("IncrementalAlterConfigs", 1, {"Resources": resources})
    expect_equal(answer["Responses"][0]["ErrorCode"], 0, f"lowering {key}")


def _delete_records(connection, name):
    topics = [{"Name": name, "Partitions": [{"PartitionIndex": 0, "Offset": -1}]}]
    answer = connection.call("DeleteRecords", 2, {"TimeoutMs": 10000, "Topics": topics})
    expect_equal(answer["Topics"][0]["Partitions"][0]["ErrorCode"], 0, f"DeleteRecords of {name}")


def _await_removal(disk, name):
    """The deadline is below file.delete.delay.ms and the retention check interval, which must not apply."""
    pattern = f"{disk}/*/{name}-*/{0:020}.log*"  # Unlike pathlib, glob tolerates a directory that disappears.
    await_equal(lambda: glob.glob(pattern), [], f"first segments of {name}", seconds=40)
    await_equal(lambda: glob.glob(f"{disk}/*/*-delete") + glob.glob(f"{disk}/*/*/*.deleted"), [], "leftovers", 40)


def _await_produce(connection, topic_id):
    await_equal(lambda: connection.produce(topic_id, 0, _SMALL_RECORD)["ErrorCode"], 0, "produce")


@contextlib.contextmanager
def _eager_producer(port, topic_id, partitions):
    stop = threading.Event()

    def produce():
        with Connection(port) as connection:
            for partition in itertools.cycle(range(partitions)):
                if stop.wait(0.001):
                    return
                connection.produce(topic_id, partition, _SMALL_RECORD)

    with futures.ThreadPoolExecutor(1) as pool:
        producing = pool.submit(produce)
        try:
            yield
        finally:
            stop.set()
        producing.result()


@case(brokers=("pelton",), smoke=True)
def freeing_space_works_repeatedly(context):
    """Two log directories share the disk, a producer keeps trying, and the disk is filled again before each request."""
    with _broker_on_small_disk(context, ("data", "second")) as (broker, disk), Connection(broker.port) as connection:
        for name in ("topic", "bytes", "time", "records"):
            _topic_with_records(connection, name)
        busy = _topic_with_records(connection, "busy", 1, partitions=4)
        with _eager_producer(broker.port, busy, 4):
            for name, free in (
                ("bytes", lambda: _lower_retention(connection, "bytes", "retention.bytes")),
                ("time", lambda: _lower_retention(connection, "time", "retention.ms")),
                ("records", lambda: _delete_records(connection, "records")),
                ("topic", lambda: _delete_topic(connection, "topic")),
            ):
                _fill(disk)
                free()
                _await_removal(disk, name)
        for filler in disk.glob("filler*"):
            filler.unlink()
        _await_produce(connection, busy)
        await_that(lambda: len(list(disk.glob("*/.reserve.[0-9]*"))) == 32, "the reserves are not restored")


@case(brokers=("pelton",))
def the_reserve_lasts(context):
    """Deletions that free no space follow each other, and the disk is filled right after each response."""
    with _broker_on_small_disk(context) as (broker, disk), Connection(broker.port) as connection:
        names = [f"{number}-{'x' * 200}" for number in range(30)]
        for name in names:
            connection.create_topic(name)
        for name in names:
            _fill(disk)
            _delete_topic(connection, name)


@case(brokers=("pelton",))
def a_refused_creation_does_not_block_a_deletion(context):
    """CreateTopics finds the disk full and gets none of the reserve. DeleteTopics works right after it.
    `cluster status` shows the full disk before and after a refused write, and until space is freed."""
    with _broker_on_small_disk(context) as (broker, disk), Connection(broker.port) as connection:
        kept = _topic_with_records(connection, "kept", 1)
        _topic_with_records(connection, "gone")
        _fill(disk)
        log_tool.await_status(broker.bootstrap, 4, "is full")  # No write has been refused yet.
        topics = [{"Name": "new", "NumPartitions": 500, "ReplicationFactor": 1}]
        answer = connection.call("CreateTopics", 7, {"timeoutMs": 10000, "Topics": topics})
        expect_equal(answer["Topics"][0]["ErrorCode"], _STORAGE_ERROR, "CreateTopics")
        _delete_topic(connection, "gone")
        _await_removal(disk, "gone")
        _await_produce(connection, kept)
        _fill(disk)
        expect_equal(connection.produce(kept, 0, _RECORD)["ErrorCode"], _STORAGE_ERROR, "produce")
        log_tool.await_status(broker.bootstrap, 4, "is full")
        for filler in disk.glob("filler*"):
            filler.unlink()
        log_tool.await_status(broker.bootstrap, 0)


@case(brokers=("pelton",))
def retention_rolls_without_inodes(context):
    """Nobody sends a request: the only segment expires on the full disk, and deleting it takes a new one."""
    overrides = {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0}
    with _broker_on_small_disk(context, overrides=overrides) as (broker, disk), Connection(broker.port) as connection:
        topic_id = _topic_with_records(connection, "aging", 0)
        _lower_retention(connection, "aging", "retention.ms")
        soon = int(time.time() * 1000) + 1500
        answer = connection.produce(topic_id, 0, batch([(b"k", b"v" * 100_000)], timestamp=soon))
        expect_equal(answer["ErrorCode"], 0, "produce")
        _fill(disk)
        _await_removal(disk, "aging")


@case(brokers=("pelton",))
def restart_on_a_full_disk(context):
    """The startup has to recover logs and to write new leader epochs. It works twice, and so do the deletions."""
    with _broker_on_small_disk(context, overrides={"log.flush.interval.messages": 1000}) as (broker, disk):
        with Connection(broker.port) as connection:
            kept = _topic_with_records(connection, "kept", 3)
            _topic_with_records(connection, "gone", partitions=3)
            _topic_with_records(connection, "bytes")
        for rack in ("a" * 5000, "b" * 5000):  # A new registration needs a new block in the metadata log.
            broker.kill9()
            _fill(disk)
            broker.start({"broker.rack": rack})
        await_log(broker, "is full and accepts no records")
        with Connection(broker.port) as connection:
            _delete_topic(connection, "gone")
            _await_removal(disk, "gone")
            _await_produce(connection, kept)  # The reserve has taken back what the two startups used.
            _fill(disk)  # On a disk with room, retention would wait for its regular check.
            _lower_retention(connection, "bytes", "retention.bytes")
            _await_removal(disk, "bytes")
            _await_produce(connection, kept)
            expect_equal(connection.fetch(kept, 0, 0)["LogStartOffset"], 0, "the log start of the other topic")


@case(brokers=("pelton",))
def loads_are_retried_when_there_is_space(context):
    """Without a reserve, recovery fails for lack of space. The partition comes online without another restart."""
    with _broker_on_small_disk(context) as (broker, disk):
        with Connection(broker.port) as connection:
            topic_id = _topic_with_records(connection, "late", 3)
        broker.stop()
        folder = broker.data_dir / "late-0"
        for path in [*broker.data_dir.glob(".reserve.*"), *folder.glob("*index"), folder / "leader-epoch-checkpoint"]:
            path.unlink()
        _fill(disk)
        broker.start()
        await_log(broker, "late-0 is offline", "No space left on device")
        with Connection(broker.port) as connection:
            expect_equal(connection.fetch(topic_id, 0, 0, max_wait=0)["ErrorCode"], _STORAGE_ERROR, "fetch")
            for filler in disk.glob("filler*"):
                filler.unlink()
            await_equal(lambda: connection.fetch(topic_id, 0, 0, max_wait=0)["HighWatermark"], 3, "the log end")
            _await_produce(connection, topic_id)


@case(brokers=("pelton",))
def reserve_is_released_during_compaction(context):
    """The compaction of both directories hangs in reading a segment, which is a link to a bad disk."""
    with (
        _broker_on_small_disk(context, ("a", "b"), {"log.cleaner.backoff.ms": 50}) as (broker, disk),
        mounted_disk(context) as slow,
        Connection(broker.port) as connection,
    ):
        _topic_with_records(connection, "c", partitions=2)
        _topic_with_records(connection, "t")
        for segment in list(disk.glob(f"*/c-?/{0:020}.log")):
            shutil.move(segment, slow.below / segment.parent.name)
            segment.symlink_to(slow.path / segment.parent.name)
        slow.order("held-read")
        resource = {"ResourceType": 2, "ResourceName": "c", "Configs": [{"Name": "cleanup.policy", "Value": "compact"}]}
        connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})

        def compactions():
            paths = set()
            for descriptor in glob.glob(f"/proc/{broker.pid}/fd/*"):
                with contextlib.suppress(FileNotFoundError):
                    paths.add(os.readlink(descriptor))
            return sum(path.startswith(str(slow.path)) for path in paths)

        await_equal(compactions, 2, "compactions that hang")
        _fill(disk)
        _delete_records(connection, "t")
        _delete_topic(connection, "t")
