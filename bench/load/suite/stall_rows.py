"""The cases and targets of bench/load/compare_stalls: long work beside a small producer on an unrelated topic."""

import argparse
import contextlib
import functools
import pathlib
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import baseline, goals, measure, paced_load
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import Context, UnsupportedError
from bench.load.suite.stall_activities import ACTIVITIES, Activity
from bench.load.suite.stall_subject import PROBE, SHARDS, Subject

_SMALL_PRODUCER = paced_load.Load(SHARDS, 1000 * SHARDS, 100, segment_bytes=0, has_retention=False)
_LIMIT_S = 600
# A broker is quiet when it uses less than this share of a core for one interval.
_QUIET_SHARE, _QUIET_INTERVAL_S, _MAX_QUIET_WAIT_S = 0.25, 0.1, 10


def add_options(parser: argparse.ArgumentParser) -> None:
    text = "where the brokers keep their data; the default is build/bench, and a tmpfs is much faster"
    parser.add_argument("--work-dir", type=pathlib.Path, metavar="PATH", help=text)
    baseline.add_options(parser)


class Subjects:
    """Starts one broker for each kind, which all cases share."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, arguments: argparse.Namespace) -> None:
        self._work_dir, self._cleanup, self._arguments = work_dir, cleanup, arguments
        self._subjects: dict[str, Subject] = {}

    def running(self, kind: str) -> Subject:
        if kind not in self._subjects:
            binary, overrides = baseline.binary(self._arguments, kind), baseline.overrides(self._arguments, kind)
            self._subjects[kind] = Subject(self._work_dir / kind, binary, overrides)
            self._cleanup.callback(self._subjects[kind].broker.close)
        if not self._subjects[kind].broker.alive():
            self._subjects[kind].start()
        return self._subjects[kind]


def _await_quiet(subject: Subject) -> None:
    for _ in range(int(_MAX_QUIET_WAIT_S / _QUIET_INTERVAL_S)):
        before = subject.broker.cpu_seconds()
        time.sleep(_QUIET_INTERVAL_S)
        if subject.broker.cpu_seconds() - before < _QUIET_SHARE * _QUIET_INTERVAL_S:
            return


@contextlib.contextmanager
def _measured(subject: Subject, sample: Sample) -> Iterator[None]:
    """The duration is that of the block. The other figures also cover the work that the broker does after it."""
    with paced_load.running(_SMALL_PRODUCER, subject.port, PROBE, _LIMIT_S, consume=False) as producer:
        _await_quiet(subject)
        subject.timer.reset()
        producer.begin()
        time.sleep(0.01)  # The producer reads its input once in each millisecond.
        (_, steal_before), started = measure.machine_cpu(), time.monotonic()
        yield
        duration_s = time.monotonic() - started
        _await_quiet(subject)
        stolen_cores = (measure.machine_cpu()[1] - steal_before) / (time.monotonic() - started)
        report = producer.end()
    try:
        sample["longest_iteration_ms"] = subject.timer.longest_ms()
    except UnsupportedError as reason:
        print(f"The CPU time of iterations is not measured: {reason}", flush=True)
    sample["longest_stall_ms"] = report["latency_us"]["max"] / 1000
    sample |= {"duration_ms": 1000 * duration_s, "stolen_cores": round(stolen_cores, 2)}


def _sample(activity: Activity, context: Context, kind: str) -> Sample:
    subjects: Any = context.pair
    subject = subjects.running(kind)
    sample: Sample = {}
    try:
        activity(subject, lambda: _measured(subject, sample))
    except (AssertionError, OSError) as problem:
        if subject.broker.alive():
            raise
        raise AssertionError(f"the broker has ended: {problem}\n{subject.broker.log_tail()}") from None
    return sample


def _goals_of(case: str) -> list[Any]:
    limits: list[Any] = [
        goals.Limit(case, "longest_iteration_ms", 5, "ms", text="no iteration above 5 ms of CPU time"),
        goals.Limit(case, "longest_stall_ms", 20, "ms", text="no stall above 20 ms"),
    ]
    duration = goals.Target(case, "duration_ms", 1.5, "baseline", "at most 1.5 times the baseline's duration")
    return limits if case in ("idle", "periodic-jobs") else [*limits, duration]


CASES = [Case(name, ("pelton", "baseline"), functools.partial(_sample, each)) for name, each in ACTIVITIES.items()]
GOALS = [goal for case in CASES for goal in _goals_of(case.name)]
