"""The cases of bench/load/compare_cluster: three brokers of one kind, replication factor 3 and acks=all."""

import concurrent.futures
import contextlib
import functools
import os
import pathlib
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import measure, pair, truncation
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context, touch_memory
from tests.support import kraft
from tests.support.cluster import Cluster

KINDS = ("kafka", "pelton")
# These keys return to the brokers' defaults from the values for tests.
BROKER_DEFAULTS = dict.fromkeys(["broker.heartbeat.interval.ms", "replica.fetch.backoff.ms", *kraft.FEW_THREADS])
# The files of a sample must be gone before the wait for a quiet disk ends.
PROMPT_DELETION = {"log.segment.delete.delay.ms": 1000}
_SETTINGS = BROKER_DEFAULTS | {
    # A short interval makes the time from a kill to the fencing nearly constant.
    "broker.heartbeat.interval.ms": 500,
    **PROMPT_DELETION,
    # The bench `failover` measures what this adds. Apache Kafka ignores the key.
    "pelton.failover.fast": "false",
}
_MIN_ISR = {"min.insync.replicas": 2}
_BATCH_RECORDS = 120


@contextlib.contextmanager
def _started(kind: str, work_dir: pathlib.Path) -> Iterator[Any]:
    with contextlib.closing(Cluster(work_dir, [kind] * 3, _SETTINGS, session_ms=9000)) as cluster:
        for node in cluster.brokers.values():
            node.heap, node.jvm_flags = "1g", ["-Xms1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
        yield cluster.start()


@contextlib.contextmanager
def running(kind: str, work_dir: pathlib.Path, quick: bool) -> Iterator[Context]:
    """Starts and warms up a cluster, which becomes the context's `pair`."""
    with _started(kind, work_dir) as cluster:
        context = Context(work_dir, quick, pair=cluster)
        # Only Apache Kafka has a JIT compiler to warm up.
        for _ in range(4 if kind == "kafka" and not quick else 1):
            _latency(pair.PAGE_CACHE, 4000, context, kind, pause_us=0)
            _produce(pair.PAGE_CACHE, 0.25, context, kind)
        yield context


def cpu_seconds(cluster: Any) -> float:
    return float(sum(node.cpu_seconds() for node in cluster.brokers.values()))


@contextlib.contextmanager
def temporary_topic(cluster: Any, assignment: list[list[int]], durability: dict[str, int]) -> Iterator[str]:
    name = f"load-{time.monotonic_ns()}"
    cluster.create_topic(name, assignment, durability | _MIN_ISR)
    yield name
    cluster.delete_topic(name)


def _target(cluster: Any, topic: str) -> list[object]:
    return ["--port", cluster.leader(topic).port, "--topic", topic, "--existing", 1]


def _produce(durability: dict[str, int], gigabytes: float, context: Context, _kind: str) -> Sample:
    cluster: Any = context.pair
    size = int(context.size(gigabytes, 0.05) * 1e9)
    options = ["--requests", size // (_BATCH_RECORDS * pair.RECORD), "--records", _BATCH_RECORDS]
    options += ["--partitions", 4, "--connections", 4, "--in-flight", 5]
    with temporary_topic(cluster, [[1, 2, 3]] * 4, durability) as topic:
        time.sleep(1.5)  # The brokers delete the files of the previous sample.
        touch_memory(context, 3 * size)
        os.sync()
        options += _target(cluster, topic)
        before = cpu_seconds(cluster)
        result = measure.program("load_generator", "produce", *options, timeout=300)
        cpu = cpu_seconds(cluster) - before
    return {"cpu_s_per_gb": cpu * 1e9 / result["bytes"], "mb_per_s": result["bytes"] / 1e6 / result["seconds"]}


def _latency(durability: dict[str, int], full: int, context: Context, _kind: str, pause_us: int = 1000) -> Sample:
    samples = context.size(full, 200)
    with temporary_topic(context.pair, [[1, 2, 3]], durability) as topic:
        os.sync()
        options = ["--samples", samples, "--warmup", samples // 4, "--pause-us", pause_us]
        result = measure.program("latency_probe", *_target(context.pair, topic), *options, timeout=300)
    return {f"{rank}_us": result["consumed_us"][rank] for rank in ("p50", "p99")}


def longest_gap_ms(cluster: Any, topic: str, partition: int, stop: threading.Event) -> float:
    """Produces every 5 ms, and takes the leader from broker 3 after each failure."""
    leader = cluster.leader(topic, partition)
    last, longest = time.monotonic(), 0.0
    while time.monotonic() < last + 60:
        time.sleep(0.005)
        stopping = stop.is_set()
        with contextlib.suppress(OSError):
            if cluster.try_produce(topic, [b"probe"], partition, node=leader)["ErrorCode"] == 0:
                now = time.monotonic()
                last, longest = now, max(longest, now - last)
                if stopping:
                    return longest * 1e3
                continue
        leader = cluster.brokers.get(cluster.partitions(topic, cluster.brokers[3])[partition]["LeaderId"], leader)
    raise AssertionError(f"{topic}-{partition} acknowledged nothing for 60 s")


def _stall(killed: bool, context: Context, _kind: str) -> Sample:
    """Broker 1 goes down. It leads one partition and follows the other."""
    cluster: Any = context.pair
    node, stop = cluster.brokers[1], threading.Event()
    with (
        temporary_topic(cluster, [[1, 2, 3], [2, 3, 1]], pair.PAGE_CACHE) as topic,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        for partition in range(2):
            cluster.produce(topic, [b"first"], partition)
        gaps = [pool.submit(longest_gap_ms, cluster, topic, partition, stop) for partition in range(2)]
        try:
            time.sleep(1)
            (node.kill9 if killed else node.stop)()
        finally:
            stop.set()
        sample = {"stall_ms": max(gap.result() for gap in gaps)}
    cluster.start()
    return sample


def _idle(context: Context, _kind: str) -> Sample:
    cluster: Any = context.pair
    if context.round == 0:
        for number in range(context.size(10, 1)):
            cluster.create_topic(f"idle-{number}", 1000, pair.PAGE_CACHE | _MIN_ISR, wait=False)
            # An acknowledgement shows that the followers have caught up with the creation.
            for partition in range(997, 1000):
                cluster.produce(f"idle-{number}", [b"first"], partition)
        cluster.await_in_sync(interval=2)
        time.sleep(context.size(20, 3))
    seconds, before = context.size(10, 3), cpu_seconds(cluster)
    time.sleep(seconds)
    return {"cpu_ms_per_s": (cpu_seconds(cluster) - before) * 1e3 / seconds}


def _truncation(context: Context, kind: str) -> Sample:
    with tempfile.TemporaryDirectory(dir=context.work_dir) as folder, _started(kind, pathlib.Path(folder)) as cluster:
        return truncation.sample(cluster, context.size(10_000, 1000))


# This case starts a cluster of its own for each sample.
TRUNCATION = Case("truncation", KINDS, _truncation, rounds=1)
# The stalls restart a broker, which loses its warm-up, and the idle partitions stay. These cases therefore come last.
CASES = [
    Case("produce", KINDS, functools.partial(_produce, pair.PAGE_CACHE, 0.5)),
    Case("produce-synced", KINDS, functools.partial(_produce, pair.SYNCED, 0.2)),
    Case("latency", KINDS, functools.partial(_latency, pair.PAGE_CACHE, 2000)),
    Case("latency-synced", KINDS, functools.partial(_latency, pair.SYNCED, 1000)),
    Case("shutdown", KINDS, functools.partial(_stall, False)),
    Case("kill", KINDS, functools.partial(_stall, True)),
    Case("idle", KINDS, _idle),
    TRUNCATION,
]


def take_sample(case: Case, context: Context, kind: str) -> Sample:
    return case.sample(context, kind)
