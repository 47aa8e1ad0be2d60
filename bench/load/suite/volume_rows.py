"""The section `volume`: brokers with their default durability on a cloud volume."""

import concurrent.futures
import functools
import math
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from bench.load.suite import host, measure, paced_load, pair, volume_backlogs, volume_readers, volume_site, volume_steps
from bench.load.suite.background_writes import Span, latencies_us, percentile
from bench.load.suite.case import BROKERS, HEADLINE_ROUNDS, PELTONS, Case, Sample
from bench.load.suite.context import MIB
from bench.load.suite.goals import Limit
from bench.load.suite.paced_load import Load
from bench.load.suite.subject import Subject
from bench.load.suite.volume_site import LIMIT_S, MAX_MB_PER_S, SPARE_MIB, TOPIC, Site, warm_kafka
from tests.e2e.case import expect
from tests.support import metrics, transactional
from tests.support.connection import Connection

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
    "200x5": _load(200, 5),
    "200x20": _load(200, 20),
    "1000x2": _load(1000, 2),
    "1000x10": _load(1000, 10),
    "1000x35": _load(1000, 35),
    f"8x{MAX_MB_PER_S}": _load(8, MAX_MB_PER_S),
}
_STEADY_TARGETS_US = {
    "8x20": {"p50": 1800, "p99": 3500, "p99.9": 10_000},
    "200x5": {"p50": 2000, "p99": 6000, "p99.9": 15_000},
    "200x20": {"p50": 2000, "p99": 6000, "p99.9": 15_000},
    "1000x2": {"p50": 3000, "p99": 10_000},
    "1000x10": {"p50": 2200, "p99": 6000, "p99.9": 15_000},
    "1000x35": {"p99": 20_000},
}
# A load has recovered at this p50 and this p99.
_TARGETS_US = {"200x20": (3000, 10_000), "1000x10": (3000, 15_000)}


def _percentiles(latency_us: dict[str, float]) -> Sample:
    return {f"{rank}_us": latency_us[rank] for rank in ("p50", "p99", "p99.9", "max")}


def _create_topic(broker: Any, load: Load) -> bytes:
    return Subject(broker, [broker.data_dir]).create_topic(TOPIC, load.partitions, load.configs())


def _steady(name: str, site: Site) -> Sample:
    load = _LOADS[name]
    broker = site.start_broker(load)
    _create_topic(broker, load)
    client = site.warm_up(broker, load)
    client.begin()
    operations = site.observe(broker)
    report = client.end()
    return _percentiles(report["latency_us"]) | operations | {"client_late_p99_us": report["generator"]["late_p99_us"]}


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
        host.begin()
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
    load, log_bytes = _LOADS[name], site.context.pick(_LOG_BYTES, _LOG_BYTES // 10)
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
    batches = load.partitions * site.context.pick(log_mb, log_mb // 10) * 1_000_000 // _JAVA_BATCH_BYTES
    broker = site.start_broker(load, batches * _JAVA_BATCH_BYTES)
    topic_id = _create_topic(broker, load)
    with Connection(broker.port, timeout=60) as connection:
        transactional.abort_one(connection, TOPIC, range(load.partitions))
    options = ["--topic", TOPIC, "--existing", 1, "--partitions", load.partitions, "--in-flight", 16]
    options += ["--connections", load.partitions]  # Each connection writes to one partition.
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


def _case(
    name: str,
    label: str,
    measure_site: Callable[[Site], Sample],
    goals: Sequence[Limit],
    kinds: tuple[str, ...] = PELTONS,
) -> Case:
    sample = functools.partial(volume_site.sample, measure_site, "xfs" if name.startswith("xfs") else "ext4")
    rounds = HEADLINE_ROUNDS if name == "load-200x5" else _ROUNDS
    extra = name not in ("load-200x5", "flood-64-at-125")
    return Case(f"volume-{name}", label, kinds, sample, goals, rounds, extra, shares=(warm_kafka,))


def _at_most(metric: str, limit: int, what: str, unit: str) -> Limit:
    return Limit("", metric, limit, unit, text=f"{what} at most {limit:,} {unit}")


def _title(name: str) -> str:
    return f"{_LOADS[name].bytes_per_s / 1e6:g} MB/s to {_LOADS[name].partitions:,} partitions"


def _load_cases() -> Iterator[Case]:
    for name in _LOADS:
        limits = _STEADY_TARGETS_US.get(name, {})
        goals = [_at_most(f"{rank}_us", limit, rank, "µs") for rank, limit in limits.items()]
        yield _case(f"load-{name}", _title(name), functools.partial(_steady, name), goals, BROKERS)
        yield _case(f"xfs-load-{name}", f"{_title(name)} on XFS", functools.partial(_steady, name), goals)
    small = [_at_most("journal_rounds_per_s", 2000, "journal", "rounds/s"), _at_most("p99_us", 15_000, "p99", "µs")]
    yield _case("shards-16", "10,000 requests per second on 16 shards", functools.partial(_small_requests, 16), small)
    for event, text, recover, limit_s in (
        ("stall", "a stall", _stall, 10),
        ("new-topic", "a new topic", _new_topic, 20),
    ):
        for name in ("200x20", "1000x10"):
            goal = _at_most("recovery_s", limit_s, "time until the latency meets its target", "s")
            yield _case(f"{event}-{name}", f"{_title(name)} after {text}", functools.partial(recover, name), [goal])


def _steps_case() -> Case:
    goals = [
        _at_most(volume_steps.metric("p99", rate), 100_000, f"p99 at {rate} MB/s", "µs")
        for rate in volume_steps.RATES_MB_PER_S
    ]
    label = f"a rate that rises in steps, to {volume_steps.PARTITIONS} partitions"
    return _case("steps", label, volume_steps.rising, goals, (*BROKERS, "raw"))


def _backlog_cases() -> Iterator[Case]:
    beside = [
        _at_most("p99_us", 100_000, "p99 of small writes", "µs"),
        _at_most("failed_commits", 0, "failures", "offset commits"),
        _at_most("unused_percent", 15, "share of the bandwidth that the writer does not get", "%"),
    ]
    goals = [*beside, _at_most("longest_gap_us", 500_000, "longest pause of the writer's consumer", "µs")]
    floods = [(1, 50, "1"), *((partitions, 125, "1") for partitions in (1, 24, 64, 200, 1000)), (1000, 125, "all")]
    for partitions, mb_per_s, acks in floods:
        label = f"small writes beside a flood with acks={acks} to {partitions:,} partitions, on {mb_per_s} MB/s"
        flood = functools.partial(volume_backlogs.producer, partitions, mb_per_s, acks)
        yield _case(f"{'flood' if acks == '1' else 'synced-flood'}-{partitions}-at-{mb_per_s}", label, flood, goals)
    for partitions in (24, 240):
        label = f"small writes beside a restarted follower of {partitions} partitions"
        yield _case(
            f"follower-{partitions}-logs", label, functools.partial(volume_backlogs.follower, partitions), beside
        )


def _reader_cases() -> Iterator[Case]:
    turns = [_at_most("longest_fetch_ms", 3000, "longest fetch", "ms")]
    competing = functools.partial(volume_readers.competing, 24, 39_000_000, 25)
    yield _case("readers-24-at-25", "24 consumers read their backlogs from 25 MB/s", competing, turns, BROKERS)
    text = "at most 1.5 bytes are read for each byte of the response before it begins"
    early = [Limit("", "early_reads_per_byte", 1.5, "times", text=text)]
    first = functools.partial(volume_readers.first_response, 400, 2_000_000, 16)
    yield _case("first-response-400", "the first response for 400 cold partitions on 16 shards", first, early, BROKERS)


def _start_cases() -> Iterator[Case]:
    def goals(metadata_s: int) -> list[Limit]:
        return [
            _at_most("metadata_s", metadata_s, "time until Metadata", "s"),
            _at_most("partition_s", 2, "further time until a requested partition is served", "s"),
        ]

    for event, text, loses_power in (("kill", "`kill -9`", False), ("power-loss", "a power loss", True)):
        restart = functools.partial(_restart, loses_power, "1000x10")
        label = f"startup after {text} under {_title('1000x10')}"
        yield _case(f"{event}-1000x10", label, restart, goals(15 if loses_power else 5))
    for log_mb in (200, 2000):
        label = f"startup after a power loss with logs of {log_mb:,} MB"
        yield _case(f"power-loss-logs-of-{log_mb}-mb", label, functools.partial(_large_logs, log_mb), goals(2))


CASES = [*_load_cases(), _steps_case(), *_backlog_cases(), *_reader_cases(), *_start_cases()]
