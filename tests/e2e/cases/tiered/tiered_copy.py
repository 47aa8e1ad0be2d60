"""Uploads, remote retention and cleanup, on a single node and in a cluster."""

import shutil
import time

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import metrics, s3_server, status, tiered, transactional
from tests.support.cluster import TOPIC, own_cluster
from tests.support.connection import Connection
from tests.support.s3_mock import S3Mock
from tests.support.tiered import EARLIEST, EARLIEST_LOCAL, VALUE_BYTES

_PELTON = ("pelton",)
# A deletion waits 120 of these intervals for late writes.
_QUICK = {"remote.log.manager.task.interval.ms": 20}
_DISABLE = {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"}


def _await_segments(bucket, name, starts):
    """Waits until the store has the three objects of one segment per start offset, and nothing else."""
    await_equal(
        lambda: [int(path.name[:20]) for path in tiered.objects(bucket, name)], sorted(starts * 3), f"objects of {name}"
    )


def _await_stored(topic, starts):
    _await_segments(topic.broker.bucket, topic.name, starts)


def _await_lag(topic, segments):
    def lag():
        page = metrics.page(topic.broker)
        return list(metrics.select(page, "kafka_remote_copy_lag_segments", topic=topic.name).values())

    await_equal(lag, [segments], f"the upload lag of {topic.name}")


def _row(broker, name):
    return status.items(broker, "partitions", topic=name)[0]


def _await_error(broker, name, text):
    await_that(lambda: text in (_row(broker, name)["remote_error"] or ""), f"{name} does not report {text!r}")


def _warnings(broker):
    return {warning["code"] for warning in status.get(broker, "overview")["warnings"]}


def _pass_rounds(context, broker):
    """Lets every shard upload and delete a segment, so that other topics have had their chance too."""
    shards = status.get(broker, "overview")["shards"]
    probe = tiered.Topic(broker, context.topic("probe"), {"retention.bytes": 1}, shards)
    for partition in range(shards):
        probe.write(5, partition)
        probe.await_offset(EARLIEST, 4, partition)
    _await_stored(probe, [])


def _delete_records(topic, offset):
    topics = [{"Name": topic.name, "Partitions": [{"PartitionIndex": 0, "Offset": offset}]}]
    response = topic.call("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": 30_000})
    expect_equal(response["Topics"][0]["Partitions"][0]["LowWatermark"], offset, "DeleteRecords")


def _delete_topic(topic):
    topic.call("DeleteTopics", 5, {"TopicNames": [topic.name], "TimeoutMs": 30_000})


def _block_uploads(bucket, broker, name):
    """Puts a file where the topic's directory belongs, and returns it."""
    (listed,) = status.items(broker, "topics", filter=name)
    path = bucket / f"{name}-{listed['id']}"
    path.touch()
    return path


@case(smoke=True, brokers=_PELTON)
def retention_and_deletion(context):
    """Age, size, DeleteRecords and the deletion of the topic each remove exactly their segments."""
    broker = tiered.own_broker(context, _QUICK)
    topic = tiered.Topic(broker, "orders")
    topic.write(4, timestamp=1000)
    end = topic.write(17)
    topic.await_offset(EARLIEST_LOCAL, 20)
    _await_stored(topic, [0, 4, 8, 12, 16])
    stored = sum(path.stat().st_size for path in topic.objects(".log"))
    for name in ("kafka_remote_log_size_bytes", "kafka_remote_copy_bytes_total"):
        await_equal(lambda name=name: metrics.value(broker, name), stored, name)
    expect_equal(_row(broker, "orders")["remote_bytes"], stored, "the partition's remote size")
    expect_equal(status.items(broker, "topics", filter="orders")[0]["remote_bytes"], stored, "the topic's remote size")

    topic.configure({"retention.ms": 3_600_000})
    _await_stored(topic, [4, 8, 12, 16])
    topic.configure({"retention.bytes": 13 * VALUE_BYTES})
    _await_stored(topic, [8, 12, 16])
    broker.kill9()
    checkpoint = (broker.data_dir / "log-start-offset-checkpoint").read_text()
    expect("orders 0 8\n" in checkpoint, f"objects were deleted before the log start was saved: {checkpoint}")
    broker.start()
    topic.expect_values(8, end)
    _delete_records(topic, 14)
    _await_stored(topic, [12, 16])
    topic.expect_values(14, end)

    old = topic.objects()
    _delete_topic(topic)
    broker.kill9()
    broker.start()
    successor = tiered.Topic(broker, "orders")
    end = successor.fill(1)
    await_that(lambda: not any(path.exists() for path in old), "the deleted topic keeps objects")
    successor.expect_values(0, end)
    expect_equal(metrics.value(broker, "pelton_remote_errors_total"), 0, "errors")


@case(brokers=_PELTON)
def failing_store(context):
    """Local segments stay while uploads fail, other topics continue, and uploads resume after a crash."""
    broker = tiered.own_broker(context, _QUICK)
    topic = tiered.Topic(broker, "orders")
    obstacle = _block_uploads(broker.bucket, broker, "orders")
    end = topic.write(9)
    _await_error(broker, "orders", "Cannot ")
    _await_lag(topic, 2)
    expect("remote_errors" in _warnings(broker), "the status page has no warning")
    _pass_rounds(context, broker)
    expect_equal(topic.offset(EARLIEST_LOCAL), 0, "the local start without a copy")
    broker.kill9()
    broker.start()
    _await_error(broker, "orders", "Cannot ")
    obstacle.unlink()
    topic.await_offset(EARLIEST_LOCAL, 8)
    await_that(lambda: metrics.value(broker, "kafka_remote_delete_segments_total") > 0, "the interrupted copy stays")
    await_equal(lambda: _row(broker, "orders")["remote_error"], None, "the error after the recovery")
    _await_stored(topic, [0, 4])
    topic.expect_values(0, end)


@case(long=True, brokers=_PELTON)
def damaged_segment(context):
    """Neither a damaged segment nor a later one is uploaded, until its records are deleted."""
    broker = tiered.own_broker(context)
    topic = tiered.Topic(broker, "orders", {"remote.storage.enable": "false"})
    end = topic.write(13)
    with (broker.data_dir / f"orders-0/{4:020}.log").open("r+b") as segment:
        segment.seek(1000)
        segment.write(b"damage")
    topic.configure({"remote.storage.enable": "true"})
    _await_error(broker, "orders", "offsets 4 to 7 of orders-0: it is damaged")
    _pass_rounds(context, broker)
    _await_stored(topic, [0])
    topic.await_offset(EARLIEST_LOCAL, 4)
    _delete_records(topic, 8)
    _await_stored(topic, [8])
    topic.expect_values(8, end)


@case(brokers=_PELTON)
def disabling(context):
    """A topic can become read-only in the store, leave it, and return."""
    broker = tiered.own_broker(context, _QUICK)
    topic = tiered.Topic(broker, "orders")
    topic.fill(2)
    topic.configure({"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    end = topic.write(8)
    _pass_rounds(context, broker)
    _await_stored(topic, [0, 4])
    topic.configure({"remote.log.copy.disable": "false"})
    _await_stored(topic, [0, 4, 8, 12])
    topic.expect_values(0, end)
    topic.configure(_DISABLE)
    _await_stored(topic, [])
    expect_equal(topic.offset(EARLIEST), 8, "the log start without tiering")
    for pause in (0, 0.002, 0.005, 0.01, 0.02):  # The topic returns at different steps of the deletions.
        topic.configure({"remote.storage.enable": "true"})
        _await_stored(topic, [8, 12])
        topic.configure(_DISABLE)
        time.sleep(pause)
    topic.configure({"remote.storage.enable": "true", "local.retention.bytes": 1})
    topic.await_offset(EARLIEST_LOCAL, 16)
    _await_stored(topic, [8, 12])
    topic.expect_values(8, end)


@case(long=True, brokers=_PELTON)
def delayed_uploads(context):
    """Copy lag, an open transaction and the quota hold uploads back."""
    broker = tiered.own_broker(context, _QUICK | {"transaction.state.log.num.partitions": 1})
    lag = {"local.retention.bytes": -2, "remote.copy.lag.ms": 3_600_000}
    by_age = tiered.Topic(broker, "age", lag)
    by_age.write(4, timestamp=1000)
    by_age.write(5)
    by_size = tiered.Topic(broker, "size", lag | {"remote.copy.lag.bytes": 5 * VALUE_BYTES})
    by_size.write(9)
    unstable = tiered.Topic(broker, "unstable")
    unstable.write(5)
    with Connection(broker.port) as connection:
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), "open")
        producer.init()
        producer.produce("unstable", 0)
        unstable.write(4)
        _pass_rounds(context, broker)
        for topic in (by_age, by_size, unstable):
            _await_lag(topic, 1)
            _await_stored(topic, [0])
        producer.end(True)
    unstable.await_offset(EARLIEST_LOCAL, 9)

    def set_quota(rate):
        rows = [{"Name": "remote.log.manager.copy.max.bytes.per.second", "Value": str(rate)}]
        body = {"Resources": [{"ResourceType": 4, "ResourceName": "", "Configs": rows}]}
        expect_equal(by_age.call("IncrementalAlterConfigs", 1, body)["Responses"][0]["ErrorCode"], 0, "the quota")

    set_quota(1)
    throttled = tiered.Topic(broker, "throttled")
    throttled.write(13)
    throttled.await_offset(EARLIEST_LOCAL, 4)
    _await_lag(throttled, 2)
    _await_stored(throttled, [0])
    set_quota(1 << 30)
    throttled.await_offset(EARLIEST_LOCAL, 12)


@case(long=True, brokers=_PELTON)
def late_writes_and_orphans(context):
    """An object that arrives after its deletion is removed, and an unknown one only once its offsets are gone."""
    broker = tiered.own_broker(context)
    topic = tiered.Topic(broker, "orders")
    topic.fill(3)
    first = topic.objects(".log")[0]
    expired, live = (first.with_name(f"{start:020}-lZ6vvmajTWKDBUTV6SQAtQ.log") for start in (0, 8))
    for path in (expired, live):
        path.write_bytes(b"unknown")
    _delete_records(topic, 4)
    await_that(lambda: not first.exists() and not expired.exists(), "objects below the log start stay")
    first.write_bytes(b"late")
    await_that(lambda: not first.exists(), "the late object stays")
    expect(live.exists(), "an unknown object above the log start was deleted")
    _delete_topic(topic)
    _await_stored(topic, [])


@case(long=True, brokers=_PELTON)
def old_state(context):
    """A log start that has fallen back follows recorded deletions, and lost metadata returns from the store."""
    broker = tiered.own_broker(context, _QUICK)
    topic = tiered.Topic(broker, "orders")
    topic.fill(3)
    broker.stop()
    old = context.folder("old") / "data"
    shutil.copytree(broker.data_dir, old)

    def roll_back(*patterns):
        broker.stop()
        for source in (path for pattern in patterns for path in old.glob(pattern)):
            shutil.rmtree(broker.data_dir / source.name)
            shutil.copytree(source, broker.data_dir / source.name)
        for path in (*broker.data_dir.glob("*-checkpoint"), *broker.data_dir.glob(".durable-offsets-*")):
            path.unlink()  # These files would reveal the rollback.
        broker.start()

    broker.start()
    _delete_records(topic, 4)
    _await_stored(topic, [4, 8])
    roll_back("orders-0")
    topic.await_offset(EARLIEST, 4)
    expect_equal(metrics.value(broker, "pelton_remote_data_errors_total"), 0, "losses")

    forgotten = tiered.Topic(broker, "forgotten")
    forgotten.fill(2)
    roll_back("__remote_log_metadata-*")
    await_log(broker, "forgotten-0: __remote_log_metadata had lost 2 segments")
    end = forgotten.fill(1)
    _pass_rounds(context, broker)
    _await_stored(forgotten, [0, 4, 8])
    forgotten.expect_values(0, end)


@case(long=True, brokers=_PELTON)
def leader_changes(context):
    """A leader wakes up deposed in the middle of its uploads, and an unclean election cuts a remote segment."""
    bucket = context.folder("bucket")
    settings = tiered.settings(bucket) | {"rlmm.config.remote.log.metadata.topic.min.isr": 1}
    enabled = {"remote.log.storage.system.enable": "true"}
    cluster = own_cluster(context, 3, settings, controller_overrides=enabled, session_ms=8000)
    first, second = cluster.brokers[1], cluster.brokers[2]
    topic_id = cluster.create_topic("orders", [[1, 2]], tiered.TOPIC | {"min.insync.replicas": 1})

    def write(node, offsets, value=tiered.value):
        for offset in offsets:
            expect_equal(cluster.produce("orders", [value(offset)], node=node), offset, "the written offset")

    def await_local_start(node, offset):
        await_equal(lambda: _row(node, "orders")["local_start_offset"], offset, f"the local start of {node.name}")

    obstacle = _block_uploads(bucket, first, "orders")
    write(first, range(5))
    _await_error(first, "orders", "Cannot ")
    first.pause()
    obstacle.unlink()
    cluster.await_leader("orders", 2, seen_by=[2, 3])
    write(second, range(5, 10))
    await_local_start(second, 8)
    first.resume()
    cluster.await_in_sync()
    await_local_start(first, 8)
    # The deposed leader may have finished a duplicate of the first segment, which retention removes below.
    tiered.expect_values(second.port, topic_id, 0, 10)

    first.stop()
    write(second, range(10, 21), lambda _: b"x" * VALUE_BYTES)
    await_local_start(second, 20)
    second.stop()
    first.start()
    cluster.await_brokers([1, 3])
    away = bucket.rename(f"{bucket}-away")  # The leader would otherwise continue after the remote segments.
    first.segments("orders")[0].with_name("ignore-remote-segments").touch()
    cluster.elect("orders", unclean=True)
    cluster.await_leader("orders", 1)
    away.rename(bucket)
    write(first, range(10, 17))
    await_local_start(first, 16)
    # The other history would exceed this limit if it counted.
    cluster.configure(TOPIC, "orders", {"retention.bytes": 13 * VALUE_BYTES})
    _await_segments(bucket, "orders", [4, 8, 8, 12, 12, 16])
    tiered.expect_values(first.port, topic_id, 4, 17)

    second.start()
    cluster.await_in_sync()
    cluster.move_leader("orders", 2)
    tiered.expect_values(second.port, topic_id, 4, 17)
    cluster.configure(TOPIC, "orders", {"retention.bytes": 1})
    _await_segments(bucket, "orders", [])

    # Without a controller, uploads continue and retention waits.
    cluster.controllers[0].pause()
    cluster.until(lambda: metrics.value(second, "kafka_metadata_age_seconds"), lambda age: age > 9, "a stale catalog")
    for end in (21, 25):
        write(second, range(end - 4, end))
        await_local_start(second, end - 1)
    expect_equal(_row(second, "orders")["log_start_offset"], 16, "the log start with a stale catalog")
    cluster.controllers[0].resume()
    _await_segments(bucket, "orders", [])
    cluster.await_in_sync()

    # Another broker cleans up after a topic whose only replica is down.
    cluster.create_topic("short", [[3]], tiered.TOPIC | {"min.insync.replicas": 1})
    for offset in range(5):
        cluster.produce("short", [tiered.value(offset)])
    _await_segments(bucket, "short", [0])
    cluster.brokers[3].stop()
    cluster.delete_topic("short")
    _await_segments(bucket, "short", [])


@case(long=True, brokers=_PELTON)
def disabling_in_a_cluster(context):
    """Copies of local records stay, so no late deletion can remove one on which a later leader relies."""
    bucket = context.folder("bucket")
    enabled = {"remote.log.storage.system.enable": "true"}
    cluster = own_cluster(context, 3, tiered.settings(bucket), controller_overrides=enabled)
    topic_id = cluster.create_topic("orders", [[1, 2]], tiered.TOPIC | {"local.retention.bytes": 9 * VALUE_BYTES})

    def await_local_start(offset):
        for node in (cluster.brokers[1], cluster.brokers[2]):
            await_equal(lambda each=node: int(each.segments("orders")[0].stem), offset, "the local start")

    for offset in range(13):
        cluster.produce("orders", [tiered.value(offset)])
    _await_segments(bucket, "orders", [0, 4, 8])
    await_local_start(4)
    copies = tiered.objects(bucket, "orders")[3:]
    cluster.configure(TOPIC, "orders", _DISABLE)
    _await_segments(bucket, "orders", [4, 8])
    leader = cluster.move_leader("orders", 2)
    cluster.configure(TOPIC, "orders", {"remote.storage.enable": "true", "local.retention.bytes": 5 * VALUE_BYTES})
    await_local_start(8)
    tiered.expect_values(leader.port, topic_id, 4, 13)
    expect_equal(tiered.objects(bucket, "orders"), copies, "the objects")
    cluster.configure(TOPIC, "orders", _DISABLE | {"cleanup.policy": "compact"})
    _await_segments(bucket, "orders", [])
    # Such a deletion may be recorded late, so both replicas keep their segments for 120 task intervals.
    enabled_at = time.monotonic()
    again = {"cleanup.policy": "delete", "remote.storage.enable": "true", "local.retention.bytes": 1}
    cluster.configure(TOPIC, "orders", again)
    for node in (cluster.brokers[1], cluster.brokers[2]):
        await_equal(lambda each=node: int(each.segments("orders")[0].stem) > 8, True, "a local deletion", 90)
        expect(time.monotonic() - enabled_at >= 12, "a local segment was deleted while its copy was in doubt")


@case(brokers=_PELTON)
def upload_limit_holds_for_all_shards(context):
    """The store never responds to an upload, so each one keeps its place."""
    mock = context.adopt(S3Mock(context.folder("mock")))
    mock.faults["put"] = [{"sent": 0, "stalls": True}] * 6
    settings = tiered.settings() | s3_server.bucket_settings(mock.url) | s3_server.key_settings()
    broker = context.own(settings | {"pelton.shards": 6, "remote.log.manager.copier.thread.pool.size": 3})
    topic = tiered.Topic(broker, "wide", partitions=6)
    for partition in range(6):
        topic.write(tiered.PER_SEGMENT + 1, partition)
    await_that(lambda: mock.requests["put"] >= 3, "fewer than three uploads have started")
    time.sleep(0.5)
    expect_equal(mock.requests["put"], 3, "uploads that have started")
