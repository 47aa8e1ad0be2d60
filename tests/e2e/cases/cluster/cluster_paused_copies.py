"""A reassignment to a disk that is too small for its copy. See also tests/sim/cluster/refill_cases.cc."""

import contextlib
import shutil
import subprocess

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.tiered.tiered_accidents import small_disk
from tests.support import log_tool, tiered
from tests.support.cluster import TOPIC, own_cluster

_VALUE = bytes(256 << 10)
_RECORDS = 160  # They take 40 MiB, and the disk of broker 2 has 32 MiB.
_PAUSED = "for a reassignment is paused"


@contextlib.contextmanager
def _with_small_disk(context, leader="pelton", overrides=None, **options):
    """Yields a cluster of two brokers, and the disk of broker 2. Both have a replica of the topic `live`."""
    settings = {"log.segment.bytes": 1 << 20, "log.segment.delete.delay.ms": 0} | (overrides or {})
    cluster = own_cluster(context, [leader, "pelton"], settings, start=False, **options)
    with small_disk(context) as disk, contextlib.closing(cluster):
        cluster.brokers[2].overrides["log.dirs"] = disk / "data"
        cluster.start()
        await_that((disk / "data/.reserve.15").exists, "there is no reserve")
        cluster.create_topic("live", [[1, 2]], {"min.insync.replicas": 2})
        yield cluster, disk


def _status(cluster):
    return " ".join(log_tool.cluster_status(cluster.bootstrap).split())


def _start_oversized_move(cluster, configs=None, partitions=1):
    cluster.create_topic("large", [[1]] * partitions, configs)
    for number in range(_RECORDS):
        cluster.produce("large", [_VALUE], number % partitions)
    rows = [{"PartitionIndex": index, "Replicas": [2]} for index in range(partitions)]
    topics = [{"Name": "large", "Partitions": rows}]
    cluster.change("AlterPartitionReassignments", 0, {"TimeoutMs": 60_000, "Topics": topics})


def _expect_harmless_pause(cluster, disk):
    def is_paused():
        expect("cannot accept writes" not in cluster.brokers[2].log_file.read_text(), "the copy has filled the disk")
        return _PAUSED in _status(cluster)

    await_that(is_paused, "cluster status does not report the pause")
    await_log(cluster.brokers[2], _PAUSED)
    expect(shutil.disk_usage(disk).free > 1 << 20, "the copy has left no room")
    # The lag limit of 30 s would release a commit only after this timeout.
    for topic in ("live", "large"):
        expect_equal(cluster.try_produce(topic, [b"small"], timeout_ms=20_000)["ErrorCode"], 0, f"a write to {topic}")
    expect_equal(sorted(cluster.partitions("live")[0]["IsrNodes"]), [1, 2], "the ISR of the other topic")
    expect([1] in [row["IsrNodes"] for row in cluster.partitions("large")], "no copy is outside the ISR")


def _delete_before(cluster, offset):
    topic = {"Name": "large", "Partitions": [{"PartitionIndex": 0, "Offset": offset}]}
    response = cluster.brokers[1].call("DeleteRecords", 2, {"Topics": [topic], "TimeoutMs": 25_000})
    expect_equal(response["Topics"][0]["Partitions"][0]["ErrorCode"], 0, f"DeleteRecords before {offset}")


def _shrink_until_it_fits(cluster):
    _delete_before(cluster, 1)
    _delete_before(cluster, _RECORDS - 8)
    cluster.await_replicas("large", [2])
    cluster.await_leader("large", 2)
    values = cluster.read("large")
    expect_equal((values.count(_VALUE), set(values)), (8, {_VALUE, b"small"}), "the records")
    await_that(lambda: _PAUSED not in _status(cluster), "cluster status still reports the pause")


@case(long=True, brokers=("pelton",))
def copy_pauses_until_it_fits(context):
    """The pause outlasts a restart, a cancellation frees the space, and DeleteRecords lets a second move finish."""
    with _with_small_disk(context) as (cluster, disk):
        _start_oversized_move(cluster)
        _expect_harmless_pause(cluster, disk)
        cluster.brokers[2].stop()
        cluster.brokers[2].start()
        cluster.await_isr("live", [1, 2])
        _expect_harmless_pause(cluster, disk)
        cluster.reassign("large", None)
        await_equal(lambda: list(disk.glob("data/large-0*")), [], "the files of the cancelled copy")
        cluster.reassign("large", [2])
        _expect_harmless_pause(cluster, disk)
        _shrink_until_it_fits(cluster)


@case(long=True, brokers=("pelton",))
def copy_from_apache_kafka_pauses(context):
    with _with_small_disk(context, "kafka") as (cluster, disk):
        _start_oversized_move(cluster)
        _expect_harmless_pause(cluster, disk)
        _shrink_until_it_fits(cluster)


@case(long=True, brokers=("pelton",))
def copies_continue_on_a_larger_disk(context):
    partitions = 4
    with _with_small_disk(context) as (cluster, disk):
        _start_oversized_move(cluster, partitions=partitions)
        _expect_harmless_pause(cluster, disk)
        subprocess.run(["mount", "-o", "remount,size=128m", disk], check=True)
        for index in range(partitions):
            cluster.await_replicas("large", [2], index)
            cluster.await_leader("large", 2, index)
            expect_equal(cluster.read("large", index).count(_VALUE), _RECORDS // partitions, "the records")


@case(long=True, brokers=("pelton",))
def tiered_copy_fits_with_less_local_retention(context):
    settings = tiered.settings(context.folder("bucket")) | {
        "rlmm.config.remote.log.metadata.topic.replication.factor": 2
    }
    controller = {"remote.log.storage.system.enable": "true"}
    with _with_small_disk(context, overrides=settings, controller_overrides=controller) as (cluster, disk):
        _start_oversized_move(cluster, tiered.TOPIC | {"local.retention.bytes": -2})
        _expect_harmless_pause(cluster, disk)
        cluster.configure(TOPIC, "large", {"local.retention.bytes": 1})
        cluster.await_replicas("large", [2])
        cluster.await_leader("large", 2)
        expect_equal(cluster.read("large").count(_VALUE), _RECORDS, "the records")
