"""The number of threads with many shards, and a broker that may not start as many as it wants."""

import contextlib
import os
import pathlib
import subprocess

from tests.e2e.case import Impossible, await_that, case, expect, expect_equal
from tests.support import brokers
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_SMALL = batch([(b"k", b"v")])
_BULK = batch([(b"k", bytes(70_000))])  # It is too large for the commit journal, so its log is synced directly.
_SPARE_THREADS = 4


def _load(broker, partitions):
    """Writes to all partitions of a new topic at once, and returns the most threads seen after a request."""
    threads = 0
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t", partitions)
        for records in (_SMALL, _BULK, _SMALL):
            data = [{"Index": partition, "Records": records} for partition in range(partitions)]
            request = {"Acks": -1, "TimeoutMs": 60_000, "TopicData": [{"TopicId": topic_id, "PartitionData": data}]}
            results = connection.call("Produce", 13, request)["Responses"][0]["PartitionResponses"]
            expect_equal({each["ErrorCode"] for each in results}, {0}, "the error codes of the appends")
            threads = max(threads, len(broker.threads()))
        expect_equal(connection.fetch(topic_id, partitions - 1, 0)["HighWatermark"], 3, "the end of a log")
    return threads


def _file_threads(broker):
    return sum(name.startswith(brokers.FILE_WORKERS) for name in broker.thread_names())


def _as_plain_user():
    """Returns a runner whose user has no other process. It keeps only the capability to access the test's files."""
    if os.geteuid() != 0:
        raise Impossible("changing the user needs root")
    return (
        "setpriv",
        f"--reuid={10_000_000 + os.getpid()}",
        "--inh-caps=+dac_override",
        "--ambient-caps=+dac_override",
    )


@contextlib.contextmanager
def _pids_cgroup():
    root = pathlib.Path("/sys/fs/cgroup")
    group = (root / "pids" if (root / "pids").is_dir() else root) / f"pelton-test-{os.getpid()}"
    try:
        group.mkdir()
    except OSError as error:
        raise Impossible(f"cannot create a cgroup: {error}") from None
    try:
        if not (group / "pids.max").exists():
            raise Impossible("the pids controller is not enabled")
        yield group
    finally:
        group.rmdir()


@case(brokers=("pelton",))
def many_shards(context):
    """The shards and their file threads leave room for one worker per shard, and idle file threads end."""
    broker = context.own({"pelton.shards": 64})
    threads = _load(broker, 512)
    expect(threads <= 3 * 64 + 64, f"64 shards use {threads} threads")
    await_that(lambda: _file_threads(broker) <= _SPARE_THREADS, "idle file threads do not end")
    broker.stop()


@case(brokers=("pelton",))
def limit_of_the_user(context):
    """No further thread can start after startup."""
    broker = context.own_unstarted()
    broker.runner = _as_plain_user()
    broker.start(context.overrides | {"pelton.shards": 8})
    subprocess.run([*broker.runner, "prlimit", f"--pid={broker.pid}", "--nproc=1"], check=True)
    _load(broker, 64)
    broker.stop()


@case(brokers=("pelton",))
def limit_of_the_cgroup(context):
    """The shards share 3 further threads."""
    with _pids_cgroup() as group, contextlib.closing(context.own({"pelton.shards": 8})) as broker:
        (group / "cgroup.procs").write_text(str(broker.pid))
        (group / "pids.max").write_text(str(len(broker.threads()) + 3))
        _load(broker, 64)
        broker.stop()
        expect("Raise the limit on threads" in broker.log_file.read_text(), "the log does not name the limit")


@case(brokers=("pelton",))
def too_few_threads_to_start(context):
    broker = context.own_unstarted()
    broker.overrides = context.overrides | {"pelton.shards": 8}
    for limit in range(1, 10):
        broker.runner = (*_as_plain_user(), "prlimit", f"--nproc={limit}")
        ended = subprocess.run(broker.command(), capture_output=True, text=True, timeout=60, check=False)
        expect_equal(ended.returncode, 1, f"the exit code with {limit} threads ({ended.stderr})")
        expect("raise the limit on threads" in ended.stderr, f"the error with {limit} threads: {ended.stderr}")
