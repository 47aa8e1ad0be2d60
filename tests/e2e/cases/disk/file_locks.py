"""A partition accepts appends while the disk holds a read of its active segment. The locks are the kernel's, so these
cases run on real file systems."""

import concurrent.futures
import contextlib
import os
import pathlib

from tests.e2e.case import Impossible, await_equal, await_that, case, expect, expect_equal
from tests.support import brokers, cgroups, log_tool, loop_mount, metrics
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_RATE = "pelton.log.verifier.bytes.per.second"
_COLD_BYTES = 2 << 20
_RECORD = batch([(b"k", b"v")], timestamp=4_000_000_000)


def _requested_bytes(broker):
    """The kernel counts a read when it is submitted."""
    counters = dict(line.split(": ") for line in pathlib.Path(f"/proc/{broker.pid}/io").read_text().splitlines())
    return int(counters["read_bytes"])


def _append_during_read(broker, cgroup, topic_id, start_reader):
    """Evicts the start of the segment, and appends while its first read is held. Returns the reader's result."""
    path = log_tool.segment(broker, "t-0")
    with Connection(broker.port) as connection, path.open("rb") as file:
        connection.wait_for_leader(topic_id, 0)
        first = connection.produce(topic_id, 0, _RECORD)["BaseOffset"]
        os.fsync(file.fileno())
        with cgroup.reads_held(path.stat().st_dev):
            before = _requested_bytes(broker)
            os.posix_fadvise(file.fileno(), 0, _COLD_BYTES, os.POSIX_FADV_DONTNEED)
            reader = start_reader()
            await_that(lambda: _requested_bytes(broker) > before, "nothing reads the segment")
            for number in range(1, 101):
                expect_equal(connection.produce(topic_id, 0, _RECORD)["BaseOffset"], first + number, "an append")
    return reader


def _appends_overtake_reads(context, file_system):
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        root = stack.enter_context(loop_mount.mounted(context.folder("disk"), file_system))
        try:
            cgroup = cgroups.Cgroup(io=True)
        except cgroups.Unavailable as problem:
            raise Impossible(str(problem)) from None
        stack.callback(cgroup.remove)
        broker = stack.enter_context(contextlib.closing(context.own_unstarted()))
        broker.runner = cgroup.runner()
        broker.start(brokers.NO_RETENTION | metrics.listener() | {"pelton.shards": 1, _RATE: 0}, root / "data")
        topic_id = log_tool.fill(broker, "t", count=60, size=100_000, configs={"flush.messages": 2**63 - 1})

        def fetch():
            with Connection(broker.port) as connection:
                return connection.fetch(topic_id, 0, 0)["Records"]

        records = _append_during_read(broker, cgroup, topic_id, lambda: pool.submit(fetch)).result()
        path = log_tool.segment(broker, "t-0")
        expect(records and path.read_bytes().startswith(records), "the consumer has got other bytes")

        broker.stop()
        broker.start({_RATE: 32 << 20, "pelton.log.verifier.interval.ms": 1})
        _append_during_read(broker, cgroup, topic_id, lambda: None)
        log_tool.flip(path, log_tool.positions(path)[5] + 1000)
        await_equal(lambda: metrics.value(broker, "pelton_damaged_partitions"), 1, "damaged partitions")


@case(brokers=("pelton",))
def on_ext4(context):
    """Neither a lagging consumer nor the verifier delays an append, and the verifier still finds damage."""
    _appends_overtake_reads(context, "ext4")


@case(brokers=("pelton",))
def on_xfs(context):
    """The same holds on XFS, whose buffered reads take the inode lock too."""
    _appends_overtake_reads(context, "xfs")
