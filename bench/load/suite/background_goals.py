"""The targets of the section `background` that are no plain limit or ratio."""

import dataclasses
from collections.abc import Callable
from typing import Any

from bench.load.suite import background_overwrite
from bench.load.suite.goals import Verdict, beside_limit
from bench.load.suite.results import short, value

_OVERWRITTEN_MB_PER_S = background_overwrite.BYTES_PER_S / 1e6


@dataclasses.dataclass
class AddedDelay:
    """The writes' p99 during the work may exceed that before the work by `limit_ms`."""

    row: str
    limit_ms: float
    or_below_kafka: bool = False

    @property
    def text(self) -> str:
        alternative = ", or below Apache Kafka's" if self.or_below_kafka else ""
        return f"p99 at most {self.limit_ms:g} ms higher than without the work{alternative}"

    def judge(self, results: dict[str, Any]) -> Verdict | None:
        during, alone = (value(results, self.row, "pelton", metric) for metric in ("p99_us", "alone_p99_us"))
        if during is None or alone is None:
            return None
        added_ms = (during - alone) / 1000
        measured = f"{beside_limit(added_ms, self.limit_ms)} ms: {short(during)} against {short(alone)} µs"
        reached = added_ms <= self.limit_ms
        if self.or_below_kafka and (kafka := value(results, self.row, "kafka", "p99_us")):
            measured += f"; Apache Kafka has {short(kafka)} µs"
            reached = reached or during < kafka
        return Verdict(self.row, self.text, measured, reached)


@dataclasses.dataclass
class KeepsUp:
    """`outcome` receives the figures of `metrics`, and returns whether a broker keeps up, and what shows that."""

    row: str
    metrics: tuple[str, str]
    outcome: Callable[[float, float], tuple[bool, str]]
    text: str = "keeps up if it does with pacing off"

    def judge(self, results: dict[str, Any]) -> Verdict | None:
        sides = [(self.row, "pelton"), (self.row, "unpaced")]
        figures = [[value(results, *side, metric) for metric in self.metrics] for side in sides]
        if any(None in each for each in figures):
            return None
        ours, unpaced = (self.outcome(*each) for each in figures)
        return Verdict(self.row, self.text, f"{ours[1]}; with pacing off, {unpaced[1]}", ours[0] or not unpaced[0])


def _compaction(growth: float, rate: float) -> tuple[bool, str]:
    """The topic may grow by 1/10 of the produced bytes, and a broker must not keep up by slowing the producer."""
    keeps_up = growth <= 0.1 * _OVERWRITTEN_MB_PER_S and rate >= 0.95 * _OVERWRITTEN_MB_PER_S
    return keeps_up, f"it grows by {growth:.1f} of {rate:.1f} MB/s"


def _replica(joined: float, seconds: float) -> tuple[bool, str]:
    return joined == 1, f"it {'joins' if joined == 1 else 'has not joined'} after {short(seconds)} s"


COMPACTION_KEEPS_UP = KeepsUp("", ("growth_mb_per_s", "produced_mb_per_s"), _compaction)
REPLICA_KEEPS_UP = KeepsUp("", ("joined", "join_s"), _replica)
