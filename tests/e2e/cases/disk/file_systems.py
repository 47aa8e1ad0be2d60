"""Log directories on FUSE, on overlayfs and across file systems: every acknowledgement follows a sync of its own files,
and cached records are sent with sendfile."""

import contextlib
import os
import shutil
import signal
import subprocess

from tests.e2e.case import Impossible, Skip, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import kernel_trace, page_cache
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.known_log import KnownLog, read_whole

_STORAGE_ERROR = 56
_FIRST_SEGMENT = f"{0:020}.log"


def _start(context, data_dir=None, settings=None):
    overrides = context.overrides | {"pelton.shards": 1} | (settings or {})
    return context.own_unstarted().start(overrides, data_dir=data_dir)


def _produce(connection, topic_id, partitions, size=1):
    """Sends one acks=all request with a batch for each partition, and returns the error codes in their order."""
    response = connection.call(
        "Produce",
        13,
        {
            "Acks": -1,
            "TimeoutMs": 15000,
            "TopicData": [
                {
                    "TopicId": topic_id,
                    "PartitionData": [
                        {"Index": index, "Records": batch([(b"k", bytes(size))])} for index in partitions
                    ],
                }
            ],
        },
    )
    errors = {each["Index"]: each["ErrorCode"] for each in response["Responses"][0]["PartitionResponses"]}
    return [errors[index] for index in partitions]


@case(smoke=True, brokers=("pelton",))
def many_partitions(context):
    """Without a journal, a request to 20 partitions syncs 20 segments, and a failed sync fails only its partition."""
    partitions = range(20)
    with mounted_disk(context) as disk:
        broker = _start(context, disk.path / "data", {"pelton.journal.bytes": 0})
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("many", len(partitions))
            for _ in range(2):
                disk.take_synced()
                expect_equal(_produce(connection, topic_id, partitions), [0] * 20, "errors on a healthy disk")
                missing = {f"data/many-{index}/{_FIRST_SEGMENT}" for index in partitions} - disk.take_synced()
                expect_equal(missing, set(), "segments that were acknowledged without a sync")
            disk.order("eio-sync=*/many-1?/*.log")
            expect_equal(
                _produce(connection, topic_id, partitions),
                [0] * 10 + [_STORAGE_ERROR] * 10,
                "errors when the syncs of 10 partitions fail",
            )
        broker.kill9()


@case(brokers=("pelton",))
def many_partitions_with_a_journal(context):
    """Each acknowledgement follows a sync of the journal, or of all segments until the journal is ready."""
    partitions = range(20)
    segments = {f"data/many-{index}/{_FIRST_SEGMENT}" for index in partitions}
    with mounted_disk(context) as disk:
        broker = _start(context, disk.path / "data")
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("many", len(partitions))

            def only_the_journal_is_synced():
                disk.take_synced()
                expect_equal(_produce(connection, topic_id, partitions), [0] * 20, "errors")
                synced = disk.take_synced()
                expect(segments <= synced or any(".journal." in path for path in synced), f"synced: {synced}")
                return not segments & synced

            await_that(only_the_journal_is_synced, "the segments are still synced")
        broker.kill9()


@case(brokers=("pelton",))
def new_partitions_and_segments(context):
    """The first record of a partition or a segment is not acknowledged if its file or its name cannot be synced."""
    with mounted_disk(context) as disk:
        broker = _start(context, disk.path / "data")
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("new", 7, {"segment.bytes": 1 << 20})
            rolled = {0: "new-0", 1: f"new-1/{1:020}.log", 2: "new-2/*.timeindex"}
            expect_equal(_produce(connection, topic_id, rolled, 600_000), [0] * 3, "errors in the first segments")
            new = {3: "new-3", 4: "new-4/*.log", 5: "new-5/partition.metadata", 6: "data"}
            for partition, pattern in (rolled | new).items():
                disk.order(f"eio-sync=*/{pattern}")
                expect_equal(
                    _produce(connection, topic_id, [partition], 600_000),
                    [_STORAGE_ERROR],
                    f"error when the sync of {pattern} fails",
                )
        broker.kill9()


@case(brokers=("pelton",))
def partition_on_another_file_system(context):
    """A partition directory that is a symbolic link is synced at a roll, after a crash and at shutdown."""
    with mounted_disk(context) as disk:
        broker = _start(context)
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("linked", 1, {"segment.bytes": 1 << 20})
            expect_equal(_produce(connection, topic_id, [0], 600_000), [0], "error before the move")
        broker.stop()
        shutil.move(broker.data_dir / "linked-0", disk.path / "moved", copy_function=shutil.copyfile)
        (broker.data_dir / "linked-0").symlink_to(disk.path / "moved")
        broker.start().stop()
        expect_equal(disk.take_synced(), set(), "paths synced for a log that has not changed")
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_produce(connection, topic_id, [0], 600_000), [0], "error at the roll")
        records = {"moved", f"moved/{1:020}.log"}
        expect_equal(records - disk.take_synced(), set(), "paths not synced before the acknowledgement")
        broker.kill9()
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(connection.fetch(topic_id, 0, 1, max_wait=0)["ErrorCode"], 0, "error after the crash")
        expect_equal(records - disk.take_synced(), set(), "paths not synced by recovery")
        disk.order("eio-sync=*.timeindex")
        os.kill(broker.pid, signal.SIGTERM)
        expect_equal(broker.wait(), 3, "the exit code after an index could not be synced")
        expect(not (broker.data_dir / ".kafka_cleanshutdown").exists(), "the marker vouches for an unsynced index")


@case(brokers=("pelton",))
def deleting_a_linked_partition(context):
    """The deletion of a topic removes the files of a partition that is a symbolic link, and the link."""
    broker = context.own({"log.segment.delete.delay.ms": 0})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("linked", 1, {"file.delete.delay.ms": 0})
        expect_equal(_produce(connection, topic_id, [0], 100), [0], "error before the move")
    broker.stop()
    target = context.folder("elsewhere") / "moved"
    shutil.move(broker.data_dir / "linked-0", target)
    (broker.data_dir / "linked-0").symlink_to(target)
    broker.start()
    with Connection(broker.port) as connection:
        connection.call("DeleteTopics", 6, {"Topics": [{"Name": "linked", "TopicId": bytes(16)}], "TimeoutMs": 30000})
    await_that(lambda: not list(broker.data_dir.glob("linked-0*")), "the link is still there")
    expect_equal(list(target.iterdir()), [], "files in the link's target")


@contextlib.contextmanager
def _overlay(context):
    folder = context.folder("overlay")
    for name in ("lower", "upper", "work", "merged"):
        (folder / name).mkdir()
    options = f"lowerdir={folder}/lower,upperdir={folder}/upper,workdir={folder}/work"
    mounted = subprocess.run(
        ["mount", "-t", "overlay", "overlay", "-o", options, folder / "merged"],
        capture_output=True,
        text=True,
        check=False,
    )
    if mounted.returncode != 0:
        raise Impossible(f"no overlayfs can be mounted: {mounted.stderr.strip()}")
    try:
        yield folder / "merged"
    finally:
        subprocess.run(["umount", "--lazy", folder / "merged"], check=True)


@case(brokers=("pelton",))
def sendfile_on_overlayfs(context):
    """Cached records go out with sendfile, although cachestat sees no page of a file on overlayfs."""
    with _overlay(context) as merged:
        broker = _start(context, merged / "data")
        with Connection(broker.port) as connection:
            log = KnownLog(connection, connection.create_topic("cached"), 20)
        with page_cache.held(broker.segments("cached")):
            try:
                trace = kernel_trace.SystemCalls(broker.pid, context.folder("trace"), "sendfile")
            except kernel_trace.Unavailable as problem:
                raise Skip(str(problem)) from None
            read_whole(broker.port, log)
            sent = sum(max(call.result, 0) for call in trace.stop())
        expect(sent > 0.9 * len(log.stored), f"sendfile has sent {sent} of {len(log.stored)} bytes")
        broker.stop()
