"""Segments go while their bytes are on the way to clients that read slowly: each gets its whole response with the
correct bytes, because the response pins its segment. With each send path."""

import contextlib
import os
import time

from tests.e2e.case import case, expect, expect_equal
from tests.support.connection import Connection
from tests.support.known_log import KnownLog, SlowReader, read_whole

_BATCHES = 90  # 8 MiB in the first segment, which is what one answer may hold, and the rest in a second one
_OUTSTANDING = 8_000_000
_READERS = 6
_CONFIGS = {"segment.bytes": 8 << 20, "file.delete.delay.ms": 100}
_OVERRIDES = {"log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 100,
              "log.segment.delete.delay.ms": 100, "socket.send.buffer.bytes": 65536}


@case(brokers=("pelton",), smoke=True)
def sendfile(context):
    _each_event(context, "sendfile")


@case(brokers=("pelton",))
def auto(context):
    _each_event(context, "auto")


@case(brokers=("pelton",))
def splice(context):
    _each_event(context, "splice")


@case(brokers=("pelton",))
def copy(context):
    _each_event(context, "copy")


def _each_event(context, path):
    broker = context.own(_OVERRIDES | {"pelton.fetch.send.path": path})
    for event in (_retention, _delete_records, _delete_topic, _recreate):
        with Connection(broker.port) as connection:
            name = context.topic(event.__name__.strip("_").replace("_", "-"))
            log = KnownLog(connection, connection.create_topic(name, 1, _CONFIGS), _BATCHES)
            read_whole(broker.port, log)
            (folder,) = broker.partition_dirs(name)
            old = _files_of(folder)
            with _readers(broker, log) as readers:
                event(connection, name)
                _wait(lambda: not _still_there(broker, name, old), "the old segments' files stay")
                if event is _recreate:
                    _write_others(broker, connection, name)
                results = [reader.finish() for reader in readers]
            expect_equal([whole for _, whole in results], [True] * _READERS, f"{name}: the responses that are whole")
            expect(all(size > _OUTSTANDING for size, _ in results), f"{name}: a response lacks records: {results}")
    if context.long:  # what was pinned when it went is closed by a sweep, some seconds later
        _wait(lambda: not _deleted_but_open(broker), "deleted segments stay open", 40)
    expect(broker.alive(), "the broker has ended")


@contextlib.contextmanager
def _readers(broker, log):
    """Clients that ask for all, and have read some of it: most of the segment is on its way to each."""
    readers = [SlowReader(broker.port, log) for _ in range(_READERS)]
    try:
        for number, reader in enumerate(readers):
            expect(reader.read(20_000 * (number + 1)), "closed at the begin of an answer")
            expect(reader.size() > _OUTSTANDING, f"an answer of {reader.size()} bytes: not the whole segment")
        yield readers
    finally:
        for reader in readers:
            reader.close()


def _retention(connection, name):
    answer = connection.call("IncrementalAlterConfigs", 1, {"Resources": [
        {"ResourceType": 2, "ResourceName": name, "Configs": [
            {"Name": "retention.bytes", "ConfigOperation": 0, "Value": "1"}]}]})
    expect_equal(answer["Responses"][0]["ErrorCode"], 0, "altering retention.bytes")


def _delete_records(connection, name):
    answer = connection.call("DeleteRecords", 2, {"TimeoutMs": 10000, "Topics": [
        {"Name": name, "Partitions": [{"PartitionIndex": 0, "Offset": _BATCHES}]}]})
    expect_equal(answer["Topics"][0]["Partitions"][0]["ErrorCode"], 0, "DeleteRecords")


def _delete_topic(connection, name):
    answer = connection.call("DeleteTopics", 6, {"TimeoutMs": 10000, "Topics": [{"Name": name}]})
    expect_equal(answer["Responses"][0]["ErrorCode"], 0, "DeleteTopics")


def _recreate(connection, name):
    _delete_topic(connection, name)
    connection.create_topic(name, 1, _CONFIGS)


def _write_others(broker, connection, name):
    """Other bytes at the same offsets of the topic that has the name now."""
    topic_id = connection.call("Metadata", 12, {"Topics": [{"TopicId": b"\0" * 16, "Name": name}]}
                               )["Topics"][0]["TopicId"]
    read_whole(broker.port, KnownLog(connection, topic_id, _BATCHES, seed=2))


def _files_of(folder):
    """Inodes of the segments' files."""
    return {os.stat(path).st_ino for path in folder.glob("*.log")}


def _still_there(broker, name, old):
    """How many of the old files, but for the active segment, still have a name."""
    found = set()
    for folder in broker.data_dir.glob(f"{name}*"):
        with contextlib.suppress(FileNotFoundError):
            for file in os.listdir(folder):
                with contextlib.suppress(FileNotFoundError):
                    found.add(os.stat(folder / file).st_ino)
    return max(0, len(found & old) - 1)


def _deleted_but_open(broker):
    opened = []
    for number in os.listdir(f"/proc/{broker.pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            opened.append(os.readlink(f"/proc/{broker.pid}/fd/{number}"))
    return [path for path in opened if path.endswith(" (deleted)") and str(broker.data_dir) in path]


def _wait(condition, what, seconds=15):
    end = time.monotonic() + seconds
    while not condition():
        expect(time.monotonic() < end, what)
        time.sleep(0.02)
