"""The targets of bench/load/compare_background. All compare the medians of the rounds."""

import dataclasses
from typing import Any

from bench.load.suite import background_overwrite, background_rows
from bench.load.suite.goals import Limit, Verdict, beside_limit
from bench.load.suite.results import short, value
from bench.load.suite.tail_goals import Ratio

_OF_BASELINE, _OF_UNPACED = 2.5, 0.5
_OVERWRITTEN_MB_PER_S = background_overwrite.BYTES_PER_S / 1e6


@dataclasses.dataclass
class BusySpeed:
    """The speed beside many writes must reach the lower of two limits. Without a baseline, only one of them counts."""

    row: str

    def judge(self, results: dict[str, Any]) -> Verdict | None:
        ours, unpaced, old = (value(results, self.row, kind, "mb_per_s") for kind in ("pelton", "unpaced", "baseline"))
        if ours is None or not (unpaced or old):
            return None
        sides = [(unpaced, _OF_UNPACED, "that with pacing off"), (old, _OF_BASELINE, "the baseline's")]
        ratios = [(ours / theirs, factor, whose) for theirs, factor, whose in sides if theirs]
        measured = ", ".join(f"{beside_limit(ratio, factor)} times {whose}" for ratio, factor, whose in ratios)
        text = f"speed at least {_OF_UNPACED} of that with pacing off, or {_OF_BASELINE} times the baseline's"
        return Verdict(self.row, text, measured, any(ratio >= factor for ratio, factor, _ in ratios))


@dataclasses.dataclass
class AddedDelay:
    """The writes' p99 during the work may exceed that before the work by `limit_ms`."""

    row: str
    limit_ms: float
    or_below_kafka: bool = False

    def judge(self, results: dict[str, Any]) -> Verdict | None:
        during, alone = (value(results, self.row, "pelton", metric) for metric in ("p99_us", "alone_p99_us"))
        if during is None or alone is None:
            return None
        added_ms = (during - alone) / 1000
        text = f"p99 at most {self.limit_ms:g} ms higher than without the work"
        measured = f"{beside_limit(added_ms, self.limit_ms)} ms: {short(during)} against {short(alone)} µs"
        reached = added_ms <= self.limit_ms
        if self.or_below_kafka:
            text += ", or below Apache Kafka's"
            if kafka := value(results, self.row, "kafka", "p99_us"):
                measured += f"; Apache Kafka has {short(kafka)} µs"
                reached = reached or during < kafka
        return Verdict(self.row, text, measured, reached)


class KeepsUp:
    """Pelton must keep up if it does so with pacing off."""

    def __init__(self, row: str) -> None:
        self.row = row

    def judge(self, results: dict[str, Any]) -> Verdict | None:
        ours, unpaced = (self._outcome(results, kind) for kind in ("pelton", "unpaced"))
        if ours is None or unpaced is None:
            return None
        measured = f"{ours[1]}; with pacing off, {unpaced[1]}"
        return Verdict(self.row, "keeps up if it does with pacing off", measured, ours[0] or not unpaced[0])

    def _outcome(self, results: dict[str, Any], kind: str) -> tuple[bool, str] | None:
        """Returns whether this kind keeps up, and the figures that show it."""
        raise NotImplementedError


class CompactionKeepsUp(KeepsUp):
    """The topic may grow by 1/10 of the produced bytes, and a broker must not keep up by slowing the producer."""

    def _outcome(self, results: dict[str, Any], kind: str) -> tuple[bool, str] | None:
        growth, rate = (value(results, self.row, kind, metric) for metric in ("growth_mb_per_s", "produced_mb_per_s"))
        if growth is None or rate is None:
            return None
        keeps_up = growth <= 0.1 * _OVERWRITTEN_MB_PER_S and rate >= 0.95 * _OVERWRITTEN_MB_PER_S
        return keeps_up, f"it grows by {growth:.1f} of {rate:.1f} MB/s"


class ReplicaKeepsUp(KeepsUp):
    def _outcome(self, results: dict[str, Any], kind: str) -> tuple[bool, str] | None:
        joined, seconds = (value(results, self.row, kind, metric) for metric in ("joined", "join_s"))
        if joined is None or seconds is None:
            return None
        return joined == 1, f"it {'joins' if joined == 1 else 'has not joined'} after {short(seconds)} s"


def _speed(row: str, factor: float, other: str) -> Ratio:
    whose = "that with pacing off" if other == "unpaced" else "the baseline's"
    return Ratio(row, "mb_per_s", factor, other, f"speed at least {factor} of {whose}", ">=")


def _of_work(row: str) -> list[Any]:
    if row.endswith("-idle"):
        return [Ratio(row, "mb_per_s", 1, "baseline", "pacing off no slower than the baseline", ">=", ours="unpaced")]
    if row.endswith("-2"):
        return [_speed(row, 0.4 if row.startswith("deletion") else 0.7, "unpaced"), AddedDelay(row, 10)]
    return [BusySpeed(row), AddedDelay(row, 2, or_below_kafka=True)]


def _p99(row: str) -> Limit:
    return Limit(row, "p99_us", 15_000, "µs", text="the producer's p99 at most 15 ms")


def _of_limit(row: str) -> list[Any]:
    speed = Limit(row, "mb_per_s", 0.65 * background_rows.LIMIT_MB_PER_S, "MB/s", ">=", "at least 0.65 of the limit")
    return [_p99(row), speed] if row.startswith("limit-bytes") else [_p99(row)]


def _of_backlog(row: str) -> list[Any]:
    return [_p99(row), _speed(row, 0.7, "unpaced"), _speed(row, 0.7, "baseline")]


GOALS = [
    *(goal for case in background_rows.WORK_CASES for goal in _of_work(case.name)),
    *(Ratio(case.name, "p99_us", 1, "kafka", "p99 below Apache Kafka's", "<") for case in background_rows.IOPS_CASES),
    *(goal for case in background_rows.LIMIT_CASES for goal in _of_limit(case.name)),
    *(goal for case in background_rows.BACKLOG_CASES for goal in _of_backlog(case.name)),
    *(CompactionKeepsUp(case.name) for case in background_rows.OVERWRITE_CASES),
    *(ReplicaKeepsUp(case.name) for case in background_rows.JOIN_CASES),
]
