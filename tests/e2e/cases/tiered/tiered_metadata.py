"""__remote_log_metadata: its creation, its protection, and its replay after restarts and reassignments."""

import pathlib

from tests.e2e.case import await_equal, await_log, case, expect_equal
from tests.support import kafka_codec, tiered
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_TOPIC = "__remote_log_metadata"
_PARTITIONS = "rlmm.config.remote.log.metadata.topic.num.partitions"
_UNKNOWN_TOPIC, _INVALID_TOPIC, _INVALID_REQUEST = 3, 17, 42


def _describe(connection):
    return connection.call("Metadata", 12, {"Topics": [{"Name": _TOPIC}], "AllowAutoTopicCreation": False})["Topics"][0]


def _more_partitions(count):
    return "CreatePartitions", 3, {"TimeoutMs": 60_000, "Topics": [{"Name": _TOPIC, "Count": count, "Assignments": None}]}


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


@case(long=True, brokers=("pelton",))
def follows_the_cluster(context):
    """A new replica replays records that its broker had skipped, also after partitions were added to the topic. The
    objects of a topic that was deleted while no broker ran are removed, and no others."""
    bucket = pathlib.Path(context.folder("bucket"))
    cluster = own_cluster(context, 3, tiered.settings(bucket) | {_PARTITIONS: 1, "pelton.shards": 2})
    end = 2 * tiered.PER_SEGMENT + 1
    for name, owner in {"moved": 1, "deleted": 2, "kept": 3}.items():
        # With two partitions, both shards of each broker read the metadata partition.
        cluster.create_topic(name, [[owner]] * 2, tiered.TOPIC)
        for offset in range(end):
            cluster.produce(name, [tiered.value(offset)])
        directory = cluster.brokers[owner].log_dirs()[0] / f"{name}-0"
        await_equal(lambda folder=directory: len(list(folder.glob("*.log"))), 1, f"the local segments of {name}")

    cluster.change(*_more_partitions(16))
    for owner in (2, 3):
        cluster.move_leader(_TOPIC, 2)
        cluster.reassign("moved", [owner])
        tiered.expect_values(cluster.await_leader("moved", owner).port, cluster.topic_id("moved"), 0, end)

    for node in cluster.brokers.values():
        node.stop()
    cluster.delete_topic("deleted")
    cluster.start()
    await_equal(lambda: tiered.objects(bucket, "deleted"), [], "the objects of the deleted topic", 120)
    for name in ("moved", "kept"):
        tiered.expect_values(cluster.leader(name).port, cluster.topic_id(name), 0, end)
