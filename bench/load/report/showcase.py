"""Selects the README's chart and three figures, for which each broker has its default durability."""

import dataclasses

from bench.load.report.charts import Chart
from bench.load.report.manual import Document
from bench.load.suite.paced_load import HEAVY, LIGHT, STEADY, WIDE, Load

CHART = "performance-defaults.svg"
_NOTE = "Each broker's defaults"


@dataclasses.dataclass(frozen=True)
class Showcase:
    document: Document
    heading: str  # The first cell of the table.
    figures: list[tuple[str, str, str, str]]  # Each figure has a row, a metric, a label and a unit.
    chart: Chart


def choose(main_run: Document, comparisons: dict[str, Document]) -> Showcase:
    """Uses the run of compare_latency, or the main run if none has been published."""
    return _of_latency_run(comparisons["latency"]) if "latency" in comparisons else _of_main_run(main_run)


def _describe(load: Load) -> str:
    return f"{load.bytes_per_s / 1e6:g} MB/s, {load.partitions} partitions"


def _of_latency_run(document: Document) -> Showcase:
    loads = {"light": LIGHT, "steady": STEADY, "heavy": HEAVY, "wide": WIDE}
    return Showcase(
        document,
        f"{_describe(STEADY)}, with retention",
        [
            ("steady", "p50_us", "Median latency from producer to consumer", "µs"),
            ("steady", "p99_us", "p99 latency from producer to consumer", "µs"),
            ("steady", "broker_cpu_s_per_gb", "Broker CPU", "s/GB"),
        ],
        Chart(
            "p99 latency from producer to consumer, in microseconds",
            _NOTE,
            [(row, "p99_us", _describe(load)) for row, load in loads.items()],
        ),
    )


def _of_main_run(document: Document) -> Showcase:
    return Showcase(
        document,
        "Measurement",
        [
            ("sustained", "consumed_p50_us", "Median latency at 20 MB/s with retention", "µs"),
            ("sustained", "consumed_p99_us", "p99 latency at 20 MB/s with retention", "µs"),
            ("defaults-produce", "cpu_s_per_gb", "Broker CPU with Kafka's producer perf tool", "s/GB"),
        ],
        Chart(
            "Microseconds from producer to consumer",
            _NOTE,
            [
                ("defaults-latency", "end_to_end_us", "Single records, mean"),
                ("sustained", "consumed_p50_us", "20 MB/s, median"),
                ("sustained", "consumed_p99_us", "20 MB/s, p99"),
                ("sustained", "consumed_p99.9_us", "20 MB/s, p99.9"),
            ],
        ),
    )
