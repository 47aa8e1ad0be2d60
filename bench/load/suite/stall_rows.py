"""The section `stalls`: long work beside a small producer on an unrelated topic."""

import contextlib
import functools
import time
from collections.abc import Iterator

from bench.load.suite import paced_load
from bench.load.suite.case import PELTONS, Case, Sample
from bench.load.suite.context import Context, UnsupportedError
from bench.load.suite.goals import Limit
from bench.load.suite.stall_activities import ACTIVITIES, Activity
from bench.load.suite.stall_subject import PROBE, SHARDS, GrowingBroker

_SMALL_PRODUCER = paced_load.Load(SHARDS, 1000 * SHARDS, 100, segment_bytes=0, has_retention=False)
_LIMIT_S = 600
# A broker is quiet when it uses less than this share of a core for one interval.
_QUIET_SHARE, _QUIET_INTERVAL_S, _MAX_QUIET_WAIT_S = 0.25, 0.1, 10


def _await_quiet(subject: GrowingBroker) -> None:
    for _ in range(int(_MAX_QUIET_WAIT_S / _QUIET_INTERVAL_S)):
        before = subject.broker.cpu_seconds()
        time.sleep(_QUIET_INTERVAL_S)
        if subject.broker.cpu_seconds() - before < _QUIET_SHARE * _QUIET_INTERVAL_S:
            return


@contextlib.contextmanager
def _measured(subject: GrowingBroker, sample: Sample) -> Iterator[None]:
    """The duration is that of the block. The other figures also cover the work that the broker does after it."""
    with paced_load.running(_SMALL_PRODUCER, subject.port, PROBE, _LIMIT_S, consume=False) as producer:
        _await_quiet(subject)
        subject.timer.reset()
        producer.begin()
        time.sleep(0.01)  # The producer reads its input once in each millisecond.
        started = time.monotonic()
        yield
        duration_s = time.monotonic() - started
        _await_quiet(subject)
        report = producer.end()
    try:
        sample["longest_iteration_ms"] = subject.timer.longest_ms()
    except UnsupportedError as reason:
        print(f"The CPU time of iterations is not measured: {reason}", flush=True)
    sample["longest_stall_ms"] = report["latency_us"]["max"] / 1000
    sample["duration_ms"] = 1000 * duration_s


def _sample(activity: Activity, context: Context, kind: str) -> Sample:
    subject = context.site(GrowingBroker, kind)
    if not subject.broker.alive():
        subject.start()
    sample: Sample = {}
    try:
        activity(subject, lambda: _measured(subject, sample))
    except (AssertionError, OSError) as problem:
        if subject.broker.alive():
            raise
        raise AssertionError(f"the broker has ended: {problem}\n{subject.broker.log_tail()}") from None
    return sample


def _case(name: str, activity: Activity) -> Case:
    goals = [
        Limit("", "longest_iteration_ms", 5, "ms", text="no iteration above 5 ms of CPU time"),
        Limit("", "longest_stall_ms", 20, "ms", text="no stall above 20 ms"),
    ]
    sample, label = functools.partial(_sample, activity), name.replace("-", " ")
    return Case(f"stalls-{name}", label, PELTONS, sample, goals, shares=(GrowingBroker,), waits_itself=True)


CASES = [_case(name, activity) for name, activity in ACTIVITIES.items()]
