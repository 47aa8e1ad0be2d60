"""Background work on a disk where clients wait for syncs: it gets done, and its steps harm no other user of a file."""

import contextlib
import os
import pathlib
import threading
import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.support import kafka_codec, log_tool, metrics, status
from tests.support.connection import Connection

_SETTINGS = {"log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 100, "log.cleaner.backoff.ms": 100}
_PAGE_CACHE = {"flush.messages": 2**63 - 1}
_SEGMENTS = {"segment.bytes": 4 << 20, "file.delete.delay.ms": 0}
_VALUE_BYTES = 500_000
_BATCHES_IN_SEGMENT = 8


def _batch(key, value):
    return kafka_codec.batch([(key, value)], timestamp=int(time.time() * 1000))


@contextlib.contextmanager
def _waiting_client(broker):
    """Writes to a synced topic throughout, and checks afterwards that it has every record."""
    stop, offsets = threading.Event(), []
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("synced")

        def produce():
            while not stop.wait(0.01):
                offsets.append(connection.produce(topic_id, 0, _batch(None, b"x"))["BaseOffset"])

        thread = threading.Thread(target=produce)
        thread.start()
        try:
            await_that(lambda: metrics.value(broker, "pelton_disk_paced") == 1, "the disk is not paced")
            yield
        finally:
            stop.set()
            thread.join()
        expect_equal([batch["base"] for batch in connection.read_log(topic_id)], offsets, "the synced records")


def _fill(connection, name, configs, keys):
    """Returns the topic's id and the value of each offset."""
    topic_id = connection.create_topic(name, 1, _PAGE_CACHE | _SEGMENTS | configs)
    values = [os.urandom(_VALUE_BYTES) for _ in keys]
    for key, value in zip(keys, values, strict=True):
        expect_equal(connection.produce(topic_id, 0, _batch(key, value))["ErrorCode"], 0, "the error of Produce")
    return topic_id, values


def _set_broker_key(connection, key, value):
    """Returns the error code."""
    resource = {"ResourceType": 4, "ResourceName": "", "Configs": [{"Name": key, "Value": str(value)}]}
    return connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"][0]["ErrorCode"]


def _paced_seconds(broker, work):
    return metrics.value(broker, "pelton_disk_paced_work_seconds_total", work=work)


def _await_no_backlog(broker):
    def holds_deleted_segment():
        for descriptor in pathlib.Path(f"/proc/{broker.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                if (target := str(descriptor.readlink())).endswith("(deleted)") and ".log" in target:
                    return True
        return False

    await_that(lambda: metrics.value(broker, "pelton_disk_backlog_bytes") == 0, "a backlog stays")
    await_that(lambda: not holds_deleted_segment(), "a deleted segment stays open")


@case(smoke=True, brokers=("pelton",))
def deletion_spares_backups(context):
    """A deleted segment stays whole under another link, for an open descriptor, and behind a symbolic link."""
    broker = context.own(_SETTINGS | metrics.listener())
    backup = context.folder("backup")
    with _waiting_client(broker), Connection(broker.port) as connection:
        _fill(connection, "doomed", {}, [None] * (4 * _BATCHES_IN_SEGMENT + 1))
        (folder,) = broker.partition_dirs("doomed")
        linked, opened, moved, *others = sorted(folder.glob("*.log"))
        expect_equal(len(others), 2, "further segments")
        contents = [path.read_bytes() for path in (linked, opened, moved)]
        (backup / "linked").hardlink_to(linked)
        moved.rename(backup / "moved")
        moved.symlink_to(backup / "moved")
        with opened.open("rb") as reader:
            answer = connection.call("DeleteTopics", 6, {"TimeoutMs": 10000, "Topics": [{"Name": "doomed"}]})
            expect_equal(answer["Responses"][0]["ErrorCode"], 0, "the error of DeleteTopics")
            await_that(lambda: not list(broker.data_dir.glob("doomed-*")), "the topic's directory stays")
            _await_no_backlog(broker)
            found = [(backup / "linked").read_bytes(), reader.read(), (backup / "moved").read_bytes()]
        expect_equal([a == b for a, b in zip(found, contents, strict=True)], [True] * 3, "the copies that are whole")
        expect(_paced_seconds(broker, "deletion") > 0, "the deletion was not paced")
        expect(_paced_seconds(broker, "writeback") > 0, "nothing was written back")


@case(smoke=True, brokers=("pelton",))
def compaction(context):
    """Paced compaction keeps the newest value of each key, also across a crash."""
    broker = context.own(_SETTINGS | metrics.listener())
    keys = [b"%d" % (index // 2) for index in range(3 * _BATCHES_IN_SEGMENT + 1)]

    def stored(connection):
        return [record[4] for batch in connection.read_log(topic_id) for record in batch["records"]]

    with _waiting_client(broker), Connection(broker.port) as connection:
        configs = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0}
        topic_id, values = _fill(connection, "keyed", configs, keys)
        newest = list(dict(zip(keys, values, strict=True)).values())
        await_that(lambda: stored(connection) == newest, "the topic is not compacted")
        _await_no_backlog(broker)
        expect(_paced_seconds(broker, "compaction") > 0, "compaction was not paced")
    broker.kill9()
    with Connection(broker.start().port) as connection:
        connection.wait_for_leader(topic_id)
        expect(stored(connection) == newest, "the records differ after the restart")


@case(brokers=("pelton",))
def nothing_is_paced_without_waiting_clients(context):
    """A disk with only page-cache topics gets no early writeback. Only a rolled segment takes steps before its sync."""
    broker = context.own(_SETTINGS | metrics.listener())
    with Connection(broker.port) as connection:
        _fill(connection, "cached", {"segment.bytes": 1 << 30}, [None] * (2 * _BATCHES_IN_SEGMENT))
        expect_equal(metrics.value(broker, "pelton_disk_paced_work_seconds_total"), 0, "the time of paced work")
        _fill(connection, "rolled", {}, [None] * (2 * _BATCHES_IN_SEGMENT))
    await_that(lambda: _paced_seconds(broker, "writeback") > 0, "the rolled segment was not written back")
    expect_equal(metrics.value(broker, "pelton_disk_paced"), 0, "pelton_disk_paced")


def _warns_of_pacing(broker):
    """Returns whether the overview does, and whether cluster status does."""
    codes = [warning["code"] for warning in status.get(broker, "overview")["warnings"]]
    report = _Tool("--bootstrap-server", broker.bootstrap).text("cluster status")
    return "pacing_off" in codes, "pelton.disk.step.us" in report


@case(smoke=True, brokers=("pelton",))
def the_key_turns_pacing_off_and_on(context):
    broker = context.own(_SETTINGS | metrics.listener())
    with _waiting_client(broker), Connection(broker.port) as connection:
        for value, paced in ((-1, 0), (500, 1)):
            expect_equal(_set_broker_key(connection, "pelton.disk.step.us", value), 0, f"the error for {value}")
            await_equal(lambda: metrics.value(broker, "pelton_disk_paced"), paced, f"pelton_disk_paced with {value}")
            await_equal(lambda: _warns_of_pacing(broker), (not paced,) * 2, f"the warnings with {value}")
        for value in (-2, 1_000_001, "1ms"):
            expect(_set_broker_key(connection, "pelton.disk.step.us", value) != 0, f"{value} is accepted")


@case(smoke=True, brokers=("pelton",))
def cold_reads_take_turns(context):
    """A consumer of a backlog takes steps only for what is not in the page cache."""
    broker = context.own(_SETTINGS | metrics.listener())

    def stored():
        return [record[4] for batch in connection.read_log(topic_id) for record in batch["records"]]

    with _waiting_client(broker), Connection(broker.port) as connection:
        topic_id, values = _fill(connection, "backlog", {}, [None] * (3 * _BATCHES_IN_SEGMENT))
        (folder,) = broker.partition_dirs("backlog")
        for path in folder.glob("*.log"):
            with path.open("rb") as segment:
                os.fsync(segment.fileno())
                os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        expect(stored() == values, "the records differ when they are read from the disk")
        expect(_paced_seconds(broker, "fetch") > 0, "the reads were not paced")


@case(long=True, brokers=("pelton",))
def a_growing_backlog_is_reported(context):
    """A throttle holds compaction back. Its backlog includes the logs that wait, and the warning ends with it."""
    broker = context.own(_SETTINGS | metrics.listener() | {"log.cleaner.io.max.bytes.per.second": 1000})

    def backlog(name):
        return metrics.value(broker, f"pelton_disk_backlog_{name}", work="compaction")

    with Connection(broker.port) as connection:
        configs = _PAGE_CACHE | {"cleanup.policy": "compact", "segment.bytes": 1 << 20}
        topic_id, written, end = connection.create_topic("keyed", 4, configs), 0, time.monotonic() + 120
        while backlog("growing_seconds") < 30:
            expect(time.monotonic() < end, "the growth is not reported")
            connection.produce(topic_id, written % 4, _batch(b"key", bytes(_VALUE_BYTES)))
            written += 1
            time.sleep(0.1)
        expect(backlog("bytes") > 0.8 * written * _VALUE_BYTES, f"the backlog is {backlog('bytes')} bytes")
        log_tool.await_status(broker.bootstrap, 0, "the compaction backlog has kept growing")
        expect_equal(_set_broker_key(connection, "log.cleaner.io.max.bytes.per.second", 1e12), 0, "the error")
        await_equal(lambda: (backlog("bytes"), backlog("growing_seconds")), (0, 0), "the backlog and its growth")
