"""The loads of the section `shards`. Each warms up, and then measures the brokers for the given seconds."""

import concurrent.futures
import contextlib
import dataclasses
import functools
import itertools
import math
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import host, measure, paced_load, pair, replica_rows, thread_switches, usable_cores
from bench.load.suite.case import Sample
from tests.e2e.case import await_that, expect, expect_equal
from tests.support import share_member
from tests.support.connection import Connection

_PARTITIONS, _PER_S, _VALUE_BYTES = 64, 300, 100
_RECORDS = paced_load.Load(_PARTITIONS, _PER_S, _VALUE_BYTES, 0, has_retention=False, interval_ms=1000 / _PER_S)
_FAN_OUT_CONSUMERS, _FAN_OUT_PER_S = 600, 40
# A low-rate connection migrates to its shard after 1 s. Connections that leave a busy shard need several attempts.
_WARM_UP_S, _FAN_OUT_WARM_UP_S = 2, 4
_GROUP_ID_NOT_FOUND = 69


@dataclasses.dataclass
class Site:
    """The measured brokers. The clients connect to the first, which leads all partitions of their topic."""

    brokers: list[Any]
    cluster: Any = None
    _numbers: Iterator[int] = dataclasses.field(default_factory=itertools.count)

    @property
    def port(self) -> int:
        return int(self.brokers[0].port)

    @contextlib.contextmanager
    def topic(self, partitions: int) -> Iterator[str]:
        if self.cluster:
            assignment = [[node.id for node in self.brokers]] * partitions
            created: Any = replica_rows.temporary_topic(self.cluster, assignment, pair.PAGE_CACHE)
        else:
            # The name decides the shards of the partitions, so it is the same for every binary.
            created = pair.topic(self.brokers[0], f"load-{next(self._numbers)}", pair.PAGE_CACHE, partitions)
        with created as name:
            yield name

    def new_group(self) -> str:
        """Returns an unused group id whose coordinator is the first broker."""
        while True:
            group = f"group-{next(self._numbers)}"
            if not self.cluster or self.cluster.coordinator(group) is self.brokers[0]:
                await_that(functools.partial(self._is_loaded, group), f"group {group} has no coordinator", 60)
                return group

    def _is_loaded(self, group: str) -> bool:
        with Connection(self.port, timeout=60) as connection:
            connection.call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})
            [described] = connection.call("ConsumerGroupDescribe", 0, {"GroupIds": [group]})["Groups"]
        return bool(described["ErrorCode"] == _GROUP_ID_NOT_FOUND)


@contextlib.contextmanager
def _measured(site: Site) -> Iterator[Sample]:
    """Yields the sums of all brokers for each second of the block, which are filled in when it ends."""
    rates: Sample = {}
    with contextlib.ExitStack() as windows:
        switches = [windows.enter_context(thread_switches.measured(broker.pid)) for broker in site.brokers]
        times = [windows.enter_context(usable_cores.measured(broker, interval_s=None)) for broker in site.brokers]
        yield rates
    rates["cpu_ms_per_s"] = sum(1e3 * each["cpu_s"] / each["seconds"] for each in times)
    for name in switches[0]:
        rates[f"{name}_per_s"] = sum(each[name] / its["seconds"] for each, its in zip(switches, times, strict=True))


def _per_operation(rates: Sample, operations_per_s: float) -> Sample:
    expect(operations_per_s > 0, "no operation completed during the measurement")
    return {
        "cpu_us_per_operation": 1e3 * rates["cpu_ms_per_s"] / operations_per_s,
        "switches_per_operation": rates["switches_per_s"] / operations_per_s,
        "voluntary_switches_per_operation": rates["voluntary_switches_per_s"] / operations_per_s,
        "operations_per_s": operations_per_s,
    }


def _records(site: Site, seconds: float, *options: object, consume: bool = True) -> Sample:
    with (
        site.topic(_PARTITIONS) as topic,
        paced_load.running(_RECORDS, site.port, topic, seconds + 120, consume, options=options) as client,
    ):
        time.sleep(_WARM_UP_S)
        client.begin()
        with _measured(site) as rates:
            time.sleep(seconds)
        report = client.end()
    latency = {f"{rank}_us": report["latency_us"][rank] for rank in ("p50", "p99")}
    return _per_operation(rates, report["delivered_bytes"] / _VALUE_BYTES / report["seconds"]) | latency


def session(site: Site, seconds: float) -> Sample:
    return _records(site, seconds)


def no_session(site: Site, seconds: float) -> Sample:
    return _records(site, seconds, "--session", 0)


def share(site: Site, seconds: float) -> Sample:
    group = site.new_group()
    with Connection(site.port) as connection:
        share_member.configure_group(connection, group, share_member.FROM_THE_START)
    return _records(site, seconds, "--share-group", group)


def produce(site: Site, seconds: float) -> Sample:
    return _records(site, seconds, consume=False)


def _log_end(connection: Connection, topic: str) -> int:
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": -1}]}]
    [row] = connection.call("ListOffsets", 7, {"ReplicaId": -1, "Topics": topics})["Topics"][0]["Partitions"]
    expect_equal(row["ErrorCode"], 0, "the error of ListOffsets")
    return int(row["Offset"])


def fan_out(site: Site, seconds: float) -> Sample:
    """The program runs 1 s longer than the measurement, which therefore excludes the closing of its connections."""
    [broker] = site.brokers
    options = ["--port", site.port, "--pid", broker.pid, "--consumers", _FAN_OUT_CONSUMERS]
    options += ["--batches-per-s", _FAN_OUT_PER_S, "--records", 1, "--value-bytes", _VALUE_BYTES]
    options += ["--warm-up-s", _FAN_OUT_WARM_UP_S, "--seconds", math.ceil(seconds) + 1]
    with site.topic(1) as topic, Connection(site.port) as connection, concurrent.futures.ThreadPoolExecutor() as pool:
        program = pool.submit(measure.program, "fan_out", *options, "--topic", topic, timeout=seconds + 180)
        warm = _FAN_OUT_WARM_UP_S * _FAN_OUT_PER_S
        await_that(lambda: program.done() or _log_end(connection, topic) >= warm, "fan_out did not warm up", 120)
        host.begin()
        with usable_cores.measured(broker) as times:
            time.sleep(seconds)
        ended_early, latency = program.done(), program.result()["consumed_us"]
    expect(not ended_early, "fan_out ended before the measurement did")
    sample = {"usable_cores": times["usable_cores"], "cpu_ms_per_s": 1e3 * times["cpu_s"] / times["seconds"]}
    return sample | {f"{rank}_us": latency[rank] for rank in ("p50", "p99")}
