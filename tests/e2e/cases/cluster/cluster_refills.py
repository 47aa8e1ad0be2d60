"""Refills on a small disk, and complete copies that need none. See also tests/sim/cluster/refill_cases.cc."""

import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.cluster.cluster_disks import on_small_disks
from tests.e2e.cases.disk.replica_moves import move
from tests.support import metrics
from tests.support.cluster import own_cluster
from tests.support.kafka_codec import batch

_TOPIC_RESOURCE = 2
_COMPACTED = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0, "min.insync.replicas": 1}


def _put(cluster, topic, key, value):
    cluster.produce(topic, batch([(key, value)], timestamp=int(time.time() * 1000)))


def _overwrite_until_compacted(cluster, topic):
    _put(cluster, topic, b"key", b"old")
    cluster.until(
        lambda: _put(cluster, topic, b"key", b"new") or b"old" in cluster.read(topic), lambda old: not old, "compaction"
    )


def _await_in_sync(cluster, topic):
    cluster.await_partition(topic, lambda row: len(row["IsrNodes"]) == 2 and not row["OfflineReplicas"], "a full ISR")


def _expect_no_error(node):
    expect_equal([line for line in node.log_file.read_text().splitlines() if "] E " in line], [], "logged errors")


@case(long=True, brokers=("pelton",))
def compacted_data_fills_most_of_the_disk(context):
    """The leader is Apache Kafka. Only the large log has to give up its old copy early."""
    records = {"large": 64, "small-a": 4, "small-b": 4}
    with on_small_disks(context, ["kafka", "pelton"], {"log.cleaner.backoff.ms": 100}) as (cluster, (disk,)):
        node = cluster.brokers[2]
        for topic, count in records.items():
            cluster.create_topic(topic, [[1, 2]], _COMPACTED | {"delete.retention.ms": 500, "segment.ms": 200})
            for key in range(count):
                _put(cluster, topic, b"%d" % key, bytes(256 << 10))
        node.stop()
        for topic in records:
            _overwrite_until_compacted(cluster, topic)
        node.start()
        for topic, count in records.items():
            _await_in_sync(cluster, topic)
            cluster.move_leader(topic, 2)
            expect_equal(cluster.read(topic).count(bytes(256 << 10)), count, f"records of {topic}")
        await_equal(lambda: list(disk.glob("data/*-stray")), [], "the old copies")
        log = node.log_file.read_text()
        expect("Deleting the old copy of large-0" in log, "the large log was not refilled")
        expect("Deleting the old copy of small" not in log, "an old copy was deleted needlessly")
        expect("lacks disk space" not in log, "the refill has filled the disk")


@case(long=True, brokers=("pelton",))
def log_moved_by_hand_leads(context):
    """Both brokers stop, and only the one with the moved log may lead afterwards."""
    cluster = own_cluster(context, 2, start=False)
    node, other = cluster.brokers.values()
    first, second = node.data_dir, node.work_dir / "second"
    node.overrides["log.dirs"] = f"{first},{second}"
    cluster.start().create_topic("t", [[1, 2]], {"min.insync.replicas": 1})
    cluster.produce("t", [b"a", b"b"])
    move(node, "t", first)
    other.stop()
    node.stop()
    (first / "t-0").rename(second / "t-0")
    cluster.start()
    cluster.await_leader("t", 1)
    expect_equal(cluster.read("t"), [b"a", b"b"], "the records")
    _expect_no_error(node)


@case(long=True, brokers=("pelton",))
def formerly_compacted_log_migrates(context):
    """Apache Kafka compacts a topic, which gets the policy `delete` before Pelton takes the directory over."""
    cluster = own_cluster(context, ["kafka"], {"log.cleaner.backoff.ms": 100})
    cluster.create_topic("t", [[1]], _COMPACTED | {"internal.segment.bytes": 1024})
    for number in range(10):
        _put(cluster, "t", b"%d" % number, bytes(700))
        _put(cluster, "t", b"key", b"old")
    _put(cluster, "t", b"key", b"new")
    _put(cluster, "t", b"last", bytes(700))
    cluster.until(lambda: b"old" in cluster.read("t"), lambda old: not old, "compaction")
    checkpoint = cluster.brokers[1].data_dir / "cleaner-offset-checkpoint"
    await_that(lambda: "t 0 21" in checkpoint.read_text(), "the cleaner has not finished")
    values = cluster.read("t")
    cluster.configure(_TOPIC_RESOURCE, "t", {"cleanup.policy": "delete"})
    node = cluster.brokers[1]
    node.switch("pelton")
    cluster.await_leader("t", 1)
    expect(list(node.data_dir.glob("t-0/*.accepted-gap")), "compaction has left no gap")
    expect_equal(metrics.value(node, "pelton_impaired_replicas", cause="missing_segments"), 0, "replicas with gaps")
    expect_equal(cluster.read("t"), values, "the records")
