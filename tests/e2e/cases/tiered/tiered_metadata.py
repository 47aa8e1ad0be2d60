"""__remote_log_metadata: its creation, its protection, and its replay after restarts and reassignments."""

import base64
import pathlib
import shutil
import time

from tests.e2e.case import await_equal, await_log, case, expect, expect_equal
from tests.support import kafka_codec, remote_history, tiered
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.transactional import error_codes

_TOPIC = "__remote_log_metadata"
_PARTITIONS = "rlmm.config.remote.log.metadata.topic.num.partitions"
_UNKNOWN_TOPIC, _INVALID_TOPIC, _INVALID_REQUEST = 3, 17, 42


def _describe(connection):
    return connection.call("Metadata", 12, {"Topics": [{"Name": _TOPIC}], "AllowAutoTopicCreation": False})["Topics"][0]


def _more_partitions(count):
    return (
        "CreatePartitions",
        3,
        {"TimeoutMs": 60_000, "Topics": [{"Name": _TOPIC, "Count": count, "Assignments": None}]},
    )


@case(brokers=("pelton",))
def survives_mistakes(context):
    """With the default settings, neither admin requests nor stray records make a single node forget a segment."""
    settings = tiered.settings(context.folder("bucket"))
    del settings[_PARTITIONS]
    broker = context.own(settings)
    with Connection(broker.port) as connection:
        expect_equal(_describe(connection)["ErrorCode"], _UNKNOWN_TOPIC, "the topic before it is needed")
        topic = tiered.Topic(broker, "events")
        topic.fill(1)
        described = _describe(connection)
        expect_equal(len(described["Partitions"]), 50, "partitions")

        added = connection.call(*_more_partitions(60))["Results"][0]
        deleted = connection.call("DeleteTopics", 5, {"TopicNames": [_TOPIC], "TimeoutMs": 60_000})["Responses"][0]
        everything = [{"Name": _TOPIC, "Partitions": [{"PartitionIndex": 0, "Offset": -1}]}]
        emptied = connection.call("DeleteRecords", 2, {"Topics": everything})["Topics"][0]["Partitions"][0]
        errors = [result["ErrorCode"] for result in (added, deleted, emptied)]
        expect_equal(errors, [_INVALID_REQUEST, _INVALID_REQUEST, _INVALID_TOPIC], "the refusals")

        configs = [{"Name": "retention.ms", "Value": "1"}, {"Name": "retention.bytes", "Value": "0"}]
        body = {"Resources": [{"ResourceType": 2, "ResourceName": _TOPIC, "Configs": configs}]}
        expect_equal(connection.call("AlterConfigs", 2, body)["Responses"][0]["ErrorCode"], 0, "a short retention")
        used = next(index for index in range(50) if list(connection.read_log(described["TopicId"], index)))
        # These records take several reads to replay.
        for _ in range(3):
            connection.produce(described["TopicId"], used, kafka_codec.batch([(None, b"x" * 40_000), (None, None)]))
    end = topic.fill(2)
    await_log(broker, f"{_TOPIC}-{used} has a record at offset 2 that is skipped")
    broker.kill9()
    broker.start({_PARTITIONS: 7, "pelton.shards": 3})
    topic.expect_values(0, end)


@case(brokers=("pelton",))
def longer_retention_of_the_topic_applies(context):
    broker = tiered.own_broker(context, remote_history.ONE_PARTITION)
    topic = tiered.Topic(broker, "events")
    topic.fill(1)
    broker.stop()
    broker.start({"rlmm.config.remote.log.metadata.topic.retention.ms": 1})
    for _ in range(3):  # Each of these waits for a retention check.
        end = topic.fill(1)
    broker.stop()
    expect("config set" not in broker.log_file.read_text(), "the broker advises the shorter retention")
    broker.start()
    topic.expect_values(0, end)


def _history_of_deleted_topic():
    return remote_history.values("forgotten", b"f" * 16, range(50), remote_history.DELETED)


@case(brokers=("pelton",))
def startup_uses_only_a_valid_snapshot(context):
    """The warning about an early stray record shows whether a startup has replayed the whole topic."""
    broker = tiered.own_broker(context, remote_history.ONE_PARTITION | {"pelton.shards": 2})
    topic = tiered.Topic(broker, "events")
    topic.fill(1)
    for _ in range(2):
        covered = remote_history.append(broker, [b"stray", *_history_of_deleted_topic()])
        path = remote_history.await_snapshot(broker.data_dir, covered)
        end = topic.fill(1)
    broker.stop()
    valid = path.read_bytes()
    expect(b"forgotten" not in valid, "the snapshot keeps a deleted topic")

    def without_segments(**changes):
        names = ("version", "topic", "base", "next", "epoch", "crc")
        fields = dict(zip(names, remote_history.SNAPSHOT_HEADER.unpack_from(valid), strict=True)) | changes
        header = remote_history.SNAPSHOT_HEADER.pack(*fields.values())
        return header + kafka_codec.crc32c(header).to_bytes(4, "big")

    for name, contents in {
        "valid": valid,
        "torn": valid[:-9],
        "of another topic": without_segments(topic=bytes(16)),
        "of another history": without_segments(crc=0),
        "ahead of the topic": without_segments(base=9_000, next=9_001),
    }.items():
        path.write_bytes(contents)
        broker.log_file.write_text("")
        broker.start({"pelton.shards": 3})
        topic.expect_values(0, end)
        await_equal(
            lambda old=contents: path.read_bytes() == old, name == "valid", f"keeping a snapshot that is {name}"
        )
        broker.stop()
        expect_equal("that is skipped" in broker.log_file.read_text(), name != "valid", f"a full replay ({name})")


@case(long=True, brokers=("pelton",))
def follows_the_cluster(context):
    """A new replica replays records that its broker had skipped, also after partitions were added to the topic. The
    objects of a topic that was deleted while no broker ran are removed, and no others."""
    bucket = pathlib.Path(context.folder("bucket"))
    settings = tiered.settings(bucket) | {_PARTITIONS: 1, "pelton.shards": 2}
    cluster = own_cluster(context, 3, settings, controller_overrides={"remote.log.storage.system.enable": "true"})
    end = 2 * tiered.PER_SEGMENT + 1
    for name, owner in {"moved": 1, "deleted": 2, "kept": 3}.items():
        # With two partitions, both shards of each broker read the metadata partition.
        cluster.create_topic(name, [[owner]] * 2, tiered.TOPIC)
        for offset in range(end):
            cluster.produce(name, [tiered.value(offset)])
        directory = cluster.brokers[owner].log_dirs()[0] / f"{name}-0"
        await_equal(lambda folder=directory: len(list(folder.glob("*.log"))), 1, f"the local segments of {name}")

    by_name, by_id = {"TopicNames": ["kept", _TOPIC]}, {"Topics": [{"TopicId": cluster.topic_id(_TOPIC)}]}
    for request in (_more_partitions(16), ("DeleteTopics", 5, by_name), ("DeleteTopics", 6, by_id)):
        expect_equal(error_codes(cluster.brokers[1].call(*request)), {_INVALID_REQUEST}, f"a broker's {request}")
    cluster.change(*_more_partitions(16))
    cluster.move_leader(_TOPIC, 2)
    for owner in (2, 3):
        if owner == 3:  # This replica finds its segments in a snapshot.
            covered = remote_history.append(cluster.leader(_TOPIC), _history_of_deleted_topic())
            remote_history.await_snapshot(cluster.brokers[owner].log_dirs()[0], covered)
        cluster.reassign("moved", [owner])
        tiered.expect_values(cluster.await_leader("moved", owner).port, cluster.topic_id("moved"), 0, end)

    for node in cluster.brokers.values():
        node.stop()
    expect(tiered.objects(bucket, "deleted"), "the topic has no objects before its deletion")
    cluster.delete_topic("deleted")
    cluster.start()
    await_equal(lambda: tiered.objects(bucket, "deleted"), [], "the objects of the deleted topic", 120)
    for name in ("moved", "kept"):
        tiered.expect_values(cluster.leader(name).port, cluster.topic_id(name), 0, end)
    _expect_unknown_topic_waits(cluster, bucket)
    _expect_objects_outlive_metadata(cluster, bucket)


def _expect_unknown_topic_waits(cluster, bucket):
    """Without a controller, a broker cannot tell a deleted topic from one that it has not heard of yet."""
    cluster.await_in_sync()
    kept, unknown = cluster.topic_id("kept"), bytes(range(16))
    leader = cluster.leader(_TOPIC)
    with leader.connect() as connection:
        values = [batch["records"][0][4] for batch in connection.read_log(cluster.topic_id(_TOPIC))]
    copies = [value.replace(b"kept" + kept, b"late" + unknown) for value in values if kept in value]
    shutil.copytree(next(bucket.glob("kept-*")), bucket / f"late-{base64.urlsafe_b64encode(unknown).decode()[:22]}")
    cluster.controllers[0].pause()
    cluster.produce(_TOPIC, copies, node=leader)
    time.sleep(2)  # This is several polls of the metadata topic.
    expect_equal(len(tiered.objects(bucket, "late")), 6, "the objects of the unknown topic")
    cluster.controllers[0].resume()
    await_equal(lambda: tiered.objects(bucket, "late"), [], "the objects once the catalog is known to be fresh", 120)


def _expect_objects_outlive_metadata(cluster, bucket):
    """The controllers allow the deletion of the metadata topic. The objects are then the only way to recover."""
    before = set(tiered.objects(bucket, "kept"))
    cluster.change("DeleteTopics", 5, {"TopicNames": [_TOPIC], "TimeoutMs": 60_000})
    await_log(cluster.brokers[3], f"{_TOPIC} has been deleted")
    for offset in range(tiered.PER_SEGMENT):
        cluster.produce("kept", [tiered.value(offset)])
    cluster.until(lambda: set(tiered.objects(bucket, "kept")), lambda now: now > before, "a further upload")
    expect_equal(cluster.offsets("kept")[0], 0, "the log start")
