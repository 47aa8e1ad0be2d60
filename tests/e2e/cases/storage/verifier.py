"""A single node finds damaged batches, reports them without changing a file, and `log repair` repairs them."""

import subprocess
import time

from tests.e2e.case import Impossible, await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import alerts, journals, log_tool, metrics, page_cache, processes, status
from tests.support.built import built
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.log_tool import fill, flip, positions, segment

_PELTON = ("pelton",)
_RATE = "pelton.log.verifier.bytes.per.second"
_INTERVAL = "pelton.log.verifier.interval.ms"
_FAST = {_INTERVAL: 50, _RATE: 1 << 30}
_PASS_BYTES = "pelton_log_verifier_pass_bytes_total"
_SUSPECT_BYTES = "pelton_log_verifier_suspect_bytes_total"
_LAST_PASS = "pelton_log_verifier_last_pass_timestamp_seconds"
_BASE_OFFSET, _LENGTH, _EPOCH, _MAGIC, _RECORDS = 6, 10, 15, 16, 100


def _damage(broker, partition, offset, field):
    journals.await_written(broker.data_dir)
    path = segment(broker, partition)
    flip(path, positions(path)[offset] + field)


def _damaged(broker):
    return metrics.value(broker, "pelton_damaged_partitions")


def _await_damaged(broker, count):
    await_equal(lambda: _damaged(broker), count, "damaged partitions")


def _await_pass(broker):
    await_that(lambda: metrics.value(broker, _LAST_PASS) > 0, "no pass has ended")


@case(brokers=_PELTON)
def findings_are_repairable(context):
    """The pass finds a flipped bit in each field of the first, a middle and the last batch, and each is repaired."""
    places = [(offset, field) for offset in (0, 2, 4) for field in (_BASE_OFFSET, _LENGTH, _EPOCH, _MAGIC, _RECORDS)]
    broker = context.measured(_FAST)
    topic_id = fill(broker, "rot", len(places) + 1, count=5)
    for partition, place in enumerate(places):
        _damage(broker, f"rot-{partition}", *place)
    before = [path.read_bytes() for path in broker.segments("rot")]
    _await_damaged(broker, len(places))
    expect_equal(metrics.value(broker, "pelton_damaged_offsets"), len(places), "damaged offsets")
    alerts.expect_firing("PeltonLogDamaged", alerts.scrape(broker))
    await_log(broker, "log repair")
    await_equal(lambda: status.items(broker, "disks")[0]["damaged_partitions"], len(places), "the status page's count")
    warnings = {each["code"]: each["message"] for each in status.get(broker, "overview")["warnings"]}
    expect("log repair" in warnings["partitions_damaged"], f"{warnings}")
    report = log_tool.cluster_status(broker.bootstrap)
    incomplete = {line.split()[0] for line in report.splitlines() if line.split()[1:2] == ["incomplete"]}
    expect("not healthy" in report and "log repair" in report, report)
    expect_equal(incomplete, {f"rot-{partition}" for partition in range(len(places))}, "the incomplete partitions")
    broker.stop()
    expect([path.read_bytes() for path in broker.segments("rot")] == before, "the broker has changed a segment")

    log_tool.repair(broker.data_dir)
    (broker.data_dir / "verifier-checkpoint").write_text("not a checkpoint")
    _await_pass(broker.start())
    expect_equal(_damaged(broker), 0, "damaged partitions after the repair")
    for partition, (offset, field) in enumerate(places):
        kept = [each for each in range(5) if each != offset or field != _RECORDS]
        expect_equal(log_tool.offsets(broker, topic_id, partition), kept, f"offsets of partition {partition}")


@case(brokers=_PELTON)
def readers_and_jobs_give_cause(context):
    """Without a pass, a stuck reader, a failed lookup, compaction and a coordinator each lead to a finding. Reads and
    appends continue, and the findings return after a restart."""
    broker = context.measured({_RATE: 0, "log.cleaner.backoff.ms": 50, "offsets.topic.num.partitions": 1})
    topic_id = fill(broker, "read", 2, size=1000)
    compacted = {"cleanup.policy": "compact", "segment.ms": 1000, "min.cleanable.dirty.ratio": 0}
    compacted_id = fill(broker, "compacted", count=5, configs=compacted)
    with Connection(broker.port) as connection:
        for offset in range(3):
            status.commit(connection, "group", "read", {0: offset})
    _damage(broker, "read-0", 7, _RECORDS)
    _damage(broker, "read-1", 1, _MAGIC)
    _damage(broker, "compacted-0", 2, _RECORDS)
    _damage(broker, "__consumer_offsets-0", 1, 70)

    def fetch(partition, offset):
        with Connection(broker.port) as connection:
            return connection.fetch(topic_id, partition, offset)

    await_that(lambda: fetch(0, 0)["Records"] and _damaged(broker) == 1, "the repeated fetch has caused no finding")
    stored = segment(broker, "read-0")
    expect(fetch(0, 0)["Records"] == stored.read_bytes()[: positions(stored)[7]], "a read passes the finding")
    consume = [built("tools/pelton-cli"), "-b", broker.bootstrap, "consume", "read", "--partition", "0"]
    errors = processes.run([*consume, "--exit-at-end"], timeout=60, check=False).stderr
    expect("'pelton-cli cluster status' names the damage" in errors, errors)
    expect_equal(log_tool.append(broker, topic_id), 20, "the next offset")
    expect_equal(fetch(1, 1)["ErrorCode"], 2, "the error of a lookup")
    _await_damaged(broker, 2)
    with Connection(broker.port) as connection:
        connection.produce(compacted_id, 0, batch([(b"k0", b"rolls")], timestamp=5_000_000_000))
    _await_damaged(broker, 3)
    checkpoint = broker.data_dir / "verifier-checkpoint"
    await_that(lambda: checkpoint.exists() and "compacted 0 2" in checkpoint.read_text(), "a finding is not saved")
    broker.stop()
    _await_damaged(broker.start(), 4)


@case(brokers=_PELTON)
def cold_reads_are_checked(context):
    """Damage on the disk is found by the first fetch, after an eviction and after a restart. A consumer gets the
    batches before it, an error at it, and the batches after it."""
    fields = (_BASE_OFFSET, _BASE_OFFSET + 1, _LENGTH, _MAGIC, _RECORDS)
    broker = context.measured({_RATE: 0})
    topic_id = fill(broker, "cold", len(fields), count=20, size=20_000)
    paths = [segment(broker, f"cold-{partition}") for partition in range(len(fields))]
    intact = [path.read_bytes() for path in paths]
    starts = positions(paths[0])
    for partition, field in enumerate(fields):
        _damage(broker, f"cold-{partition}", 9, field)
    time.sleep(0.2)  # The latest appends count as cached for 100 ms.
    page_cache.drop(paths)
    if page_cache.resident_bytes(paths[0]) > 0:
        raise Impossible("the file system of the work directory keeps its files in memory")
    checkpoint = broker.data_dir / "verifier-checkpoint"
    for _ in ("evicted", "restarted"):
        with Connection(broker.port) as connection:
            for partition, stored in enumerate(intact):
                expect(connection.fetch(topic_id, partition, 0)["Records"] == stored[: starts[9]], "the first batches")
                expect(_damaged(broker) > partition, "the first fetch has caused no finding")
                expect_equal(connection.fetch(topic_id, partition, 9)["ErrorCode"], 2, "the error at the damage")
                expect(connection.fetch(topic_id, partition, 10)["Records"] == stored[starts[10] :], "later batches")
        expect_equal(metrics.value(broker, "pelton_damaged_offsets"), len(fields), "damaged offsets")
        await_that(lambda: checkpoint.exists() and "cold 4 9" in checkpoint.read_text(), "a finding is not saved")
        broker.stop()
        checkpoint.unlink()
        broker.start()


@case(brokers=_PELTON)
def the_pass_resumes(context):
    """After a crash, the pass continues at its saved offset, so it misses damage before that and finds damage after."""
    broker = context.measured({_RATE: 0})
    fill(broker, "long", count=60, size=100_000)
    broker.stop()
    broker.start({_INTERVAL: 1, _RATE: 600_000})
    checkpoint = broker.data_dir / "verifier-checkpoint"
    await_that(lambda: checkpoint.exists() and int(checkpoint.read_text().split()[-1]) > 0, "no progress is saved")
    broker.kill9()
    offset = int(checkpoint.read_text().split()[-1])
    broker.start({_INTERVAL: 1000, _RATE: 0}).stop()
    _damage(broker, "long-0", 0, _RECORDS)
    _damage(broker, "long-0", offset, _RECORDS)
    broker.start({_INTERVAL: 1, _RATE: 1})
    _await_damaged(broker, 1)
    await_equal(lambda: checkpoint.read_text().splitlines()[4:], [f"long 0 {offset}"], "saved findings")


@case(brokers=_PELTON)
def the_pass_bypasses_the_page_cache(context):
    """A cold segment is still cold after it has been verified."""
    broker = context.measured(_FAST)
    fill(broker, "cold", count=20, size=100_000)
    path = segment(broker, "cold-0")
    if subprocess.check_output(["stat", "--file-system", "--format=%T", path]).strip() in (b"tmpfs", b"zfs"):
        raise Impossible("the file system of the work directory cannot bypass its cache")
    page_cache.drop([path])
    wanted = metrics.value(broker, _PASS_BYTES) + 3 * path.stat().st_size
    await_that(lambda: metrics.value(broker, _PASS_BYTES) > wanted, "the passes do not advance")
    cached = page_cache.resident_bytes(path)
    expect(cached < path.stat().st_size // 4, f"{cached} bytes are in the page cache")


@case(brokers=_PELTON)
def idle_between_passes(context):
    """A broker whose pass is not due reads nothing, and wakes no more often than one that runs no passes."""
    waiting = context.measured({_RATE: 0})
    disabled = context.measured({_RATE: 0})
    for broker in (waiting, disabled):
        fill(broker, "idle", 4, count=2)
        broker.stop()
    waiting.start({_INTERVAL: 1, _RATE: 1 << 30})
    checkpoint = waiting.data_dir / "verifier-checkpoint"
    await_that(lambda: checkpoint.exists() and int(checkpoint.read_text().split()[0]) > 0, "no pass has ended")
    waiting.stop()
    checkpoint.write_text(f"{checkpoint.read_text().split()[0]}\n0\n1\n. 0 0\n")
    brokers = [waiting.start({_INTERVAL: 3_600_000}), disabled.start()]
    _await_pass(waiting)
    before = [metrics.value(each, "pelton_loop_turns_total") for each in brokers]
    time.sleep(2)
    turns = [metrics.value(each, "pelton_loop_turns_total") - was for each, was in zip(brokers, before, strict=True)]
    expect(turns[0] <= turns[1] + 15, f"event loop iterations with and without passes: {turns}")
    expect_equal([metrics.value(waiting, name) for name in (_PASS_BYTES, _SUSPECT_BYTES)], [0, 0], "verified bytes")
