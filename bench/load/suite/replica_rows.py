"""The section `replicas`: three brokers of one kind, replication factor 3 and acks=all."""

import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import host, measure, paced_load, pair, servers
from bench.load.suite.case import BROKERS, HEADLINE_ROUNDS, HEADLINE_SECONDS, Case, Sample
from bench.load.suite.context import Context, touch_memory, touch_memory_for_latency
from bench.load.suite.goals import Growth, Target
from bench.load.suite.paced_load import Load
from tests.support import processes

_MIN_ISR = {"min.insync.replicas": 2}
_BATCH_RECORDS = 120
_ZONES_US, _REGIONS_US = 2_000, 20_000
_SINGLE, _LIGHT, _HEAVY = Load(1, 50, 1000, 0, interval_ms=20), Load(1, 2_000, 1000, 0), Load(1, 10_000, 1000, 0)
_WARM_UP_S, _JVM_WARM_UP_S = 2, 30


def three_brokers(
    context: Context,
    folder: pathlib.Path,
    held: contextlib.ExitStack,
    kind: str,
    settings: dict[str, object] | None = None,
    session_ms: int = servers.SESSION_MS,
) -> Any:
    """Starts and warms up a cluster. The controller gets `settings` too."""
    cluster = held.enter_context(contextlib.closing(servers.cluster(folder, session_ms, settings)))
    for _ in range(3):
        servers.add_member(cluster, kind, settings)
    cluster.start()
    # Only Apache Kafka has a JIT compiler to warm up.
    for _ in range(4 if kind == "kafka" and not context.quick else 1):
        _single_records(cluster, pair.PAGE_CACHE, context.pick(4000, 200), pause_us=0)
        _batches(context, cluster, pair.PAGE_CACHE, 0.25)
    return cluster


def _cpu_seconds(cluster: Any) -> float:
    return float(sum(node.cpu_seconds() for node in cluster.brokers.values()))


@contextlib.contextmanager
def temporary_topic(cluster: Any, assignment: list[list[int]], durability: dict[str, int]) -> Iterator[str]:
    name = f"load-{time.monotonic_ns()}"
    cluster.create_topic(name, assignment, durability | _MIN_ISR)
    yield name
    cluster.delete_topic(name)


def _target(cluster: Any, topic: str) -> list[object]:
    return ["--port", cluster.leader(topic).port, "--topic", topic, "--existing", 1]


def _batches(
    context: Context,
    cluster: Any,
    durability: dict[str, int],
    gigabytes: float,
    partitions: int = 4,
    connections: int = 4,
) -> Sample:
    size = int(context.pick(gigabytes, 0.05) * 1e9)
    options = ["--requests", size // (_BATCH_RECORDS * pair.RECORD), "--records", _BATCH_RECORDS]
    options += ["--partitions", partitions, "--connections", connections, "--in-flight", 5]
    with temporary_topic(cluster, [[1, 2, 3]] * partitions, durability) as topic:
        time.sleep(1.5)  # The brokers delete the files of the previous sample.
        touch_memory(context, 3 * size)
        os.sync()
        options += _target(cluster, topic)
        before = _cpu_seconds(cluster)
        host.begin()
        result = measure.program("load_generator", "produce", *options, timeout=300)
        host.end()
        cpu = _cpu_seconds(cluster) - before
    return {"cpu_s_per_gb": cpu * 1e9 / result["bytes"], "mb_per_s": result["bytes"] / 1e6 / result["seconds"]}


def _single_records(cluster: Any, durability: dict[str, int], samples: int, pause_us: int = 1000) -> Sample:
    with temporary_topic(cluster, [[1, 2, 3]], durability) as topic:
        os.sync()
        options = ["--samples", samples, "--warmup", samples // 4, "--pause-us", pause_us]
        result = measure.program("latency_probe", *_target(cluster, topic), *options, timeout=300)
    return {f"{rank}_us": result["consumed_us"][rank] for rank in ("p50", "p99")}


def _produce(durability: dict[str, int], gigabytes: float, context: Context, kind: str) -> Sample:
    return _batches(context, context.site(three_brokers, kind), durability, gigabytes)


def _latency(durability: dict[str, int], samples: int, context: Context, kind: str) -> Sample:
    return _single_records(context.site(three_brokers, kind), durability, context.pick(samples, 200))


def _with_idle_partitions(context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str) -> Any:
    cluster = three_brokers(context, folder, held, kind)
    for number in range(context.pick(10, 1)):
        cluster.create_topic(f"idle-{number}", 1000, pair.PAGE_CACHE | _MIN_ISR, wait=False)
        # An acknowledgement shows that the followers have caught up with the creation.
        for partition in range(997, 1000):
            cluster.produce(f"idle-{number}", [b"first"], partition)
    cluster.await_in_sync(interval=2)
    time.sleep(context.pick(20, 3))
    return cluster


def _idle(context: Context, kind: str) -> Sample:
    context.named(10_000, 1000, "partitions")
    cluster = context.site(_with_idle_partitions, kind)
    seconds, before = context.sample_seconds(10, 3), _cpu_seconds(cluster)
    time.sleep(seconds)
    return {"cpu_ms_per_s": (_cpu_seconds(cluster) - before) * 1e3 / seconds}


class _Relay:
    """Forwards the connections to `port` to another port."""

    def __init__(self, held: contextlib.ExitStack, to_port: int) -> None:
        command = [measure.PROGRAMS / "delay_relay", "--to-port", to_port]
        pipe = subprocess.PIPE
        self._child = held.enter_context(processes.spawn(command, stdin=pipe, stdout=pipe, text=True))
        held.callback(self._child.kill)
        self.port: int = json.loads(processes.read_line(self._child, 60))["port"]

    def set_round_trip(self, microseconds: int) -> None:
        print(microseconds, file=self._child.stdin, flush=True)


class _Zones:
    """A site with a cluster whose brokers reach each other through relays. Clients reach them directly."""

    def __init__(self, context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str) -> None:
        self._cluster = held.enter_context(contextlib.closing(servers.cluster(folder, 60_000)))
        self._relays = [self._add_broker(kind, held) for _ in range(3)]
        self._cluster.start()
        if kind == "kafka" and not context.quick:
            self.paced(_HEAVY, 0, _JVM_WARM_UP_S)

    def apart(self, round_trip_us: int) -> Any:
        """Returns the cluster."""
        for relay in self._relays:
            relay.set_round_trip(round_trip_us)
        return self._cluster

    def paced(self, load: Load, round_trip_us: int, seconds: float) -> Sample:
        cluster = self.apart(round_trip_us)
        with temporary_topic(cluster, [[1, 2, 3]], {}) as topic:
            cluster.produce(topic, [b"first"])
            os.sync()
            with paced_load.running(load, cluster.leader(topic).port, topic, seconds + 120) as client:
                time.sleep(_WARM_UP_S)
                client.begin()
                cores = host.observe_cores(seconds, functools.partial(_cpu_seconds, cluster))
                report = client.end()
        return {f"{rank}_us": report["latency_us"][rank] for rank in ("p50", "p99")} | cores

    def _add_broker(self, kind: str, held: contextlib.ExitStack) -> _Relay:
        node = servers.add_member(self._cluster, kind)
        relay = _Relay(held, port := processes.free_port())
        node.overrides |= {
            "listeners": f"PLAINTEXT://{node.bootstrap},BROKERS://{node.host}:{port}",
            "advertised.listeners": f"PLAINTEXT://{node.bootstrap},BROKERS://{node.host}:{relay.port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "BROKERS",
        }
        return relay


def _raw(context: Context) -> Sample:
    """One round trip through a relay, and one durable write."""
    (folder := context.fresh_dir("raw-delivery")).mkdir()
    command = [measure.PROGRAMS / "raw_delivery", "--file", folder / "log", "--journal", folder / "journal"]
    with contextlib.ExitStack() as held:
        server = held.enter_context(processes.spawn(command, stdout=subprocess.PIPE, text=True))
        held.callback(server.kill)
        relay = _Relay(held, json.loads(processes.read_line(server, 60))["port"])
        relay.set_round_trip(_ZONES_US)
        options = ["--samples", context.pick(1000, 200), "--warmup", 50, "--pause-us", 2 * _ZONES_US]
        context.await_quiet()
        result = measure.program("latency_probe", "--port", relay.port, "--raw", 1, *options, timeout=300)
    return {f"{rank}_us": result["consumed_us"][rank] for rank in ("p50", "p99")}


def _across_zones(load: Load, context: Context, kind: str) -> Sample:
    if kind == "raw":
        return _raw(context)
    zones: _Zones = context.site(_Zones, kind)
    seconds = context.sample_seconds(HEADLINE_SECONDS if load is _SINGLE else 8, 3)
    touch_memory_for_latency(context, int(3 * load.bytes_per_s * (seconds + _WARM_UP_S)))
    context.await_quiet()
    return zones.paced(load, _ZONES_US, seconds)


def _across_regions(context: Context, kind: str) -> Sample:
    return _batches(context, context.site(_Zones, kind).apart(_REGIONS_US), {}, 0.4, partitions=1, connections=16)


def _zones_case(name: str, load: Load) -> Case:
    label = f"brokers {_ZONES_US // 1000} ms apart, {load.records_per_s:,} records of 1 kB per second"
    sample = functools.partial(_across_zones, load)
    case = Case(f"replicas-zones-{name}", label, BROKERS, sample, shares=(_Zones,), waits_itself=True)
    if load is _SINGLE:
        return dataclasses.replace(case, kinds=(*BROKERS, "raw"), rounds=HEADLINE_ROUNDS)
    goal = Growth("", "replicas-zones-single", "p50_us", 1.2, "p50 at most 1.2 times that of single records")
    return dataclasses.replace(case, goals=[goal], extra=load is _LIGHT)


def _cases() -> Iterator[Case]:
    """The section `failover` follows, and uses the clusters of the last cases."""
    yield from (_zones_case(name, load) for name, load in (("single", _SINGLE), ("light", _LIGHT), ("heavy", _HEAVY)))
    label = f"brokers {_REGIONS_US // 1000} ms apart, one partition"
    yield Case("replicas-zones-distant", label, BROKERS, _across_regions, extra=True, shares=(_Zones,))
    idle = Target("", "cpu_ms_per_s", 1 / 10, "kafka", "CPU at most 1/10 of Apache Kafka's")
    yield Case("replicas-idle", "10,000 idle partitions", BROKERS, _idle, [idle], extra=True)
    cpu = [Target("", "cpu_s_per_gb", 1 / 2, "kafka", "CPU at most 1/2 of Apache Kafka's")]
    latency = [
        Target("", "p50_us", 2 / 3, "kafka", "p50 at most 2/3 of Apache Kafka's"),
        Target("", "p99_us", 1, "kafka", "p99 below Apache Kafka's", "<"),
    ]
    for name, label, sample, goals in (
        ("produce", "batches of 120 KiB, page cache", functools.partial(_produce, pair.PAGE_CACHE, 0.5), cpu),
        ("produce-synced", "batches of 120 KiB, synced", functools.partial(_produce, pair.SYNCED, 0.2), cpu),
        ("latency", "single records, page cache", functools.partial(_latency, pair.PAGE_CACHE, 2000), latency),
        ("latency-synced", "single records, synced", functools.partial(_latency, pair.SYNCED, 1000), latency),
    ):
        yield Case(f"replicas-{name}", label, BROKERS, sample, goals, extra=name != "produce", shares=(three_brokers,))


CASES = list(_cases())
