"""The cases and targets of bench/load/compare_volume: brokers with their default durability on a cloud volume."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import math
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from bench.load.suite import baseline, measure, paced_load, pair, volume_backlogs
from bench.load.suite.background_writes import Span, latencies_us, percentile
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import MIB, Context, UnsupportedError
from bench.load.suite.goals import Limit
from bench.load.suite.paced_load import Load
from bench.load.suite.tail_goals import Ratio
from bench.load.suite.tail_subjects import Subject
from bench.load.suite.volume_site import JVM_WARM_UP_FACTOR, LIMIT_S, PELTONS, SPARE_MIB, TOPIC, Site
from tests.e2e.case import expect
from tests.support import metrics, transactional
from tests.support.connection import Connection

# These kinds run by default. "baseline" is a second Pelton binary.
KINDS = ("kafka", "pelton")
_STALL_S = 2
_RECOVERY_WINDOW_S, _RECOVERY_STEP_S = 5, 0.25
_CHECKPOINT_INTERVAL_S = 30
_ROUNDS = 3
_LOG_BYTES = 10_000_000
_JAVA_BATCH_BYTES = 15_600  # This is the default batch of load_generator.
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
    text = f"20, or 2 with --quick; Apache Kafka gets {JVM_WARM_UP_FACTOR} times as much"
    parser.add_argument("--warm-up", type=int, metavar="SECONDS", help=text)
    baseline.add_options(parser)


def _percentiles(latency_us: dict[str, float]) -> Sample:
    return {f"{rank}_us": latency_us[rank] for rank in ("p50", "p99", "p99.9", "max")}


def _measure(site: Site, broker: Any, load: Load) -> Sample:
    client = site.warm_up(broker, load)
    client.begin()
    operations = site.observe(broker)
    report = client.end()
    return _percentiles(report["latency_us"]) | operations | {"client_late_p99_us": report["generator"]["late_p99_us"]}


def _create_topic(broker: Any, load: Load) -> bytes:
    return Subject(broker, [broker.data_dir]).create_topic(TOPIC, load.partitions, load.configs())


def _steady(name: str, site: Site) -> Sample:
    load = _LOADS[name]
    broker = site.start_broker(load)
    _create_topic(broker, load)
    return _measure(site, broker, load)


def _page_cache(site: Site) -> Sample:
    load = _LOADS["8x20"]
    broker = site.start_broker(load)
    configs = load.configs() | {"flush.messages": 2**63 - 1}
    Subject(broker, [broker.data_dir]).create_topic(TOPIC, load.partitions, configs)
    return _measure(site, broker, load)


def _replicas(name: str, site: Site) -> Sample:
    """The client has one connection, so broker 1 leads all partitions."""
    load = _LOADS[name]
    cluster = site.start_cluster(load)
    cluster.create_topic(TOPIC, [[1, 2, 3]] * load.partitions, load.configs() | {"min.insync.replicas": 2})
    sample = _measure(site, cluster.brokers[1], load)
    shrinks = metrics.value(cluster.brokers[1], "kafka_isr_shrinks_total")
    expect(shrinks == 0, "a follower has left an ISR, so the figures are not those of three replicas")
    return sample


def _small_requests(shards: int, site: Site) -> Sample:
    """paced_load would merge these records, so each partition has a producer and a consumer of its own. The broker
    has several journals, so the volume gets more memory."""
    broker = site.start_broker(_SMALL, SPARE_MIB * MIB, {"pelton.shards": shards})
    options = ["--topic", TOPIC, "--partitions", _SMALL.partitions, "--batches-per-s", _SMALL.records_per_s]
    options += ["--value-bytes", _SMALL.value_bytes, "--warm-up-s", site.warm_up_s, "--seconds", site.seconds]
    command = ["load_generator", "latency", *broker.program_options(), *options]
    site.limit()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(measure.program, *command, timeout=site.warm_up_s + site.seconds + LIMIT_S)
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


def _recovery(name: str, site: Site, client: paced_load.Client, since: float) -> Sample:
    client.begin()
    time.sleep(site.seconds)
    observed, report = Span(since, time.monotonic()), client.end()
    latencies = latencies_us(report["trace_us"], observed)
    return {"recovery_s": recovery_s(report["trace_us"], observed, *_TARGETS_US[name]), "max_us": latencies[-1]}


def _stall(name: str, site: Site) -> Sample:
    load = _LOADS[name]
    broker = site.start_broker(load, _STALL_S * load.bytes_per_s)
    _create_topic(broker, load)
    client = site.warm_up(broker, load, trace=True)
    site.volumes[0].stall(_STALL_S)
    return _recovery(name, site, client, time.monotonic())


def _new_topic(name: str, site: Site) -> Sample:
    """The broker is new too, so its journal has not grown yet."""
    load = _LOADS[name]
    broker = site.start_broker(load)
    site.limit()
    requested = time.monotonic()
    pair.request_topic(broker, TOPIC, load.configs(), load.partitions)
    client = site.send(broker, load, trace=True)
    return {"load_start_s": time.monotonic() - requested} | _recovery(name, site, client, requested)


def _restart(loses_power: bool, name: str, site: Site) -> Sample:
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
    last = load.partitions - 1
    with Connection(broker.port, timeout=LIMIT_S) as connection:
        end_offset = connection.fetch(topic_id, last, 0)["HighWatermark"]
    return _crash(site, broker, loses_power, lambda connection: connection.fetch(topic_id, last, end_offset - 1))


def _large_logs(log_mb: int, site: Site) -> Sample:
    """The logs have an aborted transaction, followed by batches of the size that the Java producer sends."""
    load = _load(4, 1)
    batches = load.partitions * site.context.size(log_mb, log_mb // 10) * 1_000_000 // _JAVA_BATCH_BYTES
    broker = site.start_broker(load, batches * _JAVA_BATCH_BYTES)
    topic_id = _create_topic(broker, load)
    with Connection(broker.port, timeout=60) as connection:
        transactional.abort_one(connection, TOPIC, range(load.partitions))
    options = ["--topic", TOPIC, "--existing", 1, "--partitions", load.partitions, "--in-flight", 64]
    measure.program(
        "load_generator", "produce", *broker.program_options(), *options, "--requests", batches, timeout=LIMIT_S
    )
    site.warm_up(broker, load)
    return _crash(
        site, broker, True, lambda connection: connection.fetch(topic_id, load.partitions - 1, 0, isolation=1)
    )


def _crash(site: Site, broker: Any, loses_power: bool, fetch: Callable[[Connection], Any]) -> Sample:
    [volume] = site.volumes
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
    with Connection(broker.port, timeout=LIMIT_S) as connection:
        _await(lambda: fetch(connection)["Records"], "the requested record is not served")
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
        expect((waited_s := time.monotonic() - started) < LIMIT_S, f"{LIMIT_S} s after the start, {otherwise}")
        time.sleep(waited_s / 50)


@dataclasses.dataclass
class _Row:
    """A row becomes a case on each of its file systems."""

    name: str
    measure: Callable[[Site], Sample]
    goals: Sequence[Limit | Ratio] = ()  # Their rows are filled in for each case.
    kinds: tuple[str, ...] = PELTONS
    file_systems: tuple[str, ...] = ("ext4", "xfs")

    def sample(self, file_system: str, context: Context, kind: str) -> Sample:
        try:
            with contextlib.ExitStack() as held:
                site = Site(context, kind, file_system, held)
                return self.measure(site) | {"memory_mib": site.used_memory_mib()}
        except UnsupportedError as reason:
            raise AssertionError(reason) from None


def _at_most(metric: str, limit: int, what: str, unit: str) -> Limit:
    return Limit("", metric, limit, unit, text=f"{what} at most {limit:,} {unit}")


def _no_worse(metric: str, what: str) -> Ratio:
    return Ratio("", metric, 1, "baseline", f"{what} at most the baseline's")


_KEEPS_BANDWIDTH = _at_most("unused_percent", 15, "share of the bandwidth that the writer does not get", "%")


def _latency_goals(name: str) -> Iterator[Limit | Ratio]:
    for index, rank in enumerate(("p50", "p99")):
        metric = f"{rank}_us"
        yield _at_most(metric, _TARGETS_US[name][index], rank, "µs") if name in _TARGETS_US else _no_worse(metric, rank)
    if name == "8x20":
        yield _at_most("p99.9_us", 10_000, "p99.9", "µs")


def _backlog_rows() -> Iterator[_Row]:
    beside = [
        _at_most("p99_us", 100_000, "p99 of small writes", "µs"),
        _at_most("failed_commits", 0, "failures", "offset commits"),
    ]
    for partitions, mb_per_s in ((1, 50), (1, 125), (24, 125), (64, 125), (200, 125), (1000, 125)):
        goals = [*beside, _at_most("longest_gap_us", 500_000, "longest pause of the writer's consumer", "µs")]
        measure_flood = functools.partial(volume_backlogs.producer, partitions, mb_per_s)
        yield _Row(f"flood-{partitions}-at-{mb_per_s}", measure_flood, [*goals, _KEEPS_BANDWIDTH])
    for partitions in (24, 240):
        measure_follower = functools.partial(volume_backlogs.follower, partitions)
        yield _Row(f"follower-{partitions}-logs", measure_follower, [*beside, _KEEPS_BANDWIDTH])
    yield _Row("page-cache-8x20", _page_cache)


def _rows() -> Iterator[_Row]:
    for name in _LOADS:
        yield _Row(f"load-{name}", functools.partial(_steady, name), [*_latency_goals(name)], ("kafka", *PELTONS))
    yield _Row("replicas-200x20", functools.partial(_replicas, "200x20"), file_systems=("ext4",))
    small = [_at_most("journal_rounds_per_s", 2000, "journal", "rounds/s"), _at_most("p99_us", 15_000, "p99", "µs")]
    yield _Row("shards-16", functools.partial(_small_requests, 16), small)
    for event, measure_recovery, limit_s in (("stall", _stall, 10), ("new-topic", _new_topic, 20)):
        for name in ("200x20", "1000x10"):
            goal = _at_most("recovery_s", limit_s, "time until the latency meets its target", "s")
            yield _Row(f"{event}-{name}", functools.partial(measure_recovery, name), [goal])
    yield from _backlog_rows()
    metadata, partition = "time until Metadata", "further time until a requested partition is served"
    restarts: dict[str, Sequence[Limit | Ratio]] = {
        "8x20": [_no_worse("metadata_s", metadata), _no_worse("all_open_s", "time until all logs are open")],
        "1000x10": [_at_most("metadata_s", 15, metadata, "s"), _at_most("partition_s", 2, partition, "s")],
    }
    for event, loses_power in (("kill", False), ("power-loss", True)):
        for name, goals in restarts.items():
            yield _Row(f"{event}-{name}", functools.partial(_restart, loses_power, name), goals)
    quick = [_at_most("metadata_s", 2, metadata, "s"), _at_most("partition_s", 2, partition, "s")]
    for log_mb in (200, 2000):
        yield _Row(f"power-loss-logs-of-{log_mb}-mb", functools.partial(_large_logs, log_mb), quick)


_ROWS = {f"{each}-{row.name}": (each, row) for each in ("ext4", "xfs") for row in _rows() if each in row.file_systems}
CASES = [Case(name, row.kinds, functools.partial(row.sample, each), _ROUNDS) for name, (each, row) in _ROWS.items()]
GOALS = [dataclasses.replace(goal, row=name) for name, (_, row) in _ROWS.items() for goal in row.goals]
