"""The connections of a Pelton follower, which is broker 2, and the memory that they share."""

import os

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import metrics
from tests.support.cluster import own_cluster

_VALUE_BYTES = 500_000


def _copy_beside_live_writes(cluster, during=lambda: None):
    cluster.create_topic("live", [[1, 2]], {"min.insync.replicas": 2})
    cluster.create_topic("big", [[1]], {"follower.replication.throttled.replicas": "*"})
    for _ in range(40):
        cluster.produce("big", [os.urandom(_VALUE_BYTES)])
    cluster.configure(4, "2", {"follower.replication.throttled.rate": _VALUE_BYTES})
    cluster.reassign("big", [1, 2])
    follower = cluster.brokers[2]
    await_that(lambda: metrics.value(follower, "kafka_replication_in_bytes_total") > 2 * _VALUE_BYTES, "no copy")
    cluster.produce("live", [b"during"])
    during()
    cluster.configure(4, "2", {"follower.replication.throttled.rate": 1 << 30})
    cluster.await_isr("big", {1, 2})
    cluster.produce("big", [b"after"])
    for topic in ("live", "big"):
        cluster.await_identical(topic)
        expect_equal(set(cluster.partitions(topic)[0]["IsrNodes"]), {1, 2}, f"the ISR of {topic}")
    return metrics.value(follower, "pelton_follower_pipeline_depth", leader="1")


@case(brokers=("pelton",))
def a_copy_has_its_own_session(context):
    cluster = own_cluster(context, 2, {"pelton.shards": 1})

    def sessions():
        return metrics.total(metrics.page(cluster.brokers[1]), "kafka_fetch_sessions")

    depth = _copy_beside_live_writes(cluster, lambda: await_equal(sessions, 2, "the sessions during the copy"))
    expect(depth >= 1, "the link does not pipeline")
    await_equal(sessions, 1, "the sessions after the copy")


@case(long=True, brokers=("pelton",))
def a_copy_from_apache_kafka(context):
    cluster = own_cluster(context, ["kafka", "pelton"], {"pelton.shards": 1})
    expect_equal(_copy_beside_live_writes(cluster), 0, "the depth of the pipeline")


@case(long=True, brokers=("pelton",))
def the_largest_batch_exceeds_the_budget(context):
    """The follower's 64 MiB leave each of its fetchers 1 MiB or less."""
    cluster = own_cluster(context, 2, {"pelton.shards": 2}, start=False)
    cluster.brokers[2].overrides["pelton.memory.bytes"] = 64 << 20
    cluster.start()
    cluster.create_topic("live", [[1, 2]], {"min.insync.replicas": 2, "max.message.bytes": 20_000_000})
    cluster.create_topic("big", [[1]], {"max.message.bytes": 20_000_000})
    for topic in ("live", "big") * 3:
        cluster.produce(topic, [os.urandom(12_000_000)])
    cluster.reassign("big", [1, 2])
    cluster.await_isr("big", {1, 2})
    for topic in ("live", "big"):
        cluster.await_identical(topic)


@case(long=True, brokers=("pelton",))
def a_hung_disk_leaves_the_other_its_memory(context):
    """Each of the hung disk's partitions holds a response, and together they hold more than their fetcher may."""
    with mounted_disk(context) as disk:
        overrides = {"pelton.shards": 1, "replica.fetch.response.max.bytes": 1 << 20}
        cluster = own_cluster(context, 2, overrides, start=False, session_ms=60_000)
        follower = cluster.brokers[2]
        follower.overrides |= {"log.dirs": f"{follower.data_dir},{disk.path}/data"}
        try:
            cluster.start()
            for topic, count, path in (("hung", 12, f"{disk.path}/data"), ("live", 1, str(follower.data_dir))):
                cluster.create_topic(topic, [[1]] * count)
                rows = [{"Path": path, "Topics": [{"Name": topic, "Partitions": list(range(count))}]}]
                follower.call("AlterReplicaLogDirs", 2, {"Dirs": rows})
                for index in range(count):
                    cluster.reassign(topic, [1, 2], index)
                    cluster.await_isr(topic, {1, 2}, index)
                    cluster.produce(topic, [b"first"], index)
            disk.order("held-write")
            for index in range(12):
                cluster.produce("hung", [os.urandom(_VALUE_BYTES)], index, acks=1)
            for _ in range(3):
                result = cluster.try_produce("live", [os.urandom(_VALUE_BYTES)], timeout_ms=15_000)
                expect_equal(result["ErrorCode"], 0, "the error of a write to the other disk")
            expect_equal(set(cluster.partitions("live")[0]["IsrNodes"]), {1, 2}, "the ISR")
            disk.order()
            for index in range(12):
                cluster.await_identical("hung", index)
        finally:
            disk.order()
            follower.close()
