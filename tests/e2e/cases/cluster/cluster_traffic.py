"""`pelton-cli cluster load`. All busy partitions receive the same batches, so their rates must agree at any speed."""

import concurrent.futures
import contextlib
import signal
import threading
import time

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.cli_admin import _SecuredSite
from tests.support import kafka_codec, secured, tiered
from tests.support.cluster import own_cluster
from tests.support.connection import Connection

_VALUE = b"v" * 5000
_MAX_ROUNDS = 3000
_EAGER = {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 100, "log.cleaner.backoff.ms": 100}
_SMALL = {"segment.bytes": 1 << 20, "file.delete.delay.ms": 0}
_BUSY = {
    "plain": {},
    "preallocated": _SMALL | {"preallocate": "true"},
    "expiring": _SMALL | {"retention.bytes": 1 << 20},
    "compacted": _SMALL | {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01},
}


def _batch(value, count):
    return kafka_codec.batch([(b"key", value)] * count, timestamp=int(time.time() * 1000))


@contextlib.contextmanager
def writing(produce):
    """Calls produce() with a batch of 40 kB at most 40 times a second. Yields a list of the batches' sizes."""
    stop, sizes = threading.Event(), []

    def write():
        while not stop.wait(0.025) and len(sizes) < _MAX_ROUNDS:
            produce(batch := _batch(_VALUE, 8))
            sizes.append(len(batch))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            await_that(lambda: sizes or writer.done(), "nothing was written")
            yield sizes
        finally:
            stop.set()
            writer.result()


@contextlib.contextmanager
def writing_to(port, topic_ids):
    with Connection(port) as connection:

        def produce(batch):
            for topic_id in topic_ids:
                expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, "error of Produce")

        with writing(produce) as sizes:
            yield sizes


def _load(tool, *options):
    return tool.json("cluster load", *options)[0]


def _column(report, field):
    return [broker[field] for broker in report["brokers"]]


def _expect_equally_busy(report, topics):
    """Returns the sum of the rates."""
    rates = {row["topic"]: row["bytes_per_second"] for row in report["busiest"] if not row["topic"].startswith("__")}
    print("bytes per second:", rates)
    expect_equal(set(rates), set(topics), "busy topics")
    expect(max(rates.values()) < 2 * min(rates.values()), f"the rates differ: {rates}")
    return sum(rates.values())


def _check_hot_broker(context, kinds):
    cluster = own_cluster(context, kinds, _EAGER, session_ms=60_000)
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    ids = [cluster.create_topic(name, [[1, 2]], configs) for name, configs in _BUSY.items()]
    for name in _BUSY:
        cluster.produce(name, _batch(b"", 20_000))  # The old records are much smaller than the new ones.
    cluster.create_topic("idle", [[3, 2]], {"preallocate": "true", "segment.bytes": 64 << 20})
    cluster.produce("idle", [_VALUE] * 100)
    with writing_to(cluster.brokers[1].port, ids) as sizes:
        while True:
            first, start = len(sizes), cluster.offsets("expiring")[0]
            report = _load(tool)
            total = _expect_equally_busy(report, _BUSY)
            expect(total * 3 < 2 * len(ids) * sum(sizes[first:]), f"{total} bytes per second were never written")
            stored = {row["topic"]: row["bytes"] for row in _load(tool, "--sample", "0")["largest"]}
            if cluster.offsets("expiring")[0] > start and stored["compacted"] < stored["plain"] - (1 << 20):
                break
        text = tool.text("cluster load --sample 1")
    expect_equal(_column(report, "leader_bytes_per_second"), [total, 0, 0], "traffic as leader")
    expect_equal(_column(report, "follower_bytes_per_second"), [0, total, 0], "traffic as follower")
    expect_equal((_column(report, "leaders"), _column(report, "replicas")), ([4, 0, 1], [4, 5, 1]), "counts")
    for (disk,) in _column(report, "disks"):
        expect(disk["used_bytes"] > 0 and disk["free_bytes"] > 0, f"the disk is {disk}")
    for words in ("AS-FOLLOWER", "DISK-FREE", "BUSIEST", "LARGEST", "Rates are estimates"):
        expect(words in text, f"{text!r} lacks {words!r}")
    expect(500_000 < stored["idle"] < 510_000, f"the idle partition has {stored['idle']} bytes")
    expect_equal(list(stored.values()), sorted(stored.values(), reverse=True), "the order of the largest partitions")


@case()
def hot_broker(context):
    """One broker leads all busy partitions, and retention and compaction delete records during the sample."""
    _check_hot_broker(context, 3)


@case(long=True, brokers=("pelton",))
def hot_broker_in_a_mixed_cluster(context):
    _check_hot_broker(context, ["kafka", "pelton", "pelton"])


@case(long=True)
def changes_during_the_sample(context):
    """A copy, a new leader and a recreated topic add no traffic, and a lost broker does not fail the command."""
    cluster = own_cluster(context, session_ms=60_000)
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    for name, replicas in {"steady": [1], "handed": [1, 2], "copied": [1], "recreated": [2], "lost": [3]}.items():
        cluster.create_topic(name, [replicas], {"min.insync.replicas": 1})
        for _ in range(5):
            cluster.produce(name, [_VALUE] * 100)

    def produce(batch):
        for name in ("steady", "handed"):
            cluster.until(lambda name=name: cluster.try_produce(name, batch), lambda row: not row["ErrorCode"], name)

    with writing(produce), concurrent.futures.ThreadPoolExecutor(1) as pool:
        sample = pool.submit(_load, tool, "--sample", "10")
        time.sleep(2)
        cluster.reassign("copied", [2, 1])
        cluster.move_leader("handed", 2)
        cluster.delete_topic("recreated")
        cluster.create_topic("recreated", [[1]])
        _expect_equally_busy(sample.result(), ["steady", "handed"])

        sample = pool.submit(_load, tool, "--sample", "5")
        time.sleep(2)
        cluster.brokers[3].stop()
        for report in (sample.result(), _load(tool)):
            _expect_equally_busy(report, ["steady", "handed"])
    expect_equal(_column(report, "up"), [True, True, False], "running brokers")
    expect_equal(_column(report, "leader_bytes_per_second")[2], None, "the traffic of a broker that is down")
    expect("Broker 3 is down" in tool.text("cluster load --sample 0"), "broker 3 is not named")


@case(long=True, brokers=("pelton",))
def local_retention(context):
    broker = tiered.own_broker(context)
    topics = {"plain": {}, "tiered": tiered.TOPIC}
    with Connection(broker.port) as connection:
        ids = [connection.create_topic(name, 1, configs) for name, configs in topics.items()]
    with writing_to(broker.port, ids):
        first_segment = broker.data_dir / "tiered-0" / f"{0:020}.log"
        await_that(lambda: tiered.objects(broker.bucket, "tiered") and not first_segment.exists(), "no local deletion")
        _expect_equally_busy(_load(_Tool("--bootstrap-server", broker.bootstrap)), topics)


@case(brokers=("pelton",))
def refusals(context):
    """A missing permission is named, also if it only hides a topic. Ctrl-C ends a sample."""
    site = _SecuredSite(context)
    tool = site.tool("alice")
    with site.admin() as admin:
        admin.create_topic("hidden")
        tool.fails("cluster load", "Describe on the cluster")
        secured.create_acls(admin, [secured.acl("alice", "DESCRIBE", "CLUSTER", "kafka-cluster")])
        tool.fails("cluster load", "Describe on all topics")
        secured.create_acls(admin, [secured.acl("alice", "DESCRIBE", "TOPIC", "*")])
    expect("No partition was written to in 1 s" in tool.text("cluster load --sample 1"), "an idle node is busy")
    expect("not measured" in tool.text("cluster load --sample 0"), "the missing sample is not mentioned")
    tool.fails("cluster load --sample 3601", "--sample", code=2)
    with tool.started("cluster load --sample 3600") as child:
        time.sleep(0.5)
        child.send_signal(signal.SIGINT)
        expect_equal(child.communicate(timeout=60)[0], b"", "the output after Ctrl-C")
