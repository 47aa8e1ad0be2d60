"""The cases of bench/load/compare_failover. Broker 1 fails; it leads partition 0 and follows partition 1."""

import concurrent.futures
import contextlib
import pathlib
import random
import subprocess
import threading
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import client_programs, cluster_rows
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context
from tests.support import processes
from tests.support.cluster import Cluster

# Each kind has its pelton.failover.fast, broker.session.timeout.ms and broker.heartbeat.interval.ms.
KINDS = {"off": ("false", 9000, 2000), "pelton": ("true", 9000, 2000), "short": ("true", 3000, 500)}


@contextlib.contextmanager
def running(kind: str, work_dir: pathlib.Path, quick: bool) -> Iterator[Context]:
    fast, session_ms, heartbeat_ms = KINDS[kind]
    heartbeat = {"broker.heartbeat.interval.ms": heartbeat_ms}
    settings = {"pelton.failover.fast": fast, "replica.fetch.backoff.ms": None, **heartbeat}
    cluster = Cluster(work_dir, ["pelton"] * 3, settings, session_ms=session_ms, controller_overrides=heartbeat)
    with contextlib.closing(cluster):
        yield Context(work_dir, quick, pair=cluster.start())


@contextlib.contextmanager
def _probed(cluster: Any, topic: str, partitions: dict[str, int], sample: Sample) -> Iterator[None]:
    """Stores the longest stall of each partition in `sample`."""
    stop = threading.Event()
    for partition in partitions.values():
        cluster.produce(topic, [b"first"], partition)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        gaps = {
            name: pool.submit(cluster_rows.longest_gap_ms, cluster, topic, partition, stop)
            for name, partition in partitions.items()
        }
        try:
            time.sleep(random.uniform(0.5, 2.5))  # The failure comes at any time between two heartbeats.
            yield
        finally:
            stop.set()
        sample.update({name: gap.result() for name, gap in gaps.items()})


@contextlib.contextmanager
def _java_producer(cluster: Any, topic: str, sample: Sample) -> Iterator[None]:
    command = [*client_programs.java_program("ProducerStall"), cluster.bootstrap, topic]
    pipe = subprocess.PIPE
    log_file = cluster.work_dir / "producer.log"
    with log_file.open("w") as log, processes.spawn(command, stdin=pipe, stdout=pipe, stderr=log, text=True) as java:
        try:
            assert "ready\n" in java.stdout, f"the Java producer did not start: {log_file.read_text()[-1000:]}"
            yield
            output = java.communicate("stop\n")[0]  # Its delivery.timeout.ms limits the wait.
            assert java.returncode == 0, f"the Java producer failed: {log_file.read_text()[-1000:]}"
            sample["java_ms"] = float(output.split()[-1])
        finally:
            java.kill()


def _kill(context: Context, _kind: str) -> Sample:
    cluster: Any = context.pair
    sample: Sample = {}
    with (
        cluster_rows.temporary_topic(cluster, [[1, 2, 3], [2, 3, 1]], {}) as topic,
        _java_producer(cluster, topic, sample),
        _probed(cluster, topic, {"leader_ms": 0, "follower_ms": 1}, sample),
    ):
        killed = time.monotonic()
        cluster.brokers[1].kill9()
        time.sleep(1)
        cluster.start()
        sample["return_ms"] = (time.monotonic() - killed) * 1e3
    return sample


def _silence(context: Context, _kind: str) -> Sample:
    cluster: Any = context.pair
    sample: Sample = {}
    with cluster_rows.temporary_topic(cluster, [[1, 2, 3], [2, 3, 1]], {}) as topic:
        try:
            with _probed(cluster, topic, {"follower_ms": 1}, sample):
                cluster.brokers[1].pause()
                cluster.await_brokers({2, 3})
        finally:
            cluster.brokers[1].resume()
        cluster.await_in_sync()
    return sample


CASES = [Case("kill", tuple(KINDS), _kill), Case("silence", ("pelton", "short"), _silence)]
