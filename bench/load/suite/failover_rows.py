"""The section `failover`. Broker 1 of three fails; it leads partition 0 and follows partition 1."""

import concurrent.futures
import contextlib
import functools
import pathlib
import random
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from bench.load.suite import client_programs, host
from bench.load.suite.case import BROKERS, HEADLINE_ROUNDS, PELTONS, Case, Sample
from bench.load.suite.context import Context, Setup
from bench.load.suite.goals import Limit, Target
from bench.load.suite.replica_rows import temporary_topic, three_brokers
from tests.support import processes

_ASSIGNMENT = [[1, 2, 3], [2, 3, 1]]
_ROLES = {"leader_ms": 0, "follower_ms": 1}


def _slow_failover(context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str) -> Any:
    return three_brokers(context, folder, held, kind, {"pelton.failover.fast": "false"})


def _short_session(context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str) -> Any:
    return three_brokers(context, folder, held, kind, {"broker.heartbeat.interval.ms": 500}, session_ms=3000)


def _longest_gap_ms(cluster: Any, topic: str, partition: int, stop: threading.Event) -> float:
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


@contextlib.contextmanager
def _probed(cluster: Any, topic: str, partitions: dict[str, int], sample: Sample) -> Iterator[None]:
    """Stores the longest stall of each partition in `sample`."""
    stop = threading.Event()
    for partition in partitions.values():
        cluster.produce(topic, [b"first"], partition)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        gaps = {
            name: pool.submit(_longest_gap_ms, cluster, topic, partition, stop)
            for name, partition in partitions.items()
        }
        try:
            time.sleep(random.uniform(0.5, 2.5))  # The failure comes at any time between two heartbeats.
            host.begin()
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


def _kill(cluster: Any, topic: str, sample: Sample) -> None:
    with _java_producer(cluster, topic, sample), _probed(cluster, topic, _ROLES, sample):
        killed = time.monotonic()
        cluster.brokers[1].kill9()
        time.sleep(1)
        cluster.start()
        sample["return_ms"] = (time.monotonic() - killed) * 1e3


def _shutdown(cluster: Any, topic: str, sample: Sample) -> None:
    with _probed(cluster, topic, _ROLES, sample):
        cluster.brokers[1].stop()
    cluster.start()


def _silence(cluster: Any, topic: str, sample: Sample) -> None:
    try:
        with _probed(cluster, topic, {"follower_ms": 1}, sample):
            cluster.brokers[1].pause()
            cluster.await_brokers({2, 3})
    finally:
        cluster.brokers[1].resume()
    cluster.await_in_sync()


Fault = Callable[[Any, str, Sample], None]


def _sample(fault: Fault, setup: Setup, context: Context, kind: str) -> Sample:
    cluster = context.site(setup, kind)
    sample: Sample = {}
    with temporary_topic(cluster, _ASSIGNMENT, {}) as topic:
        fault(cluster, topic, sample)
    return sample


def _extra(name: str, label: str, fault: Fault, setup: Setup = three_brokers, goals: Sequence[Target] = ()) -> Case:
    sample = functools.partial(_sample, fault, setup)
    return Case(f"failover-{name}", label, BROKERS if goals else PELTONS, sample, goals, extra=True, shares=(setup,))


_NO_LONGER = [Target("", role, 1, "kafka", "stall no longer than Apache Kafka's") for role in _ROLES]
_PROMPT = [Limit("", role, 500, "ms", text=f"a write within 500 ms of the {role[:-3]}'s death") for role in _ROLES]
CASES = [
    Case(
        "failover-kill",
        "`kill -9`",
        BROKERS,
        functools.partial(_sample, _kill, three_brokers),
        _PROMPT,
        HEADLINE_ROUNDS,
        shares=(three_brokers,),
    ),
    _extra("shutdown", "a controlled shutdown", _shutdown, goals=_NO_LONGER),
    _extra("silence", "a follower falls silent", _silence),
    _extra("kill-short-session", "`kill -9` with a session of 3 s", _kill, _short_session),
    _extra("silence-short-session", "a follower falls silent, with a session of 3 s", _silence, _short_session),
    _extra("kill-not-fast", "`kill -9` with `pelton.failover.fast=false`", _kill, _slow_failover),
]
