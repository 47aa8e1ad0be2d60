"""The cases and targets of bench/load/compare_volume: brokers with their default durability on a cloud volume."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import math
import pathlib
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from bench.load.suite import baseline, cluster_rows, measure, modelled_disk, paced_load, pair
from bench.load.suite.background_work import make_durable
from bench.load.suite.background_writes import Span, latencies_us, percentile
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import MIB, Context, UnsupportedError
from bench.load.suite.goals import Limit
from bench.load.suite.paced_load import Load
from bench.load.suite.tail_goals import Ratio
from bench.load.suite.tail_subjects import Subject
from tests.e2e.case import expect
from tests.support import metrics
from tests.support.cluster import Cluster
from tests.support.connection import Connection

# These kinds run by default. "baseline" is a second Pelton binary.
KINDS = ("kafka", "pelton")
_PELTONS = ("pelton", "baseline")
_TOPIC = "load"
_REQUESTS_PER_S = 1000
# A journal takes a share of the free space, so a small volume would limit it.
_VOLUME_MIB = 100 * 1024
_MAX_MEMORY_MIB = 14 * 1024
# A volume has this much memory for the journals, the disk reserve and the file system's own data.
_SPARE_MIB = 2048
_BYTES_PER_RECORD_BYTE = 1.07  # A record of 1 kB may have a batch header of its own.
_JVM_WARM_UP_FACTOR = 3
_LIMIT_S = 600
_STALL_S = 2
_RECOVERY_WINDOW_S, _RECOVERY_STEP_S = 5, 0.25
_CHECKPOINT_INTERVAL_S = 30
_ROUNDS = 3
_LOG_BYTES = 10_000_000
_SMALL = Load(64, 10_000, 100, 0)


def _load(partitions: int, mb_per_s: int, segment_mib: int = 1024) -> Load:
    return Load(partitions, mb_per_s * 1000, 1000, segment_mib * MIB, has_retention=False, is_random=True)


# A name has the partitions and the MB/s.
_LOADS = {
    "8x20": _load(8, 20, segment_mib=32),
    "200x20": _load(200, 20),
    "1000x2": _load(1000, 2),
    "1000x10": _load(1000, 10),
    "8x55": _load(8, 55),
    "8x80": _load(8, 80),
}
# These are the targets for the p50 and the p99. The other loads must be no slower than on the baseline.
_TARGETS_US = {"200x20": (3000, 10_000), "1000x2": (3000, 10_000), "1000x10": (3000, 15_000)}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--seconds", type=int, help="the length of a sample; the default is 90, or 10 with --quick")
    text = f"20, or 2 with --quick; Apache Kafka gets {_JVM_WARM_UP_FACTOR} times as much"
    parser.add_argument("--warm-up", type=int, metavar="SECONDS", help=text)
    baseline.add_options(parser)


class _Site:
    """The volumes and the brokers of one sample. The volumes run at full speed until limit() is called."""

    def __init__(self, context: Context, kind: str, file_system: str, held: contextlib.ExitStack) -> None:
        arguments: Any = context.pair
        self.context, self.held = context, held
        self._arguments, self._kind, self._file_system = arguments, kind, file_system
        self.seconds: int = arguments.seconds or (10 if context.quick else 90)
        warm_up_s = (2 if context.quick else 20) if arguments.warm_up is None else arguments.warm_up
        self.warm_up_s: int = warm_up_s * (_JVM_WARM_UP_FACTOR if kind == "kafka" else 1)
        self.volumes: list[modelled_disk.ModelledDisk] = []
        self._memory_mib = 0
        self._folder = pathlib.Path(held.enter_context(tempfile.TemporaryDirectory(dir=context.work_dir)))

    def _mount(self, count: int, load: Load, more_bytes: int = 0) -> None:
        size = load.bytes_per_s * (self.warm_up_s + self.seconds) * _BYTES_PER_RECORD_BYTE + more_bytes
        self._memory_mib = mib = int(size) // MIB + _SPARE_MIB
        expect(count * mib <= _MAX_MEMORY_MIB, f"the volumes would need {count * mib} MiB of memory; lower --seconds")
        for _ in range(count):
            volume = modelled_disk.mounted_cloud_volume(self._file_system, _VOLUME_MIB, mib)
            self.volumes.append(self.held.enter_context(volume))

    def used_memory_mib(self) -> int:
        used = [volume.totals().used_memory_bytes // MIB for volume in self.volumes]
        expect(max(used) < self._memory_mib, "a volume has run out of memory, so writes may have failed")
        return sum(used)

    def start_broker(self, load: Load, more_bytes: int = 0, settings: dict[str, int] | None = None) -> Any:
        """The volume has memory for the load during the warm-up and the sample, and for `more_bytes`."""
        self._mount(1, load, more_bytes)
        is_pelton = self._kind in _PELTONS
        binary = baseline.binary(self._arguments, self._kind) if is_pelton else None
        broker = pair.make("pelton" if is_pelton else "kafka", self._folder, binary)
        self.held.callback(broker.close)
        overrides = baseline.overrides(self._arguments, self._kind) if is_pelton else {}
        broker.start((settings or {}) | overrides, data_dir=self.volumes[0].path / "data")
        return broker

    def start_cluster(self, load: Load) -> Any:
        self._mount(3, load)
        settings = cluster_rows.BROKER_DEFAULTS | baseline.overrides(self._arguments, self._kind)
        cluster = Cluster(self._folder, ["pelton"] * 3, settings, session_ms=60_000)
        self.held.callback(cluster.close)
        for node, volume in zip(cluster.brokers.values(), self.volumes, strict=True):
            node.binary = baseline.binary(self._arguments, self._kind)
            node.overrides["log.dirs"] = volume.path / "data"
        return cluster.start()

    def limit(self) -> None:
        for volume in self.volumes:
            make_durable(volume.path)
            self.held.enter_context(volume.limited(modelled_disk.CLOUD_VOLUME))

    def send(self, broker: Any, load: Load, trace: bool = False) -> paced_load.Client:
        limit_s, options = self.warm_up_s + self.seconds + _LIMIT_S, ["--drain-s", _LIMIT_S]
        return self.held.enter_context(
            paced_load.running(load, broker.port, _TOPIC, limit_s, trace=trace, options=options)
        )

    def warm_up(self, broker: Any, load: Load, trace: bool = False) -> paced_load.Client:
        self.limit()
        client = self.send(broker, load, trace)
        time.sleep(self.warm_up_s)
        return client

    def observe(self, broker: Any, requests_per_s: int = _REQUESTS_PER_S) -> Sample:
        """Waits for the length of a sample, and returns the operations of the volume with the most writes."""
        before, rounds = [volume.totals() for volume in self.volumes], self._rounds(broker)
        cpu_before, started = broker.cpu_seconds(), time.monotonic()
        time.sleep(self.seconds)
        totals = [volume.totals().since(earlier) for volume, earlier in zip(self.volumes, before, strict=True)]
        busiest, seconds = max(totals, key=lambda each: each.writes), time.monotonic() - started
        journal = {"journal_rounds_per_s": (self._rounds(broker) - rounds) / seconds} if self._kind in _PELTONS else {}
        return journal | {
            "writes_per_1000_requests": busiest.writes / seconds * 1000 / requests_per_s,
            "written_mb_per_s": busiest.written_bytes / 1e6 / seconds,
            "reads_per_s": busiest.reads / seconds,
            "broker_cores": (broker.cpu_seconds() - cpu_before) / seconds,
        }

    def _rounds(self, broker: Any) -> float:
        return float(metrics.value(broker, "pelton_journal_writes_total")) if self._kind in _PELTONS else 0


def _percentiles(latency_us: dict[str, float]) -> Sample:
    return {f"{rank}_us": latency_us[rank] for rank in ("p50", "p99", "p99.9", "max")}


def _measure(site: _Site, broker: Any, load: Load) -> Sample:
    client = site.warm_up(broker, load)
    client.begin()
    operations = site.observe(broker)
    report = client.end()
    return _percentiles(report["latency_us"]) | operations | {"client_late_p99_us": report["generator"]["late_p99_us"]}


def _create_topic(broker: Any, load: Load) -> bytes:
    return Subject(broker, [broker.data_dir]).create_topic(_TOPIC, load.partitions, load.configs())


def _steady(name: str, site: _Site) -> Sample:
    load = _LOADS[name]
    broker = site.start_broker(load)
    _create_topic(broker, load)
    return _measure(site, broker, load)


def _replicas(name: str, site: _Site) -> Sample:
    """The client has one connection, so broker 1 leads all partitions."""
    load = _LOADS[name]
    cluster = site.start_cluster(load)
    cluster.create_topic(_TOPIC, [[1, 2, 3]] * load.partitions, load.configs() | {"min.insync.replicas": 2})
    sample = _measure(site, cluster.brokers[1], load)
    shrinks = metrics.value(cluster.brokers[1], "kafka_isr_shrinks_total")
    expect(shrinks == 0, "a follower has left an ISR, so the figures are not those of three replicas")
    return sample


def _small_requests(shards: int, site: _Site) -> Sample:
    """paced_load would merge these records, so each partition has a producer and a consumer of its own. The broker
    has several journals, so the volume gets more memory."""
    broker = site.start_broker(_SMALL, _SPARE_MIB * MIB, {"pelton.shards": shards})
    options = ["--topic", _TOPIC, "--partitions", _SMALL.partitions, "--batches-per-s", _SMALL.records_per_s]
    options += ["--value-bytes", _SMALL.value_bytes, "--warm-up-s", site.warm_up_s, "--seconds", site.seconds]
    command = ["load_generator", "latency", *broker.program_options(), *options]
    site.limit()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(measure.program, *command, timeout=site.warm_up_s + site.seconds + _LIMIT_S)
        time.sleep(site.warm_up_s)
        operations = site.observe(broker, _SMALL.records_per_s)
    report = running.result()
    return _percentiles(report["consumed_us"]) | operations | {"client_late_p99_us": report["generator"]["late_p99_us"]}


def recovery_s(trace: list[list[int]], observed: Span, p50_us: int, p99_us: int) -> float:
    """Returns the time into `observed` from which the latency meets both targets, in the next _RECOVERY_WINDOW_S and
    also in all the rest. It is infinite if there is no such time."""

    def meets_targets(span: Span) -> bool:
        latencies = latencies_us(trace, span)
        return percentile(latencies, 50) <= p50_us and percentile(latencies, 99) <= p99_us

    for step in range(math.floor((observed.end - observed.begin - _RECOVERY_WINDOW_S) / _RECOVERY_STEP_S) + 1):
        begin = observed.begin + step * _RECOVERY_STEP_S
        if meets_targets(Span(begin, begin + _RECOVERY_WINDOW_S)) and meets_targets(Span(begin, observed.end)):
            return step * _RECOVERY_STEP_S
    return math.inf


def _recovery(name: str, site: _Site, client: paced_load.Client, since: float) -> Sample:
    client.begin()
    time.sleep(site.seconds)
    observed, report = Span(since, time.monotonic()), client.end()
    latencies = latencies_us(report["trace_us"], observed)
    return {"recovery_s": recovery_s(report["trace_us"], observed, *_TARGETS_US[name]), "max_us": latencies[-1]}


def _stall(name: str, site: _Site) -> Sample:
    load = _LOADS[name]
    broker = site.start_broker(load, _STALL_S * load.bytes_per_s)
    _create_topic(broker, load)
    client = site.warm_up(broker, load, trace=True)
    site.volumes[0].stall(_STALL_S)
    return _recovery(name, site, client, time.monotonic())


def _new_topic(name: str, site: _Site) -> Sample:
    """The broker is new too, so its journal has not grown yet."""
    load = _LOADS[name]
    broker = site.start_broker(load)
    site.limit()
    requested = time.monotonic()
    pair.request_topic(broker, _TOPIC, load.configs(), load.partitions)
    client = site.send(broker, load, trace=True)
    return {"load_start_s": time.monotonic() - requested} | _recovery(name, site, client, requested)


def _restart(loses_power: bool, name: str, site: _Site) -> Sample:
    load, log_bytes = _LOADS[name], site.context.size(_LOG_BYTES, _LOG_BYTES // 10)
    # The rounds crash at different times between two checkpoints.
    delay_s = site.context.round % _ROUNDS * _CHECKPOINT_INTERVAL_S // _ROUNDS
    broker = site.start_broker(load, load.partitions * log_bytes + delay_s * load.bytes_per_s)
    topic_id = _create_topic(broker, load)
    with Connection(broker.port, timeout=60) as connection:
        for partition in range(load.partitions):
            paced_load.fill(connection, topic_id, partition, log_bytes)
    site.warm_up(broker, load)
    time.sleep(site.seconds + delay_s)
    [volume], last = site.volumes, load.partitions - 1
    with Connection(broker.port, timeout=_LIMIT_S) as connection:
        end_offset = connection.fetch(topic_id, last, 0)["HighWatermark"]
    sample: Sample = {}
    if loses_power:
        volume.lose_power()
    broker.kill9()
    if loses_power:
        started = time.monotonic()
        volume.mount_again()
        sample["mount_s"] = time.monotonic() - started
    before, started = volume.totals(), time.monotonic()
    broker.start()
    sample["metadata_s"] = time.monotonic() - started
    with Connection(broker.port, timeout=_LIMIT_S) as connection:
        _await(lambda: connection.fetch(topic_id, last, end_offset - 1)["Records"], "its last record is not served")
    sample["partition_s"] = time.monotonic() - started - sample["metadata_s"]
    _await(lambda: metrics.value(broker, "pelton_unopened_partitions") == 0, "logs are still unopened")
    sample["all_open_s"] = time.monotonic() - started
    expect(metrics.value(broker, "kafka_offline_replicas") == 0, "partitions are offline after the start")
    totals = volume.totals().since(before)
    return sample | {"start_reads": totals.reads, "start_writes": totals.writes}


def _await(holds: Callable[[], object], otherwise: str) -> None:
    """The pauses grow with the wait, so that polling costs little and adds at most 2% to it."""
    started = time.monotonic()
    while not holds():
        expect((waited_s := time.monotonic() - started) < _LIMIT_S, f"{_LIMIT_S} s after the start, {otherwise}")
        time.sleep(waited_s / 50)


@dataclasses.dataclass
class _Row:
    """A row becomes a case on each of its file systems."""

    name: str
    measure: Callable[[_Site], Sample]
    goals: Sequence[Limit | Ratio] = ()  # Their rows are filled in for each case.
    kinds: tuple[str, ...] = _PELTONS
    file_systems: tuple[str, ...] = ("ext4", "xfs")

    def sample(self, file_system: str, context: Context, kind: str) -> Sample:
        try:
            with contextlib.ExitStack() as held:
                site = _Site(context, kind, file_system, held)
                return self.measure(site) | {"memory_mib": site.used_memory_mib()}
        except UnsupportedError as reason:
            raise AssertionError(reason) from None


def _at_most(metric: str, limit: int, what: str, unit: str) -> Limit:
    return Limit("", metric, limit, unit, text=f"{what} at most {limit:,} {unit}")


def _no_worse(metric: str, what: str) -> Ratio:
    return Ratio("", metric, 1, "baseline", f"{what} at most the baseline's")


def _latency_goals(name: str) -> Iterator[Limit | Ratio]:
    for index, rank in enumerate(("p50", "p99")):
        metric = f"{rank}_us"
        yield _at_most(metric, _TARGETS_US[name][index], rank, "µs") if name in _TARGETS_US else _no_worse(metric, rank)
    if name == "8x20":
        yield _at_most("p99.9_us", 10_000, "p99.9", "µs")


def _rows() -> Iterator[_Row]:
    for name in _LOADS:
        yield _Row(f"load-{name}", functools.partial(_steady, name), [*_latency_goals(name)], ("kafka", *_PELTONS))
    yield _Row("replicas-200x20", functools.partial(_replicas, "200x20"), file_systems=("ext4",))
    small = [_at_most("journal_rounds_per_s", 2000, "journal", "rounds/s"), _at_most("p99_us", 15_000, "p99", "µs")]
    yield _Row("shards-16", functools.partial(_small_requests, 16), small)
    for event, measure_recovery, limit_s in (("stall", _stall, 10), ("new-topic", _new_topic, 20)):
        for name in ("200x20", "1000x10"):
            goal = _at_most("recovery_s", limit_s, "time until the latency meets its target", "s")
            yield _Row(f"{event}-{name}", functools.partial(measure_recovery, name), [goal])
    metadata, partition = "time until Metadata", "further time until a requested partition is served"
    restarts: dict[str, Sequence[Limit | Ratio]] = {
        "8x20": [_no_worse("metadata_s", metadata), _no_worse("all_open_s", "time until all logs are open")],
        "1000x10": [_at_most("metadata_s", 15, metadata, "s"), _at_most("partition_s", 2, partition, "s")],
    }
    for event, loses_power in (("kill", False), ("power-loss", True)):
        for name, goals in restarts.items():
            yield _Row(f"{event}-{name}", functools.partial(_restart, loses_power, name), goals)


_ROWS = {f"{each}-{row.name}": (each, row) for each in ("ext4", "xfs") for row in _rows() if each in row.file_systems}
CASES = [Case(name, row.kinds, functools.partial(row.sample, each), _ROUNDS) for name, (each, row) in _ROWS.items()]
GOALS = [dataclasses.replace(goal, row=name) for name, (_, row) in _ROWS.items() for goal in row.goals]
