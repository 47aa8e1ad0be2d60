"""The cases of bench/load/compare_coordinators: transactions, and a member that joins a large consumer group."""

import contextlib
import functools
import json
import os
import pathlib
import statistics
import time
from typing import Any

from bench.load.suite import client_programs, measure, pair
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context
from bench.load.suite.goals import KAFKA_SHORT_BACKOFF
from tests.support import processes
from tests.support.connection import Connection

_SETTINGS = {
    # This is the default of flush.messages, so it covers the internal topics too.
    "log.flush.interval.messages": 1,
    "group.consumer.assignment.interval.ms": 0,
    # The groups of earlier samples stay idle until the run ends, so their sessions must not expire.
    "group.consumer.session.timeout.ms": 3_600_000,
    "group.consumer.max.session.timeout.ms": 3_600_000,
}
_TOPIC_PARTITIONS = 100
_PARTITIONS_PER_MEMBER = 10
_BATCH_BYTES = 170  # A batch with one value of 100 bytes has this size.
_GROUP_ID_NOT_FOUND = 69
_TOPIC_RESOURCE = 2


class Brokers:
    """Starts and warms up each broker on first use, and keeps it for the whole run."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, quick: bool) -> None:
        self._work_dir, self._cleanup, self._quick = work_dir, cleanup, quick
        self._started: dict[str, Any] = {}

    def access(self, kind: str, tls: bool = False) -> Any:
        assert not tls
        if kind not in self._started:
            self._started[kind] = self._start(kind)
        return self._started[kind]

    def _launch(self, kind: str, settings: dict[str, int]) -> Any:
        broker = pair.make("pelton" if kind == "pelton" else "kafka", self._work_dir / kind)
        self._cleanup.callback(broker.close)
        broker.start(settings)
        return broker

    def _start(self, kind: str) -> Any:
        backoff = {"add.partitions.to.txn.retry.backoff.ms": 1} if kind == KAFKA_SHORT_BACKOFF else {}
        broker = self._launch(kind, _SETTINGS | backoff)
        wait_for_group_coordinator(broker, "warm-up")
        # Only Apache Kafka has a JIT compiler to warm up.
        _transactions(broker, "rate", "warm-up", 32, 1 if self._quick or kind == "pelton" else 15)
        for topic in ("__consumer_offsets", "__transaction_state", "warm-up"):
            check_synced(broker, topic)
        return broker


def check_synced(broker: Any, topic: str) -> None:
    resource = {"ResourceType": _TOPIC_RESOURCE, "ResourceName": topic, "ConfigurationKeys": ["flush.messages"]}
    with Connection(broker.port) as connection:
        [result] = connection.call("DescribeConfigs", 4, {"Resources": [resource]})["Results"]
    if [config["Value"] for config in result["Configs"]] != ["1"]:
        raise AssertionError(f"{topic} does not have flush.messages=1: {result}")


def wait_for_group_coordinator(broker: Any, group: str) -> None:
    deadline = time.monotonic() + 60
    with Connection(broker.port, timeout=60) as connection:
        while time.monotonic() < deadline:
            connection.call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})
            [described] = connection.call("ConsumerGroupDescribe", 0, {"GroupIds": [group]})["Groups"]
            if described["ErrorCode"] == _GROUP_ID_NOT_FOUND:
                return
            time.sleep(0.1)
    raise AssertionError(f"group {group} has no coordinator after 60 s")


def _transactions(broker: Any, mode: str, topic: str, producers: int, seconds: float) -> Sample:
    # The topic stays, because its deletion would run during the next sample.
    pair.create_topic(broker, topic, pair.SYNCED, producers)
    options = ["--port", broker.port, "--topic", topic, "--producers", producers, "--duration", f"{seconds}s"]
    command = [*client_programs.go_program("franz_transactions"), mode, *options]
    result: Sample = json.loads(processes.run(command, timeout=300).stdout)
    return result


def _sync_pairs_ns(context: Context) -> list[int]:
    """Appends to two files and syncs each, one after the other, and returns the time that each such pair took."""
    batch, times = bytes(_BATCH_BYTES), []
    with contextlib.ExitStack() as cleanup:
        files = [cleanup.enter_context((context.work_dir / f"raw-{n}").open("wb", buffering=0)) for n in range(2)]
        deadline = time.monotonic() + context.size(1.0, 0.2)
        while time.monotonic() < deadline:
            started = time.monotonic_ns()
            for file in files:
                file.write(batch)
                os.fdatasync(file.fileno())
            times.append(time.monotonic_ns() - started)
    return sorted(times)


def _rate(producers: int, context: Context, kind: str) -> Sample:
    if kind == "raw":
        return {"transactions_per_s": 1e9 / statistics.fmean(_sync_pairs_ns(context))}
    topic = f"rate-{producers}-{context.round}"
    result = _transactions(context.access(kind), "rate", topic, producers, context.size(2.0, 0.5))
    return {"transactions_per_s": result["transactions"] * 1e9 / result["wall_ns"]}


def _latency(context: Context, kind: str) -> Sample:
    if kind == "raw":
        times = _sync_pairs_ns(context)
        result: Sample = {"transactions": len(times)}
        result |= {f"p{rank}_ns": times[len(times) * rank // 100] for rank in (50, 99)}
    else:
        result = _transactions(context.access(kind), "latency", f"latency-{context.round}", 1, context.size(3.0, 0.5))
    return {"commits": result["transactions"], "p50_us": result["p50_ns"] / 1e3, "p99_us": result["p99_ns"] / 1e3}


def _join(full_size: int, context: Context, kind: str) -> Sample:
    broker, members = context.access(kind), context.size(full_size, full_size // 10)
    partitions = members * _PARTITIONS_PER_MEMBER
    topics = [f"join-{number}" for number in range(partitions // _TOPIC_PARTITIONS)]
    for topic in topics:
        if topic not in broker.filled:
            pair.create_topic(broker, topic, pair.SYNCED, _TOPIC_PARTITIONS)
            broker.filled[topic] = True
    os.sync()
    group = f"join-{members}-{context.round}"
    options = ["--port", broker.port, "--pid", broker.pid, "--group", group, "--members", members]
    options += ["--partitions", partitions, "--joins", context.size(5, 1)]
    result = measure.program("consumer_group_join", *options, "--", *topics, timeout=300)
    return {
        "cpu_ms_to_target": result["target_cpu_us"]["p50"] / 1e3,
        "cpu_ms_to_stable": result["stable_cpu_us"]["p50"] / 1e3,
        "longest_stall_ms": result["stall_us"]["max"] / 1e3,
    }


# The large group precedes the small one, so that both run on brokers with the same partitions and warm-up.
CASES = [
    Case("transactions-1", ("kafka", KAFKA_SHORT_BACKOFF, "pelton", "raw"), functools.partial(_rate, 1)),
    Case("transactions-16", ("kafka", KAFKA_SHORT_BACKOFF, "pelton"), functools.partial(_rate, 16)),
    Case("commit-to-consumer", ("kafka", KAFKA_SHORT_BACKOFF, "pelton", "raw"), _latency),
    Case("join-large", ("kafka", "pelton"), functools.partial(_join, 1000)),
    Case("join-small", ("kafka", "pelton"), functools.partial(_join, 100)),
]


def take_sample(case: Case, context: Context, kind: str) -> Sample:
    """Returns the sample, with the number of cores that other processes and the host took meanwhile."""
    if kind == "raw":
        return case.sample(context, kind)
    broker = context.access(kind)
    with measure.Window(broker, for_latency=True) as window:
        sample = case.sample(context, kind)
    return sample | {name: window.facts()[name] for name in ("foreign_cores", "stolen_cores")}
