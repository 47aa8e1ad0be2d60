"""The cases of bench/load/compare_background: the speed of background work, and the latency of writes beside it."""

import argparse
import contextlib
import dataclasses
import pathlib
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import background_work, background_writes, baseline, paced_load, pair, tail_work
from bench.load.suite.background_backlog import Backlog
from bench.load.suite.background_overwrite import Overwrite
from bench.load.suite.background_subjects import Subjects
from bench.load.suite.background_work import CatchUp, Source, make_durable
from bench.load.suite.background_writes import FEW, MANY, Span
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import MIB, Context
from bench.load.suite.disks import IOPS, MODEL, OWN, SLOW, XFS
from bench.load.suite.paced_load import STEADY, Load
from bench.load.suite.tail_subjects import Needs, Subject
from tests.support import cgroups, page_cache

# These kinds run by default. "baseline" is a second Pelton binary.
KINDS = ("pelton", "unpaced", "kafka")
_PELTONS = ("pelton", "unpaced", "baseline")
DISKS = (OWN, XFS, MODEL)
# Each kind of work has its class, and its size in MB on a real disk and on a slower one.
WORKS: dict[str, tuple[type[tail_work.Work], int, int]] = {
    "catch-up": (CatchUp, 600, 300),
    "compaction": (tail_work.Compaction, 375, 190),
    "move": (tail_work.Move, 600, 300),
    "deletion": (tail_work.Deletion, 1000, 400),
}
_SOURCE_PARTITIONS = 4
_BACKLOG_MB, _MODELLED_BACKLOG_MB = 2400, 900
_JOIN_LOAD = Load(1, 50_000, 1000, 32 * MIB, has_retention=False, interval_ms=4)
_JOIN_BACKLOG_MB = 200
_JOIN_POLL_S = 0.05
_MIN_CYCLES = 3
LIMIT_MB_PER_S = 125


def add_options(parser: argparse.ArgumentParser) -> None:
    for option, default, metavar, text in (
        ("--seconds", 3, "SECONDS", "cut off catch-up, compaction, moves and deletion after this time"),
        ("--alone", 1, "SECONDS", "run the writes without the work for at least this time"),
        ("--scale", 1, "FACTOR", "multiply the size of the work and of the backlogs"),
        ("--join-seconds", 30, "SECONDS", "wait this long for the replica of join-*"),
        ("--warm-up", 12, "SECONDS", "warm up Apache Kafka for this time"),
    ):
        parser.add_argument(option, type=_positive, default=default, metavar=metavar, help=f"{text} ({default})")
    text = f"let overwrite-* fill so many segments of each partition, at least {_MIN_CYCLES} ({_MIN_CYCLES})"
    parser.add_argument("--cycles", type=int, default=_MIN_CYCLES, help=text)
    parser.add_argument("--cold", action="store_true", help="evict the data of compaction and moves from the cache")
    baseline.add_options(parser)


def _positive(text: str) -> float:
    if not float(text) > 0:
        raise argparse.ArgumentTypeError(f"{text} is not positive")
    return float(text)


class Bench:
    """The state of a run."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, arguments: argparse.Namespace) -> None:
        self.subjects, self.arguments = Subjects(work_dir, cleanup, arguments), arguments
        self._sources: dict[int, Source] = {}

    def size(self, megabytes: int) -> int:
        return int(megabytes * 1e6 * self.arguments.scale / (4 if self.arguments.quick else 1))

    def source(self, size: int) -> Source:
        """All samples that copy this many bytes share one topic."""
        if size not in self._sources:
            self._sources[size] = Source(self.subjects.cluster, _SOURCE_PARTITIONS, size)
        return self._sources[size]


@dataclasses.dataclass
class _Row:
    """A row starts a broker on its disk for measure(). `held` closes before that broker stops."""

    needs: Needs

    def __call__(self, context: Context, kind: str) -> Sample:
        bench: Any = context.pair
        began = time.monotonic()
        with self._started(bench, kind) as subject, contextlib.ExitStack() as held:
            sample = self.measure(bench, subject, held)
        return sample | {"sample_s": time.monotonic() - began}

    def measure(self, bench: Bench, subject: Subject, held: contextlib.ExitStack) -> Sample:
        raise NotImplementedError

    def _started(self, bench: Bench, kind: str) -> contextlib.AbstractContextManager[Subject]:
        return bench.subjects.started(kind, self.needs)

    def _settle(self, bench: Bench, subject: Subject, held: contextlib.ExitStack) -> None:
        """Ends the preparation, which has run at the disk's full speed."""
        make_durable(subject.log_dirs[0].parent)
        held.enter_context(bench.subjects.disks.limited(self.needs.disk))

    def _start_writes(
        self, bench: Bench, subject: Subject, held: contextlib.ExitStack, load: Load
    ) -> tuple[background_writes.Writes, Span]:
        """Ends the preparation, and returns when the load has run alone."""
        topic = background_writes.prepare(subject, load, held)
        self._settle(bench, subject, held)
        writes = held.enter_context(background_writes.running(subject, load, topic))
        return writes, writes.run_alone(bench.arguments.alone)


@dataclasses.dataclass
class _Work(_Row):
    work: type[tail_work.Work]
    megabytes: int
    load: Load | None

    def measure(self, bench: Bench, subject: Subject, held: contextlib.ExitStack) -> Sample:
        work = self._prepared(bench, subject, held)
        if self.load is None:
            self._settle(bench, subject, held)
            return background_work.timed(work, bench.arguments.seconds).figures()
        writes, alone = self._start_writes(bench, subject, held, self.load)
        timing = background_work.timed(work, bench.arguments.seconds)
        writes.stop()
        return timing.figures() | writes.figures(alone, timing.work) | {"sync_max_us": writes.longest_us(timing.sync)}

    def _prepared(self, bench: Bench, subject: Subject, held: contextlib.ExitStack) -> tail_work.Work:
        """The data goes to a page-cache topic, because synced writes would start the pacing of an idle disk."""
        size = bench.size(self.megabytes)
        copies = self.work is CatchUp
        work = CatchUp(subject, bench.source(size)) if copies else self.work(subject, size, pair.PAGE_CACHE)
        work.prepare(held, bench.arguments.seconds)
        if bench.arguments.cold:
            page_cache.drop(subject.log_dirs[0].glob(f"{work.topic}-*/*.log"))
        return work


@dataclasses.dataclass
class _LimitedWork(_Work):
    """The broker runs in a new cgroup, which gets `limits`, the keys of io.max, when the preparation has ended."""

    limits: dict[str, int]

    @contextlib.contextmanager
    def _started(self, bench: Bench, kind: str) -> Iterator[Subject]:
        try:
            self._cgroup: Any = cgroups.Cgroup(io=True)
        except cgroups.Unavailable as problem:
            raise OSError(str(problem)) from None
        try:
            with bench.subjects.started(kind, self.needs, self._cgroup.runner()) as subject:
                yield subject
        finally:
            self._cgroup.remove()

    def _settle(self, bench: Bench, subject: Subject, held: contextlib.ExitStack) -> None:
        super()._settle(bench, subject, held)
        held.enter_context(self._cgroup.io_limited(subject.log_dirs[0].stat().st_dev, **self.limits))


@dataclasses.dataclass
class _Consumers(_Row):
    is_cached: bool

    def measure(self, bench: Bench, subject: Subject, held: contextlib.ExitStack) -> Sample:
        backlog = Backlog(subject, bench.size(_MODELLED_BACKLOG_MB if self.needs.disk == MODEL else _BACKLOG_MB))
        if self.is_cached:
            held.enter_context(page_cache.held(backlog.segments()))
        else:
            page_cache.drop(backlog.segments())
        writes, alone = self._start_writes(bench, subject, held, MANY)
        during, size = backlog.consume()
        writes.stop()
        return {"mb_per_s": size / 1e6 / (during.end - during.begin)} | writes.figures(alone, during)


class _Overwrite(_Row):
    def measure(self, bench: Bench, subject: Subject, held: contextlib.ExitStack) -> Sample:
        overwrite = Overwrite(subject)
        self._settle(bench, subject, held)
        return overwrite.run(max(bench.arguments.cycles, _MIN_CYCLES))


@dataclasses.dataclass
class _Join(_Row):
    load: Load

    def measure(self, bench: Bench, subject: Subject, held: contextlib.ExitStack) -> Sample:
        source = Source(subject.cluster, 1, bench.size(_JOIN_BACKLOG_MB))
        held.callback(source.close)
        replica, limit_s = CatchUp(subject, source), bench.arguments.join_seconds
        writes, alone = self._start_writes(bench, subject, held, self.load)
        with paced_load.running(_JOIN_LOAD, source.leader.port, source.topic, limit_s + 60, consume=False):
            began = time.monotonic()
            replica.start()
            while not (joined := source.is_in_sync(subject.broker.id)) and time.monotonic() < began + limit_s:
                time.sleep(_JOIN_POLL_S)
            during, copied = Span(began, time.monotonic()), replica.done_bytes()
            lag = source.stored_bytes() - copied
        writes.stop()
        seconds = during.end - during.begin
        sample = {"joined": int(joined), "join_s": seconds, "lag_mb": lag / 1e6, "mb_per_s": copied / 1e6 / seconds}
        return sample | writes.figures(alone, during)


def _work_case(name: str, kinds: tuple[str, ...], work_name: str, disk: str, load: Load | None) -> Case:
    work, large_mb, small_mb = WORKS[work_name]
    needs = dataclasses.replace(work.needs, disk=disk)
    return Case(name, kinds, _Work(needs, work, large_mb if disk in (OWN, XFS) else small_mb, load))


def disk_of(case: Case) -> str:
    return case.sample.needs.disk if isinstance(case.sample, _Row) else OWN


# Each suffix of a name has its load, and its kinds.
_BESIDE = {"idle": (None, _PELTONS), "2": (FEW, _PELTONS), "1000": (MANY, (*_PELTONS, "kafka"))}
WORK_CASES = [
    _work_case(f"{work}-{disk}-{suffix}", kinds, work, disk, load)
    for work in WORKS
    for disk in DISKS
    for suffix, (load, kinds) in _BESIDE.items()
]
IOPS_CASES = [
    _work_case(f"iops-{work}", ("pelton", "baseline", "kafka"), work, IOPS, STEADY) for work in ("catch-up", "deletion")
]
_LIMIT_BYTES = dict.fromkeys(["rbps", "wbps"], LIMIT_MB_PER_S * 1_000_000)
LIMIT_CASES = [
    Case(f"limit-{name}", _PELTONS, _LimitedWork(tail_work.Move.needs, tail_work.Move, WORKS["move"][1], load, limits))
    for name, load, limits in (
        ("bytes-2", FEW, _LIMIT_BYTES),
        ("bytes-1000", MANY, _LIMIT_BYTES),
        ("iops-1000", MANY, dict.fromkeys(["riops", "wiops"], 1500)),
    )
]
BACKLOG_CASES = [
    Case("backlog-cached", _PELTONS, _Consumers(Needs(), is_cached=True)),
    *(Case(f"backlog-cold-{disk}", _PELTONS, _Consumers(Needs(disk), is_cached=False)) for disk in DISKS),
]
OVERWRITE_CASES = [Case(f"overwrite-{disk}", _PELTONS, _Overwrite(Needs(disk))) for disk in (OWN, MODEL)]
JOIN_CASES = [
    Case(f"join-{load.records_per_s}", _PELTONS, _Join(Needs(SLOW, second_broker=True), load)) for load in (FEW, MANY)
]
# No name begins with another one, so that each can be selected alone.
CASES = [*WORK_CASES, *IOPS_CASES, *LIMIT_CASES, *BACKLOG_CASES, *OVERWRITE_CASES, *JOIN_CASES]
