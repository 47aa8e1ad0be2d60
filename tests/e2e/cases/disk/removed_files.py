"""Files that an operator or a cleaning job has removed: only their partition suffers, and it comes back without a
restart when the operator follows the advice in the log."""

import re
import shutil
import subprocess

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import journals, metrics
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_NOT_COORDINATOR = 16
_INVALID_REQUEST = 42
_STORAGE_ERROR = 56
_RECORD = batch([(b"k", b"v")])
_OFFSETS = "__consumer_offsets"


def _produce(connection, topic_id, partition=0):
    return connection.produce(topic_id, partition, _RECORD)["ErrorCode"]


def _end(connection, topic_id, partition=0):
    return connection.fetch(topic_id, partition, 0, max_wait=0)["HighWatermark"]


def _topic_with_records(connection, name, partitions=1):
    topic_id = connection.create_topic(name, partitions)
    for partition in list(range(partitions)) * 3:
        expect_equal(_produce(connection, topic_id, partition), 0, f"produce to {name}")
    return topic_id


def _delete_topic(connection, name):
    answer = connection.call("DeleteTopics", 6, {"TimeoutMs": 10000, "Topics": [{"Name": name}]})
    return answer["Responses"][0]["ErrorCode"]


def _commit(connection, offset):
    connection.call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": ["group"]})
    topics = [{"Name": "t", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]
    answer = connection.call("OffsetCommit", 8, {"GroupId": "group", "GenerationIdOrMemberEpoch": -1, "Topics": topics})
    return answer["Topics"][0]["Partitions"][0]["ErrorCode"]


def _committed(connection):
    groups = [{"GroupId": "group", "Topics": [{"Name": "t", "PartitionIndexes": [0]}]}]
    (group,) = connection.call("OffsetFetch", 8, {"Groups": groups})["Groups"]
    return None if group["ErrorCode"] else group["Topics"][0]["Partitions"][0]["CommittedOffset"]


def _offline(broker):
    page = metrics.page(broker)
    return [metrics.total(page, name) for name in ("kafka_offline_log_directories", "kafka_offline_replicas")]


def _stopped_broker_with_a_commit(context):
    broker = context.measured({"offsets.topic.num.partitions": 3})
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        await_equal(lambda: _commit(connection, 5), 0, "the first commit")
        expect_equal(_delete_topic(connection, _OFFSETS), _INVALID_REQUEST, "deleting the healthy offsets topic")
    broker.stop()
    return broker


@case(brokers=("pelton",), smoke=True)
def offsets_topic_can_be_deleted(context):
    """After rm -r __consumer_offsets-*, the log advises deleting the topic, and that brings commits back."""
    broker = _stopped_broker_with_a_commit(context)
    for folder in broker.data_dir.glob(f"{_OFFSETS}-*"):
        shutil.rmtree(folder)
    broker.start()
    await_log(broker, "delete the topic")
    with Connection(broker.port) as connection:
        expect_equal(_commit(connection, 6), _NOT_COORDINATOR, "a commit without the directory")
        expect_equal(_delete_topic(connection, _OFFSETS), 0, "DeleteTopics")
        await_equal(lambda: _commit(connection, 7), 0, "a commit after the deletion")
        expect_equal(_delete_topic(connection, _OFFSETS), _INVALID_REQUEST, "deleting the new offsets topic")
    broker.kill9()
    broker.start()
    with Connection(broker.port) as connection:
        await_equal(lambda: _committed(connection), 7, "the offset after a crash")


@case(brokers=("pelton",))
def coordinator_loads_a_restored_directory(context):
    """The directories of the offsets topic are moved back while the broker runs."""
    broker = _stopped_broker_with_a_commit(context)
    aside = context.folder("aside")
    for folder in list(broker.data_dir.glob(f"{_OFFSETS}-*")):
        folder.rename(aside / folder.name)
    broker.start()
    expect_equal(_offline(broker), [0, 1], "offline directories and partitions")
    (name,) = re.findall(rf"({_OFFSETS}-\d+) is offline", _log_with(broker, "is offline"))
    (aside / name).rename(broker.data_dir / name)
    with Connection(broker.port) as connection:
        await_equal(lambda: _committed(connection), 5, "the restored offset")
        expect_equal(_commit(connection, 6), 0, "a commit")
    expect_equal(_offline(broker), [0, 0], "offline directories and partitions")


def _log_with(broker, text):
    await_log(broker, text)
    return broker.log_file.read_text()


@case(brokers=("pelton",))
def repairs_need_no_restart(context):
    """One partition has a truncated segment, and one has lost its partition.metadata. The broker logs each once."""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = _topic_with_records(connection, "t", 2)
    broker.stop()
    segment = broker.data_dir / "t-0" / f"{0:020}.log"
    intact = segment.read_bytes()
    segment.write_bytes(intact[:-10])
    (broker.data_dir / "t-1" / "partition.metadata").unlink()
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal([_produce(connection, topic_id, each) for each in (0, 1)], [_STORAGE_ERROR] * 2, "produce")
        for stray in broker.data_dir.glob("t-1.*-stray"):
            stray.rename(broker.data_dir / "t-1")
        await_equal(lambda: _end(connection, topic_id, 1), 3, "the end of the renamed stray")
        segment.write_bytes(intact)
        await_equal(lambda: _end(connection, topic_id, 0), 3, "the end of the restored segment")
        expect_equal([_produce(connection, topic_id, each) for each in (0, 1)], [0, 0], "produce")
    expect_equal(_log_with(broker, "is online again").count("t-0 is offline"), 1, "log messages")
    broker.kill9()
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal([_end(connection, topic_id, each) for each in (0, 1)], [4, 4], "the ends after a crash")


@case(brokers=("pelton",))
def loss_of_a_directory_can_be_accepted(context):
    """Creating the missing directory with the accept-data-loss file brings the partition online at its old end, and it
    still opens after a crash right afterwards."""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = _topic_with_records(connection, "t")
    broker.stop()
    folder = broker.data_dir / "t-0"
    shutil.rmtree(folder)
    broker.start()
    await_log(broker, "with the empty file accept-data-loss")
    folder.mkdir()
    (folder / "accept-data-loss").touch()
    with Connection(broker.port) as connection:
        await_equal(lambda: connection.fetch(topic_id, 0, 3, max_wait=0)["ErrorCode"], 0, "a fetch at the old end")
    broker.kill9()
    expect(not (folder / "accept-data-loss").exists(), "the marker counts for one load")
    broker.start()
    with Connection(broker.port) as connection:
        produced = connection.produce(topic_id, 0, _RECORD)
        expect_equal([produced["ErrorCode"], produced["BaseOffset"]], [0, 3], "produce after the crash")


@case(brokers=("pelton",))
def removal_is_no_disk_failure(context):
    """Partition directories disappear from a second log directory while the broker runs. An empty partition is created
    again, one with records waits for its directory, and the log directory and the shutdown are unaffected."""
    broker = context.own_unstarted()
    second = context.folder("second")
    settings = {
        "log.dirs": second,
        "metadata.log.dir": broker.data_dir,
        "log.retention.check.interval.ms": 100,
        "log.initial.task.delay.ms": 0,
        "log.retention.ms": -1,
    }
    broker.start(context.overrides | metrics.listener() | settings)
    aside = context.folder("aside") / "t-0"
    with Connection(broker.port) as connection:
        topic_id = _topic_with_records(connection, "t", 3)
        await_that(lambda: journals.are_empty(second), "the journal could still rebuild the partitions")
        empty = connection.create_topic("empty")
        shutil.rmtree(second / "empty-0")
        shutil.rmtree(second / "t-2")
        (second / "t-0").rename(aside)
        await_equal(lambda: _produce(connection, empty), 0, "produce to the empty partition")
        await_log(broker, "t-0 is offline: its directory is missing")
        await_equal(lambda: _offline(broker), [0, 2], "offline directories and partitions")
        expect_equal(_produce(connection, topic_id, 1), 0, "produce to the untouched partition")
        aside.rename(second / "t-0")
        await_equal(lambda: _end(connection, topic_id), 3, "the end of the restored partition")
    broker.stop()
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal([_end(connection, topic_id, each) for each in range(3)], [3, 4, -1], "the ends after a restart")
        expect_equal(_delete_topic(connection, "t"), 0, "DeleteTopics")


@case(brokers=("pelton",))
def derived_files_are_not_needed(context):
    """Checkpoints, durable marks, leader epochs, snapshots, the reserve and a deleted topic's directory are removed,
    both while the broker runs and while it is stopped."""
    broker = context.measured({"log.flush.offset.checkpoint.interval.ms": 50})
    patterns = ("*-checkpoint", ".durable-offsets-*", ".reserve.*", "*/leader-epoch-checkpoint", "*/*.snapshot")

    def clean_up():
        for path in [path for pattern in patterns for path in broker.data_dir.glob(pattern)]:
            path.unlink(missing_ok=True)
        for folder in broker.data_dir.glob("*-delete"):
            shutil.rmtree(folder, ignore_errors=True)

    with Connection(broker.port) as connection:
        topic_id = _topic_with_records(connection, "t")
        _topic_with_records(connection, "gone")
        expect_equal(_delete_topic(connection, "gone"), 0, "DeleteTopics")
    for end, stop in enumerate((broker.stop, broker.kill9), start=4):
        clean_up()
        with Connection(broker.port) as connection:
            expect_equal(_produce(connection, topic_id), 0, "produce")
        stop()
        clean_up()
        broker.start()
        with Connection(broker.port) as connection:
            expect_equal(_end(connection, topic_id), end, "the log end")
        expect_equal(_offline(broker), [0, 0], "offline directories and partitions")


@case(brokers=("pelton",))
def advice_for_a_missing_meta_properties(context):
    """The startup is refused, and the file that the error describes lets the broker start with its data."""
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = _topic_with_records(connection, "t")
    broker.stop()
    (broker.data_dir / "meta.properties").unlink()
    ended = subprocess.run(broker.command(), capture_output=True, text=True, timeout=30, check=False)
    advice = re.search(r"with the lines (version=1), (node.id=1) and (cluster.id=)", ended.stderr)
    expect(ended.returncode == 1 and advice, f"exit code {ended.returncode}: {ended.stderr}")
    cluster_id = re.search(r"cluster.id=(\S+)", broker.log_file.read_text())[1]
    (broker.data_dir / "meta.properties").write_text("\n".join(advice.groups()) + cluster_id + "\n")
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(_end(connection, topic_id), 3, "the log end")
        expect_equal(_produce(connection, topic_id), 0, "produce")
