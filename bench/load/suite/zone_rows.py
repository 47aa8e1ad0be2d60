"""The cases of bench/load/compare_cluster with a delay between the brokers. Each broker has its default durability."""

import argparse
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

from bench.load.suite import baseline, cluster_rows, core_rows, measure, paced_load, pair, tail_subjects
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context, touch_memory, touch_memory_for_latency
from bench.load.suite.tail_rows import HEADLINE_ROUNDS
from tests.support import processes
from tests.support.cluster import Cluster

_BROKERS = ("kafka", "pelton", "baseline")
ZONES_US, _REGIONS_US = 2_000, 20_000
_SINGLE = paced_load.Load(1, 50, 1000, 0, interval_ms=20)
_LIGHT = paced_load.Load(1, 2_000, 1000, 0)
_HEAVY = paced_load.Load(1, 10_000, 1000, 0)
# The README shows these cases, so they have more rounds than the others.
HEADLINE_LOADS = {"zones-single": _SINGLE, "zones-heavy": _HEAVY}
_WARM_UP_S, _JVM_WARM_UP_S = 2, 30
_BATCH_RECORDS = 120


class Relay:
    """Forwards the connections to `port` to another port."""

    def __init__(self, cleanup: contextlib.ExitStack, to_port: int) -> None:
        command = [measure.PROGRAMS / "delay_relay", "--to-port", to_port]
        pipe = subprocess.PIPE
        self._child = cleanup.enter_context(processes.spawn(command, stdin=pipe, stdout=pipe, text=True))
        cleanup.callback(self._child.kill)
        self.port: int = json.loads(processes.read_line(self._child, 60))["port"]

    def set_round_trip(self, microseconds: int) -> None:
        print(microseconds, file=self._child.stdin, flush=True)


@dataclasses.dataclass
class _Zones:
    cluster: Any
    relays: list[Relay]

    @contextlib.contextmanager
    def topic(self, round_trip_us: int) -> Iterator[str]:
        for relay in self.relays:
            relay.set_round_trip(round_trip_us)
        with cluster_rows.temporary_topic(self.cluster, [[1, 2, 3]], {}) as name:
            self.cluster.produce(name, [b"first"])
            os.sync()
            yield name


class Bench:
    """The state of a run. Each kind of broker keeps one cluster for all cases."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, arguments: argparse.Namespace) -> None:
        self._brokers, self._arguments = core_rows.Brokers(work_dir, cleanup, arguments.quick), arguments

    def zones(self, kind: str) -> _Zones:
        zones: _Zones = self._brokers.get(self._start, kind)
        return zones

    @contextlib.contextmanager
    def _start(self, kind: str, folder: pathlib.Path) -> Iterator[_Zones]:
        with contextlib.ExitStack() as cleanup:
            settings = cluster_rows.BROKER_DEFAULTS | cluster_rows.PROMPT_DELETION
            cluster = cleanup.enter_context(contextlib.closing(Cluster(folder, [], settings, session_ms=60_000)))
            zones = _Zones(cluster, [self._add_broker(cluster, kind, cleanup) for _ in range(3)])
            cluster.start()
            if kind == "kafka" and not self._arguments.quick:
                _paced(zones, _HEAVY, 0, _JVM_WARM_UP_S)
            yield zones

    def _add_broker(self, cluster: Any, kind: str, cleanup: contextlib.ExitStack) -> Relay:
        """Only the other brokers reach this one through its relay."""
        is_kafka = kind == "kafka"
        node = cluster.add_broker(kind if is_kafka else "pelton", {} if is_kafka else self._overrides(kind))
        node.binary = baseline.binary(self._arguments, kind)
        node.heap, node.jvm_flags = tail_subjects.KAFKA_HEAP, tail_subjects.KAFKA_FLAGS
        relay = Relay(cleanup, port := processes.free_port())
        node.overrides |= {
            "listeners": f"PLAINTEXT://{node.bootstrap},BROKERS://{node.host}:{port}",
            "advertised.listeners": f"PLAINTEXT://{node.bootstrap},BROKERS://{node.host}:{relay.port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "BROKERS",
        }
        return relay

    def _overrides(self, kind: str) -> dict[str, str]:
        return baseline.overrides(self._arguments, kind)


def _zones_of(context: Context, kind: str) -> _Zones:
    bench: Any = context.pair
    zones: _Zones = bench.zones(kind)
    return zones


def _paced(zones: _Zones, load: paced_load.Load, round_trip_us: int, seconds: float) -> Sample:
    with (
        zones.topic(round_trip_us) as topic,
        paced_load.running(load, zones.cluster.leader(topic).port, topic, seconds + 120) as client,
    ):
        time.sleep(_WARM_UP_S)
        client.begin()
        started, before = time.monotonic(), cluster_rows.cpu_seconds(zones.cluster)
        time.sleep(seconds)
        cores = (cluster_rows.cpu_seconds(zones.cluster) - before) / (time.monotonic() - started)
        report = client.end()
    latency = {f"{rank}_us": report["latency_us"][rank] for rank in ("p50", "p99")}
    return latency | {"cpu_us_per_record": 1e6 * cores / load.records_per_s, "cores": cores}


def _raw(context: Context, round_trip_us: int) -> Sample:
    """One round trip through a relay, and one durable write."""
    (folder := context.fresh_dir("raw-delivery")).mkdir()
    command = [measure.PROGRAMS / "raw_delivery", "--file", folder / "log", "--journal", folder / "journal"]
    with contextlib.ExitStack() as cleanup:
        server = cleanup.enter_context(processes.spawn(command, stdout=subprocess.PIPE, text=True))
        cleanup.callback(server.kill)
        relay = Relay(cleanup, json.loads(processes.read_line(server, 60))["port"])
        relay.set_round_trip(round_trip_us)
        options = ["--samples", context.size(1000, 200), "--warmup", 50, "--pause-us", 2 * round_trip_us]
        result = measure.program("latency_probe", "--port", relay.port, "--raw", 1, *options, timeout=300)
    return {f"{rank}_us": result["consumed_us"][rank] for rank in ("p50", "p99")}


def _latency(load: paced_load.Load, round_trip_us: int, context: Context, kind: str) -> Sample:
    if kind == "raw":
        return {"waited_s": context.await_quiet()} | _raw(context, round_trip_us)
    zones, seconds = _zones_of(context, kind), context.size(8, 3)
    touch_memory_for_latency(context, 3 * load.bytes_per_s * (seconds + _WARM_UP_S))
    waited_s = context.await_quiet()
    return _paced(zones, load, round_trip_us, seconds) | {"waited_s": waited_s}


def _throughput(context: Context, kind: str) -> Sample:
    zones, size = _zones_of(context, kind), context.size(400_000_000, 100_000_000)
    options = ["--requests", size // (_BATCH_RECORDS * pair.RECORD), "--records", _BATCH_RECORDS]
    with zones.topic(_REGIONS_US) as topic:
        touch_memory(context, 3 * size)
        options += ["--port", zones.cluster.leader(topic).port, "--topic", topic, "--existing", 1]
        result = measure.program("load_generator", "produce", *options, "--connections", 16, "--in-flight", 5)
    return {"mb_per_s": result["bytes"] / 1e6 / result["seconds"]}


def _latency_case(name: str, load: paced_load.Load, round_trip_us: int, kinds: tuple[str, ...] = _BROKERS) -> Case:
    case = Case(name, kinds, functools.partial(_latency, load, round_trip_us), waits_itself=True)
    return dataclasses.replace(case, rounds=HEADLINE_ROUNDS) if name in HEADLINE_LOADS else case


CASES = [
    _latency_case("zones-single", _SINGLE, ZONES_US, (*_BROKERS, "raw")),
    _latency_case("zones-light", _LIGHT, ZONES_US),
    _latency_case("zones-heavy", _HEAVY, ZONES_US),
    _latency_case("zones-no-delay", _LIGHT, 0),
    Case("zones-distant", _BROKERS, _throughput),
]
