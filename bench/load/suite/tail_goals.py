"""The targets of bench/load/compare_latency. All compare the medians of the rounds."""

import dataclasses
from typing import Any

from bench.load.suite import tail_rows
from bench.load.suite.goals import COMPARE, Verdict, beside_limit
from bench.load.suite.results import short, value

_LIGHT = "light"


@dataclasses.dataclass
class Ratio:
    """The figure of the kind `ours` divided by that of the kind `other`, in the same case or in `other_row`."""

    row: str
    metric: str
    factor: float
    other: str
    text: str
    relation: str = "<="
    other_row: str = ""
    ours: str = "pelton"

    def judge(self, results: dict[str, Any]) -> Verdict | None:
        ours = value(results, self.row, self.ours, self.metric)
        theirs = value(results, self.other_row or self.row, self.other, self.metric)
        if ours is None or not theirs:
            return None
        unit = " µs" if self.metric.endswith("_us") else ""
        measured = f"{beside_limit(ours / theirs, self.factor)} times: {short(ours)} against {short(theirs)}{unit}"
        # The raw broker has no background work, so the load alone is the floor of the latency beside that work.
        floor = value(results, _LIGHT if unit and self.row.startswith("beside-") else self.row, "raw", self.metric)
        if floor:
            measured += f"; the raw floor is {short(floor)}{unit}"
        if floor and floor > ours:
            measured += "; the raw broker did worse than Pelton, so its figure is no true floor"
        # A broker must not reach a target by postponing the work.
        unfinished = results[self.row][self.ours].get("work_finished", {}).get("min") == 0
        if unfinished:
            measured += "; the background work did not finish"
        reached = COMPARE[self.relation](ours / theirs, self.factor) and not unfinished
        return Verdict(self.row, self.text, measured, reached)


def _of_case(row: str) -> list[Ratio]:
    if row.startswith("beside-") and row != "beside-bulk":
        return []  # The targets for this work are those of compare_background, which also judge its speed.
    found = []
    if row.endswith("steady") or row == "wide":
        found += [Ratio(row, "p99_us", 1.25, "baseline", "p99 at most 1.25 times the baseline's")]
    if row in ("steady", "ext4-steady", "xfs-steady"):
        found += [Ratio(row, "p99.9_us", 1 / 2, "kafka", "p99.9 at most 1/2 of Apache Kafka's")]
    elif row == "heavy":
        found += [Ratio(row, "p99_us", 1 / 2, "kafka", "p99 at most 1/2 of Apache Kafka's")]
    elif row == "beside-bulk":
        found += [
            Ratio(row, "p99_us", 2, "pelton", "p99 at most 2 times that without the work", other_row=_LIGHT),
            Ratio(row, "p99_us", 1, "kafka", "p99 below Apache Kafka's", "<"),
        ]
    if row == "saturated":
        found += [Ratio(row, "mb_per_s", 0.9, "baseline", "throughput at most 10% below the baseline's", ">=")]
    else:
        found += [Ratio(row, "p50_us", 1.1, "baseline", "p50 at most 10% above the baseline's")]
    return [*found, Ratio(row, "broker_cpu_s_per_gb", 1.2, "baseline", "CPU per GB at most 20% above the baseline's")]


GOALS = [goal for case in tail_rows.CASES for goal in _of_case(case.name)]
