"""The cases of bench/load/compare_shards: light loads on brokers with few and with many shards."""

import argparse
import contextlib
import dataclasses
import functools
import pathlib
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from bench.load.suite import baseline, cluster_rows, core_rows, goals, pair, shard_loads, tail_subjects, usable_cores
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context
from bench.load.suite.shard_loads import Site
from tests.support import brokers
from tests.support.cluster import Cluster

Load = Callable[[Site, float], Sample]

KINDS = ("kafka", "pelton", "baseline")
SHARD_COUNTS = (2, 64)
_MAX_SHARDS = 1024
_REPLICA_SHARDS = {"equal": (16, 16, 16), "unequal": (16, 12, 14)}
_LOADS: dict[str, Load] = {
    "session": shard_loads.session,
    "no-session": shard_loads.no_session,
    "share": shard_loads.share,
    "produce": shard_loads.produce,
    "offset-commit": shard_loads.offset_commit,
    "heartbeat": shard_loads.heartbeat,
    "transaction": shard_loads.transaction,
    "idle": shard_loads.idle,
}
# Apache Kafka first runs each load for this many times the length of a sample, for its JIT compiler.
_JVM_WARM_UP_FACTOR = 5
_SETTINGS = brokers.NO_RETENTION | {
    # Pelton always syncs its internal topics, and this default makes Apache Kafka do so. The loads' topics override it.
    "log.flush.interval.messages": 1,
    # The consumers of earlier samples have not closed their sessions.
    "max.incremental.fetch.session.cache.slots": 100_000,
    "group.share.assignment.interval.ms": 0,
    # The share consumer sends no heartbeats after it has joined, so its session must not expire.
    "group.share.session.timeout.ms": 3_600_000,
    "group.share.max.session.timeout.ms": 3_600_000,
}


def _shard_counts(text: str) -> list[int]:
    parts = text.split(",")
    if not all(part.isdecimal() and 1 <= int(part) <= _MAX_SHARDS for part in parts):
        raise argparse.ArgumentTypeError(f"{text} is not a list of numbers from 1 to {_MAX_SHARDS}, such as 2,8,64")
    return sorted(set(map(int, parts)))


def _seconds(text: str) -> float:
    if not 0 < float(text) <= 600:
        raise argparse.ArgumentTypeError(f"{text} is not above 0 and at most 600")
    return float(text)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--seconds", type=_seconds, help="the length of a sample; the default is 10, or 2 with --quick")
    text = "the numbers of shards that replace 2 and 64; select their cases by a beginning, such as session"
    parser.add_argument("--shards", type=_shard_counts, metavar="N,N", help=text)
    baseline.add_options(parser)


@dataclasses.dataclass(frozen=True)
class _Setup:
    """Starts the brokers of a case. Cases with equal setups share their brokers."""

    arguments: argparse.Namespace = dataclasses.field(compare=False)
    shards: tuple[int, ...]  # Each broker has an entry. Apache Kafka has no shards, so its entries are 0.
    has_16_cores: bool
    case: str  # Pelton restarts for each case, so that no state remains. Apache Kafka would lose its warm-up.

    @contextlib.contextmanager
    def __call__(self, kind: str, folder: pathlib.Path) -> Iterator[Site]:
        with (self._single_node if len(self.shards) == 1 else self._cluster)(kind, folder) as site:
            yield site

    def _settings(self, kind: str, shards: int) -> dict[str, Any]:
        common = _SETTINGS | (core_rows.SETTINGS if self.has_16_cores else {})
        if kind == "kafka":
            return dict(common)
        return dict(common | {"pelton.shards": shards} | baseline.overrides(self.arguments, kind))

    def _environment(self, kind: str, shards: int) -> dict[str, str]:
        if kind == "kafka":
            return core_rows.environment(kind) if self.has_16_cores else {}
        return usable_cores.environment_with(shards)

    @contextlib.contextmanager
    def _single_node(self, kind: str, folder: pathlib.Path) -> Iterator[Site]:
        [shards] = self.shards
        binary = None if kind == "kafka" else baseline.binary(self.arguments, kind)
        with contextlib.closing(pair.make("pelton" if binary else "kafka", folder, binary)) as broker:
            broker.start(self._settings(kind, shards), environment=self._environment(kind, shards))
            yield Site([broker])

    @contextlib.contextmanager
    def _cluster(self, kind: str, folder: pathlib.Path) -> Iterator[Site]:
        with contextlib.closing(Cluster(folder, [], cluster_rows.BROKER_DEFAULTS, session_ms=60_000)) as cluster:
            for shards in self.shards:
                node = cluster.add_broker("kafka" if kind == "kafka" else "pelton", self._settings(kind, shards))
                node.binary = baseline.binary(self.arguments, kind)
                node.environment |= self._environment(kind, shards)
                node.heap, node.jvm_flags = tail_subjects.KAFKA_HEAP, tail_subjects.KAFKA_FLAGS
            yield Site(list(cluster.brokers.values()), cluster.start())


class Bench:
    """The state of a run."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, arguments: argparse.Namespace) -> None:
        self._brokers, self._arguments = core_rows.Brokers(work_dir, cleanup, arguments.quick), arguments
        self._seconds: float = arguments.seconds or (2 if arguments.quick else 10)
        self._warm: set[tuple[_Setup, Load]] = set()

    def sample(self, case: str, load: Load, shards: tuple[int, ...], kind: str) -> Sample:
        if kind == "kafka":
            case, shards = "", (0,) * len(shards)
        setup = _Setup(self._arguments, shards, load is shard_loads.fan_out, case)
        site = self._brokers.get(setup, kind)
        if kind == "kafka" and (setup, load) not in self._warm and not self._arguments.quick:
            load(site, _JVM_WARM_UP_FACTOR * self._seconds)
            self._warm.add((setup, load))
        return load(site, self._seconds)


def _sample(case: str, load: Load, shards: tuple[int, ...], context: Context, kind: str) -> Sample:
    bench: Any = context.pair
    return dict(bench.sample(case, load, shards, kind))


def _case(name: str, load: Load, *shards: int) -> Case:
    return Case(name, KINDS, functools.partial(_sample, name, load, shards))


def cases(shard_counts: Sequence[int]) -> list[Case]:
    """The cases that share an Apache Kafka broker are adjacent, because it stops when a case needs another setup."""
    return [
        *(_case(f"{name}-{count}", load, count) for name, load in _LOADS.items() for count in shard_counts),
        _case("fan-out-600", shard_loads.fan_out, 16),
        *(
            _case(f"replicas-{name}-{counts}", _LOADS[name], *shards)
            for name in (*goals.CONSUMERS, "produce")
            for counts, shards in _REPLICA_SHARDS.items()
        ),
    ]


def selected(arguments: argparse.Namespace) -> list[Case]:
    """Returns the cases that the command line selects, or exits if its options contradict each other."""
    if arguments.publish and arguments.shards:
        sys.exit("compare_shards: --publish needs the default numbers of shards")
    available = cases(arguments.shards or SHARD_COUNTS)
    for prefix in arguments.cases:
        if not any(case.name.startswith(prefix) for case in available):
            sys.exit(f"compare_shards: --shards leaves no case that begins with {prefix}")
    return [case for case in available if case.name.startswith(tuple(arguments.cases or [""]))]


CASES = cases(SHARD_COUNTS)
