"""The measured writes of the section `background`, and their latency within spans of time."""

import contextlib
import dataclasses
import math
import time
from collections.abc import Iterator

from bench.load.suite import paced_load, work
from bench.load.suite.case import Sample
from bench.load.suite.context import MIB
from bench.load.suite.paced_load import Load
from bench.load.suite.subject import Subject

# These loads have one partition, so that all their writes reach the same shard.
FEW = Load(1, 2, 1000, 1024 * MIB, has_retention=False, interval_ms=500)
MANY = Load(1, 1000, 1000, 1024 * MIB, has_retention=False)
_LIMIT_S = 600
# The first write creates the journal, and the latency without the work omits it.
_FIRST_WRITE_S = 0.2
# With few writes, the work starts this long before one of them, so that even short work meets a write.
_AHEAD_S = 0.05
_JOURNAL_WARM_UP_BYTES = 20_000_000


@dataclasses.dataclass(frozen=True)
class Span:
    """These are times of time.monotonic(), which is the clock of paced_load too."""

    begin: float
    end: float


class Writes:
    """A running load. Its figures are available after stop()."""

    def __init__(self, load: Load, client: paced_load.Client) -> None:
        self._interval_s, self._client = load.interval_ms / 1000, client
        self._started = time.monotonic()
        self._trace: list[list[int]] = []
        client.begin()

    def run_alone(self, seconds: float) -> Span:
        """Waits for at least `seconds`, until shortly before a write."""
        until = self._started + math.ceil((seconds + _AHEAD_S) / self._interval_s) * self._interval_s - _AHEAD_S
        time.sleep(max(until - time.monotonic(), 0))
        return Span(self._started + _FIRST_WRITE_S, time.monotonic())

    def stop(self) -> None:
        time.sleep(2 * _AHEAD_S)
        self._trace = self._client.end()["trace_us"]

    def figures(self, alone: Span, during: Span) -> Sample:
        latencies = latencies_us(self._trace, during)
        return {
            "p50_us": percentile(latencies, 50),
            "p99_us": percentile(latencies, 99),
            "max_us": latencies[-1],
            "alone_p99_us": percentile(latencies_us(self._trace, alone), 99),
            "writes": len(latencies),
        }

    def longest_us(self, span: Span) -> float:
        return latencies_us(self._trace, span)[-1]


def latencies_us(trace: list[list[int]], span: Span) -> list[int]:
    """Returns the sorted latencies of the writes that were due in the span, or else that of the nearest write."""
    begin_us, end_us = span.begin * 1e6, span.end * 1e6
    within = sorted(latency for due, latency in trace if begin_us <= due <= end_us)
    return within or [min(trace, key=lambda write: abs(write[0] - end_us))[1]]


def percentile(ordered: list[int], rank: int) -> int:
    return ordered[math.ceil(len(ordered) * rank / 100) - 1]


def prepare(subject: Subject, load: Load, held: contextlib.ExitStack) -> str:
    """Returns the load's topic. A new Pelton broker grows its journal first, unless the load would not make it grow."""
    topic = subject.new_topic(load)
    held.callback(subject.discard_topic, topic)
    if load is not FEW and not subject.is_shared:
        work.fill(subject.broker.port, topic, load.partitions, _JOURNAL_WARM_UP_BYTES, records_per_batch=8)
    return topic


@contextlib.contextmanager
def running(subject: Subject, load: Load, topic: str) -> Iterator[Writes]:
    """FEW and MANY are timed until the acknowledgement, and other loads until the delivery."""
    consume = load not in (FEW, MANY)
    with paced_load.running(load, subject.broker.port, topic, _LIMIT_S, consume, trace=True) as client:
        yield Writes(load, client)
