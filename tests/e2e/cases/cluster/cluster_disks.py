"""Disks that are full, hang, fail or hold old files, in a cluster with a real controller.

The cluster simulation has more histories of each kind (tests/sim/cluster/disk_cases.cc)."""

import contextlib
import os
import shutil
import subprocess
import time

from tests.e2e.case import Impossible, await_equal, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.e2e.cases.disk.replica_moves import move
from tests.support import alerts, log_tool, metrics
from tests.support.cluster import own_cluster
from tests.support.kafka_codec import batch
from tests.support.known_log import KnownLog, SlowReader

_PELTON = ("pelton",)
_STORAGE_ERROR = 56
_VALUES = [b"%03d" % number * 40 for number in range(30)]
_SMALL_SEGMENTS = {"internal.segment.bytes": 1024}


def _write(cluster, topic, values):
    for value in values:
        cluster.produce(topic, [value])


def _impaired(node, cause):
    return metrics.value(node, "pelton_impaired_replicas", cause=cause)


def _await_online(cluster, topic):
    cluster.await_partition(topic, lambda row: not row["OfflineReplicas"], "no offline replica")


def _stop_with_broker_1_last(cluster, topics):
    for topic in topics:
        _await_online(cluster, topic)
        cluster.move_leader(topic, 1)
    for node in reversed(cluster.brokers.values()):
        node.stop()


@case(brokers=_PELTON)
def old_copy_does_not_lead(context):
    """Broker 1 runs once without its disk. The operator elects another replica of one topic, and adopts the other."""
    cluster = own_cluster(context, 2, session_ms=2000)
    node, other = cluster.brokers.values()
    topics = ("elected", "adopted")
    for topic in topics:
        cluster.create_topic(topic, [[1, 2]], {"min.insync.replicas": 1})
        _write(cluster, topic, _VALUES[:10])
    node.stop()
    log_tool.run("adopt", node.data_dir / "elected-0")  # This adoption is outdated by the time the disk returns.
    disk = node.data_dir.rename(context.folder("unmounted") / "disk")
    node.start()
    cluster.await_in_sync()
    for topic in topics:
        _write(cluster, topic, _VALUES[10:])
    _stop_with_broker_1_last(cluster, topics)
    shutil.rmtree(node.data_dir)
    disk.rename(node.data_dir)
    cluster.start()
    await_log(node, "Cancelled the adoption", "pelton-cli log adopt")
    expect_equal([cluster.leaders(topic) for topic in topics], [[-1], [-1]], "the leaders")
    expect_equal(_impaired(node, "unverified"), 2, "unverified replicas")
    expect_equal(metrics.value(node, "kafka_offline_replicas"), 2, "offline replicas")

    cluster.elect("elected", unclean=True)
    cluster.await_leader("elected", 2)
    _await_online(cluster, "elected")
    cluster.move_leader("elected", 1)
    expect_equal(cluster.read("elected"), _VALUES, "the records")

    healthy = alerts.scrape(other)
    other.stop()  # An unclean leader would otherwise copy what it lacks.
    expect("adopted-0 was adopted\n" in log_tool.run("adopt", node.data_dir / "adopted-0"), "the output")
    cluster.await_leader("adopted", 1)
    other.start()
    await_log(other, "Truncating adopted-0 to offset 10, below its high watermark")
    cluster.await_isr("adopted", [1, 2])
    (kept,) = (other.data_dir / "adopted-0").glob("*.committed-*.cut")
    expect_equal(log_tool.run("dump", kept).count("batch offsets="), 20, "kept batches")
    expect_equal(metrics.value(other, "pelton_committed_truncations_total"), 1, "truncations")
    alerts.expect_firing("PeltonCommittedRecordsTruncated", healthy, alerts.scrape(other), once=True)


@case(brokers=_PELTON)
def adopt_needs_a_cluster_member(context):
    broker = context.shared()
    expect("does not belong to a broker of a cluster" in log_tool.run("adopt", broker.data_dir, code=1), "the error")
    log_tool.run("adopt", context.folder("empty") / "missing-0", code=1)


def _expect_refusal_while_unreadable(node, file):
    kept = file.rename(node.work_dir / file.name)
    file.mkdir()
    expect_equal(node.launch().wait(), 1, f"the exit code with an unreadable {file.name}")
    await_log(node, f"{file}: ")
    file.rmdir()
    kept.rename(file)


@case(long=True, brokers=_PELTON)
def restored_backup_does_not_lead(context):
    cluster = own_cluster(context, 2)
    node = cluster.brokers[1]
    cluster.create_topic("t", [[1, 2]], {"min.insync.replicas": 1})
    cluster.create_topic("alone", [[1]])
    for topic in ("t", "alone"):
        _write(cluster, topic, _VALUES[:10])
    expect("no replica was adopted" in log_tool.run("adopt", node.data_dir, code=1), "a needless adoption")
    expect_equal(list(node.data_dir.glob("*/adopt-replica")), [], "markers")
    node.stop()
    backup = shutil.copytree(node.data_dir, context.folder("backup") / "data")
    node.start()
    _write(cluster, "t", _VALUES[10:])
    _stop_with_broker_1_last(cluster, ["t"])
    shutil.rmtree(node.data_dir)
    backup.rename(node.data_dir)
    for name in ("pelton-cluster-member", "pelton-generation"):
        _expect_refusal_while_unreadable(node, node.data_dir / name)
    cluster.start()
    await_log(node, "is an older copy of the directory")
    expect_equal(cluster.read("alone"), _VALUES[:10], "the records of a sole replica")
    expect_equal(cluster.leaders("t"), [-1], "the leader")
    cluster.elect("t", unclean=True)
    _await_online(cluster, "t")
    cluster.move_leader("t", 1)
    expect_equal(cluster.read("t"), _VALUES, "the records")


@contextlib.contextmanager
def on_small_disks(context, kinds, overrides=None):
    """Yields a cluster whose Pelton brokers each have a file system of 32 MiB, and the paths of those file systems."""
    cluster = own_cluster(context, kinds, {"log.segment.bytes": 1 << 20} | (overrides or {}), start=False)
    disks = []
    try:
        for node in cluster.brokers.values():
            if node.kind != "pelton":
                continue
            disk = context.folder("disk")
            if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "none", disk], check=False).returncode != 0:
                raise Impossible("no file system can be mounted")
            disks.append(disk)
            node.overrides["log.dirs"] = disk / "data"
        cluster.start()
        await_that(lambda: all((disk / "data/.reserve.15").exists() for disk in disks), "there is no reserve")
        yield cluster, disks
    finally:
        cluster.close()
        for disk in disks:
            subprocess.run(["umount", "-l", disk], check=False)


def _fill(disk):
    with contextlib.suppress(OSError), open(disk / "filler", "ab", buffering=0) as filler:
        while True:
            filler.write(bytes(1 << 20))


@case(long=True, brokers=_PELTON)
def full_disks(context):
    """First the leader's disk is full, then a follower's, and then all of them."""
    large = [b"v" * 500_000]
    with on_small_disks(context, 3) as (cluster, disks):
        cluster.create_topic("t", [[1, 2, 3]], {"min.insync.replicas": 1})
        _write(cluster, "t", large * 20)
        _fill(disks[0])
        expect_equal(cluster.try_produce("t", large)["ErrorCode"], _STORAGE_ERROR, "a write to a full disk")
        cluster.await_leader("t", 2)
        cluster.await_isr("t", [2, 3])
        expect_equal(_impaired(cluster.brokers[1], "no_resources"), 1, "impaired replicas")
        _fill(disks[2])
        # The lag limit of 30 s would remove the follower only after this timeout.
        expect_equal(cluster.try_produce("t", large, timeout_ms=25_000)["ErrorCode"], 0, "a full follower")
        _fill(disks[1])
        expect_equal(cluster.try_produce("t", large)["ErrorCode"], _STORAGE_ERROR, "a write to the last replica")
        await_equal(lambda: _impaired(cluster.brokers[2], "no_resources"), 1, "impaired replicas")
        expect_equal(len(cluster.read("t")), 21, "readable records")
        trim = {"Name": "t", "Partitions": [{"PartitionIndex": 0, "Offset": 19}]}
        response = cluster.brokers[2].call("DeleteRecords", 2, {"Topics": [trim], "TimeoutMs": 25_000})
        expect_equal(response["Topics"][0]["Partitions"][0]["ErrorCode"], 0, "DeleteRecords")
        cluster.await_isr("t", [1, 2, 3])
        cluster.produce("t", large)


@case(long=True, brokers=_PELTON)
def hanging_and_failing_disk(context):
    with mounted_disk(context) as disk:
        cluster = own_cluster(context, 2, start=False)
        node = cluster.brokers[1]
        node.overrides["log.dirs"] = disk.path / "data"
        cluster.start()
        for topic, order in (("hangs", "held-sync"), ("rejects", "eio-write"), ("unreadable", "eio-read")):
            topic_id = cluster.create_topic(topic, [[1, 2]], {"min.insync.replicas": 1})
            _write(cluster, topic, [b"v" * 100_000] * 3)
            if order == "eio-read":
                disk.drop_cache(f"data/{topic}-0/*.log")
            disk.order(order)
            with contextlib.suppress(OSError), node.connect() as connection:
                if order == "eio-read":
                    connection.fetch(topic_id, 0, 0)
                else:
                    cluster.try_produce(topic, [b"v" * 900_000], timeout_ms=20_000)
            cluster.await_leader(topic, 2)
            cluster.produce(topic, [b"accepted"])
            disk.order()
            _await_online(cluster, topic)
            cluster.move_leader(topic, 1)
            cluster.await_identical(topic)
        node.stop()


@case(long=True, brokers=_PELTON)
def only_reads_hang(context):
    for backend in ("auto", "epoll"):
        with mounted_disk(context) as disk:
            cluster = own_cluster(context, 2, start=False)
            node = cluster.brokers[1]
            node.overrides |= {"log.dirs": disk.path / "data", "pelton.io.backend": backend}
            cluster.start()
            topic_id = cluster.create_topic("t", [[1, 2]], {"min.insync.replicas": 1})
            with node.connect() as connection:
                log = KnownLog(connection, topic_id, 4)
            disk.drop_cache("data/t-0/*.log")
            disk.order("held-read")
            reader = SlowReader(node.port, log, receive_buffer=1 << 20)
            cluster.await_leader("t", 2)
            expect_equal(_impaired(node, "unreadable"), 1, f"impaired replicas with the backend {backend}")
            disk.order()
            reader.close()
            _await_online(cluster, "t")
            cluster.close()


@case(long=True, brokers=_PELTON)
def missing_segments(context):
    """Broker 1 is the only replica that can be elected. Broker 2 is Apache Kafka."""
    cluster = own_cluster(context, ["pelton", "kafka"])
    node = cluster.brokers[1]
    removed = {"oldest": 0, "middle": 2, "alone": 2}
    for topic in removed:
        cluster.create_topic(topic, [[1] if topic == "alone" else [1, 2]], _SMALL_SEGMENTS | {"min.insync.replicas": 1})
        _write(cluster, topic, _VALUES)
    _stop_with_broker_1_last(cluster, [])
    for topic, index in removed.items():
        segment = sorted(node.data_dir.glob(f"{topic}-0/*.log"))[index]
        for path in segment.parent.glob(f"{segment.stem}.*"):
            path.unlink()
    cluster.start()
    await_equal(lambda: _impaired(node, "missing_segments"), 1, "replicas with missing segments", seconds=90)
    for topic in ("oldest", "middle"):
        _await_online(cluster, topic)
        cluster.move_leader(topic, 1)
        cluster.await_identical(topic)
        expect_equal(cluster.read(topic), _VALUES, f"the records of {topic}")
    expect("is offline" not in node.log_file.read_text(), "a successful repair logs an error")
    await_log(node, "alone-0: segments with offsets")
    expect(0 < len(cluster.read("alone")) < len(_VALUES), "the sole replica serves what it has")
    alerts.expect_firing("PeltonSegmentsMissing", alerts.scrape(node))


@case(long=True, brokers=_PELTON)
def damage_found_by_a_read(context):
    """Writes need both replicas. The good copy is on an Apache Kafka follower."""
    values = [value * 1000 for value in _VALUES]  # Small batches would be served from memory.
    cluster = own_cluster(context, ["pelton", "kafka"])
    node = cluster.brokers[1]
    topic_id = cluster.create_topic("t", [[1, 2]], {"segment.bytes": 1 << 20, "min.insync.replicas": 2})
    _write(cluster, "t", values)
    before = cluster.partitions("t")
    expect_equal([(row["LeaderId"], set(row["IsrNodes"])) for row in before], [(1, {1, 2})], "the leader and the ISR")
    shortened, zeroed, *_, active = sorted(node.data_dir.glob("t-0/*.log"))
    intact = {path: path.read_bytes() for path in (shortened, zeroed, active)}
    os.truncate(shortened, 1000)
    with zeroed.open("r+b") as file:
        file.write(bytes(len(intact[zeroed])))
    log_tool.flip(active, 1000)
    with node.connect() as connection:
        for path in (shortened, zeroed):
            expect_equal(connection.fetch(topic_id, 0, int(path.stem) + 1)["ErrorCode"], _STORAGE_ERROR, "the fetch")

        def repaired_after_fetch():
            connection.fetch(topic_id, 0, int(active.stem))
            return metrics.value(node, "pelton_repaired_segments_total") >= len(intact)

        await_that(repaired_after_fetch, "the segments were not repaired")
    expect(all(path.read_bytes() == stored for path, stored in intact.items()), "a repaired segment differs")
    cluster.produce("t", [b"new"])
    expect_equal(cluster.read("t"), [*values, b"new"], "the records")
    expect_equal(cluster.partitions("t"), before, "the leader, its epoch and the ISR")


@case(long=True, brokers=_PELTON)
def missed_tombstone(context):
    """The leader is Apache Kafka."""
    cluster = own_cluster(context, ["kafka", "pelton"], {"log.cleaner.backoff.ms": 100})
    node = cluster.brokers[2]
    compacted = {"cleanup.policy": "compact", "delete.retention.ms": 500, "min.cleanable.dirty.ratio": 0}
    cluster.create_topic("t", [[1, 2]], _SMALL_SEGMENTS | compacted | {"min.insync.replicas": 1})

    def write(key, value):
        cluster.produce("t", batch([(key, value)], timestamp=int(time.time() * 1000)))

    write(b"doomed", b"value")
    cluster.await_identical("t")
    node.stop()
    write(b"doomed", None)
    # The leader's files would mislead: while its cleaner swaps a segment, neither version is named *.log.
    cluster.until(lambda: write(b"other", _VALUES[0]) or cluster.read("t"), {_VALUES[0]}.issuperset, "compaction")
    node.start()
    await_log(node, "may have missed deletions")
    cluster.await_in_sync()
    stored = b"".join(node.stored_batches("t").values())
    expect(b"other" in stored, "the replica lacks the remaining record")
    expect(b"doomed" not in stored, "the deleted record has returned")
    await_equal(lambda: list(node.data_dir.glob("*-stray")), [], "the old files")


@case(long=True, brokers=_PELTON)
def refill_from_an_idle_leader(context):
    """The leader is Apache Kafka. Its epoch has no records, and it has moved the log to another directory."""
    cluster = own_cluster(context, ["kafka", "pelton"], start=False)
    leader, node = cluster.brokers.values()
    folders = (leader.data_dir, leader.work_dir / "second")
    leader.overrides["log.dirs"] = ",".join(map(str, folders))
    cluster.start().create_topic("t", [[2, 1]], {"min.insync.replicas": 1})
    _write(cluster, "t", _VALUES)
    node.stop()
    cluster.await_leader("t", 1)
    for folder in folders:
        move(leader, "t", folder)
    shutil.rmtree(node.data_dir)
    node.start()
    await_log(node, "t-0 is refilled")
    _await_online(cluster, "t")
    cluster.move_leader("t", 2)
    expect_equal(cluster.read("t"), _VALUES, "the records")


@case(long=True, brokers=_PELTON)
def killed_while_waiting_for_the_controller(context):
    cluster = own_cluster(context, 1)
    node = cluster.brokers[1]
    node.stop()
    marker = (node.data_dir / ".kafka_cleanshutdown").read_text()
    cluster.controllers[0].stop()
    node.log_file.unlink()
    node.launch()
    await_log(node, "Joining cluster")
    node.kill9()
    expect_equal((node.data_dir / ".kafka_cleanshutdown").read_text(), marker, "the marker")
