"""The section `background`: the speed of background work, and the latency of writes beside it.

Each sample gets a new Pelton broker, so that no work or pacing carries over from the previous one."""

import contextlib
import dataclasses
import pathlib
import time
from collections.abc import Iterator, Sequence
from typing import Any

from bench.load.suite import background_work, background_writes, paced_load, servers
from bench.load.suite.background_backlog import Backlog
from bench.load.suite.background_goals import COMPACTION_KEEPS_UP, REPLICA_KEEPS_UP, AddedDelay
from bench.load.suite.background_overwrite import Overwrite
from bench.load.suite.background_work import CatchUp, Source, make_durable
from bench.load.suite.background_writes import FEW, MANY, Span
from bench.load.suite.case import BROKERS, PELTONS, Case, Sample
from bench.load.suite.context import MIB, Context, UnsupportedError
from bench.load.suite.disks import IOPS, MODEL, OWN, SLOW, XFS, Disks
from bench.load.suite.goals import Limit, Target
from bench.load.suite.paced_load import STEADY, Load
from bench.load.suite.subject import PROMPT_WORK, SHARED, Needs, Subject, quiet_cluster, started, warm_kafka
from bench.load.suite.work import Compaction, Deletion, Move, Work
from tests.support import cgroups, page_cache
from tests.support.cluster import BROKER

_PACED_OR_NOT = (*PELTONS, "unpaced")
_DISKS = {OWN: "", XFS: " on XFS", MODEL: " on a modelled disk"}
# Each kind of work has its class, and its size in MB on a real disk and on a slower one.
_WORKS: dict[str, tuple[type[Work], int, int]] = {
    "catch-up": (CatchUp, 600, 300),
    "compaction": (Compaction, 375, 190),
    "move": (Move, 600, 300),
    "deletion": (Deletion, 1000, 400),
}
# These delays count as part of the work, which may take less than 1 s.
_SHORT_DELAYS = dict.fromkeys(["log.segment.delete.delay.ms", "log.cleaner.backoff.ms"], 20)
_SOURCE_PARTITIONS = 4
_BACKLOG_MB, _MODELLED_BACKLOG_MB = 2400, 900
_JOIN_LOAD = Load(1, 50_000, 1000, 32 * MIB, has_retention=False, interval_ms=4)
_JOIN_BACKLOG_MB, _JOIN_LIMIT_S, _JOIN_POLL_S = 200, 30, 0.05
_OVERWRITE_CYCLES = 3
_LIMIT_MB_PER_S = 125


def _leader(context: Context, _folder: pathlib.Path, held: contextlib.ExitStack) -> Any:
    """This broker leads the topics that the measured brokers copy, and keeps them in memory."""
    node = servers.add_member(context.site(quiet_cluster), "pelton", PROMPT_WORK)
    return held.enter_context(contextlib.closing(node)).start()


def _source(context: Context, _folder: pathlib.Path, _held: contextlib.ExitStack, size: int) -> Source:
    return Source(context.site(_leader), _SOURCE_PARTITIONS, size)


def _size(context: Context, megabytes: int) -> int:
    return int(megabytes * context.pick(1_000_000, 250_000))


@dataclasses.dataclass
class _Row:
    """A row starts a broker on its disk for measure(). `held` closes before that broker stops."""

    needs: Needs

    def __call__(self, context: Context, kind: str) -> Sample:
        if kind == "kafka":
            context.site(quiet_cluster).configure(BROKER, context.site(warm_kafka).id, _SHORT_DELAYS)
        with self._started(context, kind) as subject, subject.awake(), contextlib.ExitStack() as held:
            return self.measure(context, subject, held)

    def measure(self, context: Context, subject: Subject, held: contextlib.ExitStack) -> Sample:
        raise NotImplementedError

    def _started(self, context: Context, kind: str) -> contextlib.AbstractContextManager[Subject]:
        return started(context, kind, self.needs, _SHORT_DELAYS)

    def _settle(self, context: Context, subject: Subject, held: contextlib.ExitStack) -> None:
        """Ends the preparation, which has run at the disk's full speed. A virtual disk can stall seconds after it."""
        make_durable(subject.log_dirs[0].parent)
        context.await_quiet()
        held.enter_context(context.site(Disks).limited(self.needs.disk))

    def _start_writes(
        self, context: Context, subject: Subject, held: contextlib.ExitStack, load: Load
    ) -> tuple[background_writes.Writes, Span]:
        """Ends the preparation, and returns when the load has run alone."""
        topic = background_writes.prepare(subject, load, held)
        self._settle(context, subject, held)
        writes = held.enter_context(background_writes.running(subject, load, topic))
        return writes, writes.run_alone(1)


@dataclasses.dataclass
class _Work(_Row):
    work: type[Work]
    megabytes: int
    load: Load

    def measure(self, context: Context, subject: Subject, held: contextlib.ExitStack) -> Sample:
        size = _size(context, self.megabytes)
        work = CatchUp(subject, context.site(_source, size)) if self.work is CatchUp else self.work(subject, size)
        work.prepare(held)
        writes, alone = self._start_writes(context, subject, held, self.load)
        timing = background_work.timed(work, context.sample_seconds(3, 3))
        writes.stop()
        return timing.figures() | writes.figures(alone, timing.work) | {"sync_max_us": writes.longest_us(timing.sync)}


@dataclasses.dataclass
class _LimitedWork(_Work):
    """The broker runs in a new cgroup, which gets `limits`, the keys of io.max, when the preparation has ended."""

    limits: dict[str, int]

    @contextlib.contextmanager
    def _started(self, context: Context, kind: str) -> Iterator[Subject]:
        try:
            self._cgroup: Any = cgroups.Cgroup(io=True)
        except cgroups.Unavailable as problem:
            raise UnsupportedError(str(problem)) from None
        try:
            with started(context, kind, self.needs, _SHORT_DELAYS, self._cgroup.runner()) as subject:
                yield subject
        finally:
            self._cgroup.remove()

    def _settle(self, context: Context, subject: Subject, held: contextlib.ExitStack) -> None:
        super()._settle(context, subject, held)
        held.enter_context(self._cgroup.io_limited(subject.log_dirs[0].stat().st_dev, **self.limits))


@dataclasses.dataclass
class _Consumers(_Row):
    is_cached: bool

    def measure(self, context: Context, subject: Subject, held: contextlib.ExitStack) -> Sample:
        backlog = Backlog(subject, _size(context, _MODELLED_BACKLOG_MB if self.needs.disk == MODEL else _BACKLOG_MB))
        if self.is_cached:
            held.enter_context(page_cache.held(backlog.segments()))
        else:
            page_cache.drop(backlog.segments())
        writes, alone = self._start_writes(context, subject, held, MANY)
        during, size = backlog.consume()
        writes.stop()
        return {"mb_per_s": size / 1e6 / (during.end - during.begin)} | writes.figures(alone, during)


class _Overwrite(_Row):
    def measure(self, context: Context, subject: Subject, held: contextlib.ExitStack) -> Sample:
        overwrite = Overwrite(subject)
        self._settle(context, subject, held)
        return overwrite.run(_OVERWRITE_CYCLES)


@dataclasses.dataclass
class _Join(_Row):
    load: Load

    def measure(self, context: Context, subject: Subject, held: contextlib.ExitStack) -> Sample:
        source = Source(context.site(_leader), 1, _size(context, _JOIN_BACKLOG_MB))
        held.callback(source.close)
        replica = CatchUp(subject, source)
        writes, alone = self._start_writes(context, subject, held, self.load)
        with paced_load.running(_JOIN_LOAD, source.leader.port, source.topic, _JOIN_LIMIT_S + 60, consume=False):
            began = time.monotonic()
            replica.start()
            while not (joined := source.is_in_sync(subject.broker.id)) and time.monotonic() < began + _JOIN_LIMIT_S:
                time.sleep(_JOIN_POLL_S)
            during, copied = Span(began, time.monotonic()), replica.done_bytes()
            lag = source.stored_bytes() - copied
        writes.stop()
        seconds = during.end - during.begin
        sample = {"joined": int(joined), "join_s": seconds, "lag_mb": lag / 1e6, "mb_per_s": copied / 1e6 / seconds}
        return sample | writes.figures(alone, during)


def _case(
    name: str, label: str, row: _Row, goals: Sequence[Any], kinds: tuple[str, ...] = _PACED_OR_NOT, extra: bool = True
) -> Case:
    shares, disk = (*SHARED, _leader, _source), row.needs.disk
    return Case(
        f"background-{name}", label, kinds, row, goals, extra=extra, shares=shares, disk=disk, waits_itself=True
    )


def _work(name: str, disk: str, load: Load) -> _Work:
    work, large_mb, small_mb = _WORKS[name]
    return _Work(dataclasses.replace(work.needs, disk=disk), work, large_mb if disk in (OWN, XFS) else small_mb, load)


def _speed(factor: float) -> Target:
    return Target("", "mb_per_s", factor, "unpaced", f"speed at least {factor} of that with pacing off", ">=")


def _beside(load: Load) -> str:
    return f"beside {load.records_per_s:,} writes per second"


def _work_cases() -> Iterator[Case]:
    for disk, where in _DISKS.items():
        for name in _WORKS:
            many = [_speed(0.5), AddedDelay("", 2, or_below_kafka=True)]
            label, kinds = f"{name}{where} {_beside(MANY)}", ("kafka", *_PACED_OR_NOT)
            yield _case(f"{name}-{disk}-1000", label, _work(name, disk, MANY), many, kinds, extra=disk != OWN)
            few = [_speed(0.4 if name == "deletion" else 0.7), AddedDelay("", 10)]
            yield _case(f"{name}-{disk}-2", f"{name}{where} {_beside(FEW)}", _work(name, disk, FEW), few)
    below_kafka = Target("", "p99_us", 1, "kafka", "p99 below Apache Kafka's", "<")
    for name in ("catch-up", "deletion"):
        label = f"{name} beside 20 MB/s on a disk with 3,000 IOPS"
        yield _case(f"iops-{name}", label, _work(name, IOPS, STEADY), [below_kafka], BROKERS)


def _other_cases() -> Iterator[Case]:
    p99 = Limit("", "p99_us", 15_000, "µs", text="the producer's p99 at most 15 ms")
    speed = Limit("", "mb_per_s", 0.65 * _LIMIT_MB_PER_S, "MB/s", ">=", "at least 0.65 of the limit")
    rates = dict.fromkeys(["rbps", "wbps"], _LIMIT_MB_PER_S * 1_000_000)
    for name, limit, load, limits, goals in (
        ("bytes-2", f"{_LIMIT_MB_PER_S} MB/s", FEW, rates, [p99, speed]),
        ("bytes-1000", f"{_LIMIT_MB_PER_S} MB/s", MANY, rates, [p99, speed]),
        ("iops-1000", "1,500 IOPS", MANY, dict.fromkeys(["riops", "wiops"], 1500), [p99]),
    ):
        row = _LimitedWork(Move.needs, Move, _WORKS["move"][1], load, limits)
        yield _case(f"limit-{name}", f"move in a cgroup with {limit} {_beside(load)}", row, goals)
    reads = [p99, _speed(0.7)]
    yield _case("backlog-cached", "8 consumers of a cached backlog", _Consumers(Needs(), is_cached=True), reads)
    for disk, where in _DISKS.items():
        label = f"8 consumers of a cold backlog{where}"
        yield _case(f"backlog-cold-{disk}", label, _Consumers(Needs(disk), is_cached=False), reads)
    for disk in (OWN, MODEL):
        label = f"a compacted topic that is overwritten at 50 MB/s{_DISKS[disk]}"
        yield _case(f"overwrite-{disk}", label, _Overwrite(Needs(disk)), [COMPACTION_KEEPS_UP])
    for load in (FEW, MANY):
        label, join = f"a new replica on a slow disk {_beside(load)}", _Join(Needs(SLOW, second_broker=True), load)
        yield _case(f"join-{load.records_per_s}", label, join, [REPLICA_KEEPS_UP])


CASES = [*_work_cases(), *_other_cases()]
