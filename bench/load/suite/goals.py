"""What must be reached: the one place where figures are judged. A goal looks at the results of all rows and gives a
verdict, or None when what it needs was not measured.

Three figures are no loads and have tests of their own: 100,000 waiting fetches (tests/sim/waiting_fetches_test.cc), no
payload through user space with kernel TLS (tests/ktls_vm), and cancelling timers (bench/micro)."""

import dataclasses
import operator
from typing import Any

from bench.load.suite.results import WORST_CASES, value

COMPARE = {"<": operator.lt, "<=": operator.le, ">=": operator.ge}
# This sample belongs to no row.
IN_GUEST = "kernel-tls-in-a-guest"
REACHED, MISSED = "reached", "**missed**"


@dataclasses.dataclass
class Verdict:
    row: str
    goal: str
    measured: str
    reached: bool


def beside_limit(figure: float, limit: float) -> str:
    """Returns the figure with 3 significant digits, or with more if rounding would take it to or past the limit."""
    rounded = [float(f"{figure:.{digits}g}") for digits in range(3, 7)]
    shown = next((each for each in rounded if (each - limit) * (figure - limit) > 0), rounded[-1])
    return f"{shown:,.15g}"


@dataclasses.dataclass
class Limit:
    """Pelton's own figure against a number."""
    row: str
    metric: str
    limit: float
    unit: str
    relation: str = "<="
    text: str = ""

    def judge(self, results):
        got = value(results, self.row, "pelton", self.metric)
        if got is None:
            return None
        return Verdict(self.row, self.text or f"{self.metric} {self.relation} {self.limit:g} {self.unit}",
                       f"{beside_limit(got, self.limit)} {self.unit}", COMPARE[self.relation](got, self.limit))


@dataclasses.dataclass
class AgainstBest:
    """One kind's figure divided by the lowest of several others, all of which must have been measured. The verdict
    also has the raw program's ratio, which explains a miss but never changes the target."""
    row: str
    metric: str
    relation: str
    factor: float
    text: str
    others: tuple
    ours: str = "pelton"

    def judge(self, results):
        ours, *theirs = (value(results, self.row, kind, self.metric) for kind in (self.ours, *self.others))
        if ours is None or not all(theirs):
            return None
        ratio = ours / min(theirs)
        measured, raw = f"{beside_limit(ratio, self.factor)} times", value(results, self.row, "raw", self.metric)
        if raw is not None and "raw" not in self.others:
            bound = "ceiling" if self.relation == ">=" else "floor"
            measured += f"; the raw {bound} is {raw / min(theirs):.3g} times"
        return Verdict(self.row, self.text, measured, COMPARE[self.relation](ratio, self.factor))


@dataclasses.dataclass
class Growth:
    """Pelton's figure in one row divided by its figure in a smaller row."""
    row: str
    smaller_row: str
    metric: str
    factor: float
    text: str

    def judge(self, results):
        large, small = (value(results, row, "pelton", self.metric) for row in (self.row, self.smaller_row))
        if large is None or not small:
            return None
        ratio = large / small
        return Verdict(self.row, self.text, f"{beside_limit(ratio, self.factor)} times", ratio <= self.factor)


@dataclasses.dataclass
class Target:
    """Pelton's figure divided by that of another kind in the same row has this relation to `factor`."""
    row: str
    metric: str
    factor: float
    other: str
    text: str
    relation: str = "<="

    def judge(self, results):
        return AgainstBest(self.row, self.metric, self.relation, self.factor, self.text, (self.other,)).judge(results)


# These are the targets of the main run. Each case of the other sections has its own.
GOALS: list[Any] = [
    Target("defaults-produce", "cpu_s_per_gb", 0.4, "kafka", "CPU at most 0.4 of Apache Kafka's"),
    Target("defaults-latency", "end_to_end_us", 0.6, "kafka", "mean latency at most 0.6 of Apache Kafka's"),
    Target("produce", "cpu_s_per_gb", 1 / 4, "kafka", "CPU at most 1/4 of Apache Kafka's"),
    Target("keyed", "cpu_us_per_record", 1 / 5, "kafka", "CPU at most 1/5 of Apache Kafka's"),
    *(Target(row, "cpu_s_per_gb", 1 / part, "kafka", f"CPU at most 1/{part} of Apache Kafka's")
      for row, part in (("consume", 4), ("produce-tls", 3), ("consume-tls", 2))),
    Target("flat-fetch-1m-tls", "cpu_s_per_gb", 1.15, "raw", "CPU at most 1.15 times raw"),
    Limit(IN_GUEST, "of_raw_kernel_tls", 1.1, "times", text="instructions at most 1.1 times raw kernel TLS"),
    *(Target(row, "mb_per_s", 1, "kafka", "throughput at least Apache Kafka's", ">=")
      for row in ("produce", "consume", "flat-fetch-1m")),
    *(Target(row, "mb_per_s", times, "kafka", f"throughput at least {times} times Apache Kafka's", ">=")
      for row, times in (("produce-synced", 3), ("flat-synced-16x16", 8))),
    Target("latency", "consumed_p50_us", 1 / 2, "kafka", "p50 at most 1/2 of Apache Kafka's"),
    Target("latency-synced", "consumed_p50_us", 1.2, "raw", "p50 at most 1.2 times raw"),
    *(Target(row, "consumed_p99_us", 1 / 3, "kafka", "p99 at most 1/3 of Apache Kafka's")
      for row in ("latency", "fan-out-50")),
    Limit("start-1000", "start_ms", 100, "ms", text="first response within 100 ms"),
    Limit("idle", "rss_mib", 12, "MiB", text="resident memory at most 12 MiB"),
    Limit("overload", "goodput_of_peak", 0.9, "of the peak", ">=", "throughput at least 0.9 of the peak"),
    Limit("overload", "rss_mib_max", 96, "MiB", text="resident memory at most 96 MiB"),
]


def split(rows):
    """The rows that a goal needs, and the others, each in their order."""
    needed = {goal.row for goal in GOALS}
    return [row for row in rows if row.name in needed], [row for row in rows if row.name not in needed]


def judge(results, goals=GOALS):
    return [verdict for goal in goals if (verdict := goal.judge(results)) is not None]


def outcome(goal: Any, rounds: list[dict]) -> str:
    """Judges each of the single_rounds(). One round suffices to miss a worst case, or to count instructions."""
    reached = [verdict.reached for each in rounds if (verdict := goal.judge(each))]
    if len(reached) < 2 and goal.row != IN_GUEST:
        return "1 round"
    if any(reached) and not all(reached) and getattr(goal, "metric", None) not in WORST_CASES:
        return f"uncertain: reached in {sum(reached)} of {len(reached)} rounds"
    return REACHED if all(reached) else MISSED
