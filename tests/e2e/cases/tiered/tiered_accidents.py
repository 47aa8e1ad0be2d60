"""Tiered topics after a wrong store, a local loss, and an outage of the store."""

import contextlib
import os
import re
import shutil
import subprocess
import time

from tests.e2e.case import Impossible, await_equal, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.support import alerts, brokers, kafka_codec, log_tool, metrics, status, tiered
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.tiered import EARLIEST, EARLIEST_LOCAL, LATEST, LATEST_TIERED, Topic

_PELTON = ("pelton",)
_KEEP_LOCAL = {"local.retention.bytes": -2}
_WRONG_STORE = "none of the known segments"
_STORAGE_ERROR = 56


def _await_error(broker, name, text):
    def error():
        return status.items(broker, "partitions", topic=name)[0]["remote_error"] or ""

    await_that(lambda: text in error(), f"{name} does not report {text!r}")


def _test_store(broker, code):
    properties = broker.work_dir / "check.properties"
    settings = {"log.dirs": broker.data_dir, "listeners": f"PLAINTEXT://127.0.0.1:{broker.port}"}
    brokers.write_properties(properties, settings | tiered.settings(broker.bucket))
    words = [brokers.pelton_binary(), properties, "--check-config", "--test-store"]
    done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
    expect(done.returncode == code, f"--test-store ends with {done.returncode}: {done.stdout}")
    return done.stdout


def _uploaded(broker, name, configs=None):
    """Returns a topic with 10 records, of which the first 8 are in the store."""
    topic = Topic(broker, name, configs)
    topic.write(10)
    topic.await_offset(LATEST_TIERED, 7)
    if not configs:
        topic.await_offset(EARLIEST_LOCAL, 8)
    return topic


def _expect_offsets(topic, wanted):
    found = tiered.read_offsets(topic.broker.port, topic.id, wanted[-1] + 1)
    expect_equal(found, wanted, f"the records of {topic.name}")


def _damage(path, position=1000):
    with path.open("r+b") as segment:
        segment.seek(position)
        segment.write(b"damage")


def _empty(folder, pattern="*"):
    for path in folder.glob(pattern):
        path.unlink()


@case(brokers=_PELTON)
def wrong_store(context):
    """An empty mount point gets no segment and costs none, and a leader replaces an object that it misses."""
    broker = tiered.own_broker(context)
    old, doomed = _uploaded(broker, "old", _KEEP_LOCAL), _uploaded(broker, "doomed")
    healthy = alerts.scrape(broker)
    broker.stop()
    _test_store(broker, 0)
    real = broker.bucket.rename(f"{broker.bucket}-unmounted")
    broker.bucket.mkdir()
    expect(_WRONG_STORE in _test_store(broker, 1), "--test-store names no reason")
    broker.start()
    log_tool.await_status(broker.bootstrap, 4, _WRONG_STORE)  # Nothing waits for an upload yet.
    new = Topic(broker, "new")
    new.write(5)
    old.configure({"local.retention.bytes": 1})
    doomed.configure({"retention.bytes": 1})
    for name, text in (("new", _WRONG_STORE), ("doomed", _WRONG_STORE), ("old", "Cannot ")):
        _await_error(broker, name, text)
    await_that(lambda: metrics.value(broker, "pelton_remote_store_mismatches_total") > 0, "no alert is raised")
    alerts.expect_firing("PeltonRemoteStoreMismatch", healthy, alerts.scrape(broker), once=True)
    expect_equal([topic.offset(EARLIEST_LOCAL) for topic in (old, new)], [0, 0], "the local starts")
    expect_equal(old.objects() + new.objects(), [], "the objects in the wrong store")

    broker.stop()
    shutil.rmtree(broker.bucket)
    real.rename(broker.bucket)
    old.objects(".log")[0].write_bytes(b"short")
    broker.start()
    new.await_offset(EARLIEST_LOCAL, 4)
    old.await_offset(EARLIEST_LOCAL, 8)
    old.expect_values(0, 10)
    await_equal(doomed.objects, [], "the expired objects")
    log_tool.await_status(broker.bootstrap, 0)

    for path in old.objects() + new.objects():
        path.unlink()
    (broker.bucket / "pelton-accept-store").touch()
    new.expect_values(4, new.fill(1))


@case(brokers=_PELTON)
def store_test_of_a_rehearsal(context):
    broker = tiered.own_broker(context)
    topic = _uploaded(broker, "orders")
    broker.stop()
    (broker.data_dir / "pelton-store-read-only").touch()
    os.utime(broker.bucket, (0, 0))
    _test_store(broker, 0)
    expect_equal(broker.bucket.stat().st_mtime, 0, "the time of the store's last change")
    for path in topic.objects():
        path.unlink()
    expect(_WRONG_STORE in _test_store(broker, 1), "--test-store names no reason")


@case(long=True, brokers=_PELTON)
def deleted_topic_identifies_the_store_of_a_cluster(context):
    bucket = context.folder("bucket")
    settings = tiered.settings(bucket) | {
        "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
        "rlmm.config.remote.log.metadata.topic.min.isr": 1,
    }
    cluster = own_cluster(context, 1, settings, controller_overrides={"remote.log.storage.system.enable": "true"})
    node = cluster.brokers[1]
    node.bucket = bucket
    old, new = (Topic(node, name, {"min.insync.replicas": 1}) for name in ("old", "new"))
    cluster.await_leader("old", 1)
    old.fill(1)
    real = bucket.rename(f"{bucket}-unmounted")
    bucket.mkdir()
    old.call("DeleteTopics", 5, {"TopicNames": ["old"], "TimeoutMs": 30_000})
    await_log(node, "Cannot delete the remote segment")
    cluster.await_leader("new", 1)
    new.write(5)
    _await_error(node, "new", _WRONG_STORE)
    real.rename(bucket)
    await_equal(old.objects, [], "the objects of the deleted topic")
    new.await_offset(EARLIEST_LOCAL, 4)
    new.expect_values(0, 5)


@case(long=True, brokers=_PELTON)
def a_cluster_that_has_lost_its_segments_waits_for_the_store(context):
    bucket = context.folder("bucket")
    settings = tiered.settings(bucket) | {
        "rlmm.config.remote.log.metadata.topic.replication.factor": 2,
        "rlmm.config.remote.log.metadata.topic.min.isr": 1,
        "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
    }
    cluster = own_cluster(context, 2, settings, controller_overrides={"remote.log.storage.system.enable": "true"})
    nodes = list(cluster.brokers.values())
    topic_id = cluster.create_topic("orders", [[1, 2]], tiered.TOPIC | {"min.insync.replicas": 1})
    topic = Topic(cluster.leader("orders"), "orders", existing_id=topic_id)
    topic.write(10)
    topic.await_offset(EARLIEST_LOCAL, 8)
    for node in nodes:
        await_that((node.data_dir / "pelton-store-used").exists, "a broker does not note the segments")
    for node in nodes:
        node.stop()
        for name in ("orders-0", "__remote_log_metadata-0"):
            shutil.rmtree(node.data_dir / name)
        _empty(node.data_dir, "pelton-remote-metadata.*")
    real = bucket.rename(f"{bucket}-unmounted")
    bucket.mkdir()
    for node in nodes:
        node.start()
    tool = _Tool("-b", cluster.bootstrap)
    for name in ("__remote_log_metadata", "orders"):
        await_that(lambda lost=name: cluster.leaders(lost) == [-1], f"{name} keeps its leader")
    tool.run("partition elect __remote_log_metadata --unclean --force --yes")

    def logged(text):
        return any(text in node.log_file.read_text(errors="replace") for node in nodes)

    with tool.started("partition elect orders --unclean --force --yes"):
        await_that(lambda: logged("is empty although"), "no broker waits")
        time.sleep(5)  # A follower that does not wait would open an empty log by now.
        expect(not logged("orders-0 is online again"), "a replica has not waited")
        expect(not list(bucket.iterdir()), "a broker has written to the mount point")
        real.rename(bucket)
        topic.broker = cluster.leader("orders")
    _expect_offsets(topic, [*range(8)])
    cluster.await_isr("orders", [1, 2])


@case(long=True, brokers=_PELTON)
def deleted_topic_still_identifies_the_store(context):
    broker = tiered.own_broker(context)
    old = _uploaded(broker, "old")
    broker.stop()
    broker.start({"rsm.config.key.prefix": "wrong/"})
    old.call("DeleteTopics", 5, {"TopicNames": ["old"], "TimeoutMs": 30_000})
    await_log(broker, "Cannot delete the remote segment")
    new = Topic(broker, "new")
    new.write(5)
    _await_error(broker, "new", _WRONG_STORE)
    broker.stop()
    broker.start({"rsm.config.key.prefix": ""})
    await_equal(old.objects, [], "the objects of the deleted topic")
    new.await_offset(EARLIEST_LOCAL, 4)
    new.expect_values(0, 5)


@case(long=True, brokers=_PELTON)
def brokers_without_a_shared_directory(context):
    """The follower keeps its segments, so the loss of the leader loses nothing."""
    settings = tiered.settings() | {"rlmm.config.remote.log.metadata.topic.replication.factor": 2}
    enabled = {"remote.log.storage.system.enable": "true"}
    cluster = own_cluster(context, 2, settings, controller_overrides=enabled, start=False)
    for node in cluster.brokers.values():
        node.overrides["rsm.config.storage.root"] = context.folder("bucket")
    cluster.start()
    topic_id = cluster.create_topic("orders", [[1, 2]], tiered.TOPIC | {"min.insync.replicas": 1})
    for offset in range(13):
        cluster.produce("orders", [tiered.value(offset)])
    await_equal(lambda: int(cluster.brokers[1].segments("orders")[0].stem), 12, "the leader's local start")
    _await_error(cluster.brokers[2], "orders", "The local segment stays")
    cluster.brokers[1].stop()
    tiered.expect_values(cluster.await_leader("orders", 2).port, topic_id, 0, 13)


@case(brokers=_PELTON)
def accepted_losses(context):
    """Both a repair and accept-data-loss lose only the records that neither the store nor the disk has."""
    broker = tiered.own_broker(context)
    accidents = {
        "files": (None, _empty, [8, 9]),
        "segments": (None, lambda folder: _empty(folder, "*.log"), [8, 9]),
        "newest": (_KEEP_LOCAL, lambda folder: _empty(folder, "*[48].log"), [8, 9]),
        "uploaded": (_KEEP_LOCAL, lambda folder: _damage(folder / f"{4:020}.log"), []),
        "active": (None, lambda folder: _damage(folder / f"{8:020}.log", 300_000), [9]),
    }
    topics = {
        (way, name): _uploaded(broker, f"{way}.{name}", configs)
        for way in ("repair", "accept")
        for name, (configs, _, _) in accidents.items()
    }
    broker.stop()
    for (way, name), topic in topics.items():
        folder = broker.data_dir / f"{topic.name}-0"
        accidents[name][1](folder)
        if way == "repair":
            log_tool.run("repair", folder, "--execute")
        else:
            log_tool.accept_any_loss(folder)
    shutil.rmtree(broker.data_dir / "accept.files-0")
    broker.start()
    await_log(broker, "To continue without the records that were not uploaded")
    accepted = context.folder("accepted")
    (accepted / "accept-data-loss").touch()
    accepted.rename(broker.data_dir / "accept.files-0")

    def expect_all(end):
        for (_, name), topic in topics.items():
            _expect_offsets(topic, [offset for offset in range(end) if offset not in accidents[name][2]])

    for topic in topics.values():
        topic.await_offset(LATEST, 10)
        topic.write(1)
    expect_all(11)
    for topic in topics.values():
        topic.configure({"local.retention.ms": 1})
    for topic in topics.values():
        topic.await_offset(EARLIEST_LOCAL, 11)
    broker.kill9()
    broker.start()
    expect_all(11)


def _replace_disk(context):
    """Returns a stopped node that has only its catalog left, and its topic."""
    disk, metadata = context.folder("disk"), context.folder("metadata")
    broker = tiered.own_broker(context, {"log.dirs": disk, "metadata.log.dir": metadata})
    topic = _uploaded(broker, "orders")
    await_that((metadata / "pelton-store-used").exists, "the node does not note that it uses the store")
    broker.stop()
    shutil.rmtree(disk)
    disk.mkdir()
    (disk / "meta.properties").touch()
    broker.start()
    await_log(broker, "lost for good")
    broker.stop()
    setting, identity = re.compile(r"directory\.id=\S+"), disk / "meta.properties"
    identity.write_text(setting.sub(setting.findall(broker.log_file.read_text())[-1], identity.read_text()))
    return broker, topic


def _start_on_wrong_store(broker, topic):
    broker.start({"rsm.config.key.prefix": "wrong/"})
    await_log(broker, "the segments of orders-0: the object store lacks this node's owner record")
    await_log(broker, "wrong/pelton-accept-store")
    expect_equal(topic.offset(LATEST), -1, "the next offset of a waiting partition")


@case(long=True, brokers=_PELTON)
def replaced_disk_and_wrong_store(context):
    broker, topic = _replace_disk(context)
    _start_on_wrong_store(broker, topic)
    broker.stop()
    expect(not (broker.bucket / "wrong").exists(), "the node has written to the wrong store")
    broker.start({"rsm.config.key.prefix": ""})
    _expect_offsets(topic, [*range(8)])


@case(long=True, brokers=_PELTON)
def replaced_disk_and_lost_store(context):
    broker, topic = _replace_disk(context)
    _start_on_wrong_store(broker, topic)
    (broker.bucket / "wrong").mkdir()
    (broker.bucket / "wrong/pelton-accept-store").touch()
    topic.await_offset(LATEST, 0)
    topic.expect_values(0, topic.fill(1))


@case(long=True, brokers=_PELTON)
def replaced_disk(context):
    """Only the catalog is left, so the store has to supply the segments, their leader epochs and the next offset."""
    broker, topic = _replace_disk(context)
    broker.start()
    await_that(lambda: topic.offset(LATEST) >= 0, "the partition stays offline")
    expect_equal(topic.offset(LATEST), 8, "the next offset")
    topic.write(5)
    topic.await_offset(EARLIEST_LOCAL, 12)
    topic.expect_values(0, 13)


@case(long=True, brokers=_PELTON)
def lost_metadata(context):
    """A cut metadata log deletes no object, a cut __remote_log_metadata is refilled, and a real gap can be accepted."""
    broker = tiered.own_broker(context, {"rlmm.config.remote.log.metadata.topic.num.partitions": 1})
    kept, deleted = _uploaded(broker, "kept"), _uploaded(broker, "deleted")
    catalog, segments = (broker.data_dir / f"__{name}_metadata-0/{0:020}.log" for name in ("cluster", "remote_log"))
    sizes = {catalog: catalog.stat().st_size}
    lost = _uploaded(broker, "lost")
    sizes[segments] = segments.stat().st_size
    end = kept.fill(2)
    broker.stop()
    for path, size in sizes.items():
        path.write_bytes(path.read_bytes()[:size])
        log_tool.accept_any_loss(path.parent)
    for path in kept.objects()[6:9]:
        path.unlink()
    broker.start()
    await_log(broker, "Topic lost with id")
    deleted.call("DeleteTopics", 5, {"TopicNames": ["deleted"], "TimeoutMs": 30_000})
    await_equal(deleted.objects, [], "the objects of a deleted topic")
    marker = broker.data_dir / f"kept-0/{12:020}.accepted-gap"
    _await_error(broker, "kept", f"{marker.name}. No transaction was open at offset 8")
    warnings = {warning["code"] for warning in status.get(broker, "overview")["warnings"]}
    expect("remote_data_missing" in warnings, "the status page has no error")
    marker.touch()
    _expect_offsets(kept, [*range(8), *range(12, end)])
    expect_equal(len(lost.objects()), 6, "the objects of the lost topic")
    broker.stop()
    (broker.data_dir / "keep-remote-objects").unlink()
    broker.start()
    await_equal(lost.objects, [], "the objects that the operator has given up")


@case(long=True, brokers=_PELTON)
def lost_leader_epochs(context):
    """The advised remedy keeps the remote records, even if segments have been closed in the meantime."""
    broker = tiered.own_broker(context)
    topic = _uploaded(broker, "orders")
    broker.stop()
    folder = broker.data_dir / "orders-0"
    for name in ("pelton-tiered", "leader-epoch-checkpoint"):
        (folder / name).write_text("damage")
    broker.start()
    _await_error(broker, "orders", "their leader epochs are lost")
    end = topic.write(4)
    _uploaded(broker, "later")  # The broker has now considered the closed segment too.
    broker.stop()
    (folder / "accept-data-loss").touch()
    broker.start()
    topic.await_offset(EARLIEST_LOCAL, 12)
    topic.expect_values(0, end)


@case(brokers=_PELTON)
def repair_keeps_a_damaged_start_snapshot(context):
    """A load would accept a missing snapshot, and forget the transactions that began in the store."""
    broker = tiered.own_broker(context)
    topic = _uploaded(broker, "orders")
    broker.stop()
    snapshot = broker.data_dir / f"orders-0/{8:020}.snapshot"
    intact = snapshot.read_bytes()
    log_tool.flip(snapshot, 3)
    log_tool.run("repair", snapshot.parent, "--execute")
    expect(snapshot.exists(), "the repair has removed the snapshot")
    log_tool.run("verify", snapshot.parent)
    broker.start()
    _expect_offsets(topic, [*range(10)])
    expect_equal(snapshot.read_bytes(), intact, "the snapshot from the store")


@case(brokers=_PELTON)
def store_replaces_a_missing_local_segment(context):
    broker = tiered.own_broker(context)
    topic = _uploaded(broker, "orders", _KEEP_LOCAL)
    broker.stop()
    second = sorted((broker.data_dir / "orders-0").glob("*.log"))[1]
    _empty(second.parent, f"{second.stem}.*")
    broker.start()
    _expect_offsets(topic, [*range(10)])


@case(brokers=_PELTON)
def loss_report_counts_only_local_records(context):
    """Unreported damage in uploaded records is no loss. A missing segment that was not uploaded is one."""
    broker = tiered.own_broker(context)
    topic = _uploaded(broker, "orders", _KEEP_LOCAL)
    broker.stop()
    folder = broker.data_dir / "orders-0"
    marker = folder / "accept-data-loss"
    _damage(folder / f"{0:020}.log")
    active = folder / f"{8:020}.log"
    os.truncate(active, log_tool.positions(active)[9] + 100)
    broker.start()
    await_log(broker, "from offset 9 to the end of the log at offset 10")
    broker.stop()
    aside = active.rename(context.folder("aside") / active.name)
    marker.touch()
    broker.start()
    await_log(broker, "larger than the reported one", "from offset 8 to the end of the log at offset 10")
    broker.stop()
    expect_equal([*folder.glob("*.cut"), *folder.glob("pelton-tiered.re*")], [], "files of the rejected acceptance")
    # The operator withdraws an acceptance while its request waits for the store.
    (folder / "pelton-tiered.request").write_text(marker.name)
    broker.log_file.write_text("")
    await_log(broker.start(), "no local batch continues there")
    broker.stop()
    expect_equal([*folder.glob("*.cut"), *folder.glob("pelton-tiered.re*")], [], "files of the withdrawn acceptance")
    aside.rename(active)
    marker.touch()
    broker.start()
    await_log(broker, "orders-0 is online again")
    expect_equal(topic.write(1), 11, "the end after a write")
    _expect_offsets(topic, [*range(9), 10])


@case(brokers=_PELTON)
def missing_directory_of_remote_metadata(context):
    broker = tiered.own_broker(context, {"rlmm.config.remote.log.metadata.topic.num.partitions": 1})
    topic = _uploaded(broker, "orders")
    broker.stop()
    folder = broker.data_dir / "__remote_log_metadata-0"
    _empty(folder)
    (folder / "accept-data-loss").touch()
    broker.start()
    _expect_offsets(topic, [*range(10)])
    for advice in ("delete the topic", "move it out"):
        expect(advice not in broker.log_file.read_text(), f"the broker advises to {advice}")


@case(brokers=_PELTON)
def retention_during_an_outage(context):
    """The total retention needs no upload, and a future timestamp keeps no uploaded segment on the disk."""
    broker = tiered.own_broker(context)
    future = Topic(broker, "future", _KEEP_LOCAL | {"local.retention.ms": 1})
    future.write(1, timestamp=int(time.time() * 1000) + 1_800_000)
    future.await_offset(EARLIEST_LOCAL, 1)
    by_size = _uploaded(broker, "size")
    away = broker.bucket.rename(f"{broker.bucket}-away")
    by_age = Topic(broker, "age", {"retention.ms": 3_600_000})
    by_age.write(8, timestamp=1000)
    by_age.write(5)
    by_size.configure({"retention.bytes": 5 * tiered.VALUE_BYTES})
    by_size.write(11)
    for topic, start in ((by_age, 8), (by_size, 16)):
        topic.await_offset(EARLIEST, start)
        last_expired = broker.data_dir / f"{topic.name}-0/{start - 4:020}.log"
        await_equal(last_expired.exists, False, f"the expired segment of {topic.name}")
    away.rename(broker.bucket)
    for topic, start in ((by_age, 8), (by_size, 16)):
        topic.await_offset(EARLIEST_LOCAL, start + 4)
        topic.expect_values(start, start + 5)


@contextlib.contextmanager
def small_disk(context):
    disk = context.folder("disk")
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "none", disk], check=False).returncode != 0:
        raise Impossible("no file system can be mounted")
    try:
        yield disk
    finally:
        subprocess.run(["umount", "-l", disk], check=False)


def _fill_during_outage(bucket, disks, append):
    """Appends until that fails, takes the last bytes of the disks, and lets the store return."""
    await_that(lambda: all((disk / "data/.reserve.15").exists() for disk in disks), "there is no reserve")
    away = bucket.rename(f"{bucket}-away")

    def is_full():
        return any(shutil.disk_usage(disk).free < 2 << 20 for disk in disks)

    end = next(offset for offset in range(200) if not append(offset) and is_full())
    for disk in disks:
        with contextlib.suppress(OSError):
            (disk / "filler").write_bytes(bytes(4 << 20))
    away.rename(bucket)
    return end


# Only the full disk makes retention run in time.
_RARE_RETENTION = {"log.retention.check.interval.ms": 3_600_000}


@case(long=True, brokers=_PELTON)
def outage_fills_the_disk(context):
    with small_disk(context) as disk:
        broker = tiered.own_broker(context, _RARE_RETENTION | {"log.dirs": disk / "data"})
        _uploaded(broker, "earlier", _KEEP_LOCAL)
        topic = Topic(broker, "orders")

        def append(offset):
            with Connection(broker.port) as connection:
                error = connection.produce(topic.id, 0, kafka_codec.batch([(None, tiered.value(offset))]))["ErrorCode"]
            expect(error in (0, _STORAGE_ERROR), f"a write fails with error {error}")
            time.sleep(0.1 if error else 0)
            return error == 0

        end = _fill_during_outage(broker.bucket, [disk], append)
        await_that(lambda: append(end), "the disk stays full")
        await_that(lambda: topic.offset(LATEST_TIERED) >= end - 5, "the uploads do not resume")
        expect_equal(topic.offset(EARLIEST), 0, "the log start")


@case(long=True, brokers=_PELTON)
def outage_fills_all_disks_of_a_cluster(context):
    bucket = context.folder("bucket")
    settings = (
        tiered.settings(bucket) | _RARE_RETENTION | {"rlmm.config.remote.log.metadata.topic.replication.factor": 2}
    )
    enabled = {"remote.log.storage.system.enable": "true"}
    cluster = own_cluster(context, 2, settings, controller_overrides=enabled, start=False)
    with small_disk(context) as first, small_disk(context) as second:
        for node, disk in zip(cluster.brokers.values(), (first, second), strict=True):
            node.overrides["log.dirs"] = disk / "data"
        cluster.start()
        for name, configs in (("earlier", _KEEP_LOCAL), ("orders", {})):
            cluster.create_topic(name, [[1, 2]], tiered.TOPIC | configs | {"min.insync.replicas": 2})
        for offset in range(5):
            cluster.produce("earlier", [tiered.value(offset)])
        await_that(lambda: tiered.objects(bucket, "earlier", ".rsm-manifest"), "nothing is uploaded")

        def append(offset):
            return cluster.try_produce("orders", [tiered.value(offset)], timeout_ms=5000)["ErrorCode"] == 0

        end = _fill_during_outage(bucket, [first, second], append)
        cluster.until(
            lambda: len(tiered.objects(bucket, "orders", ".rsm-manifest")),
            lambda count: count >= 10,
            "the uploads",
        )
        cluster.until(lambda: append(end), bool, "a write", interval=0.5)
        expect_equal(cluster.offsets("orders")[0], 0, "the log start")
