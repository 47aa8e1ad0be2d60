"""Selects the README's headline figures and chart from a run of compare_latency."""

from bench.load.report.charts import Chart
from bench.load.report.manual import Document
from bench.load.suite.paced_load import STEADY, Load
from bench.load.suite.tail_rows import HEADLINE_LOADS, HEADLINE_ROUNDS


def _describe(load: Load) -> str:
    return f"{load.bytes_per_s / 1e6:g} MB/s, {load.partitions} partitions"


HEADING = f"{_describe(STEADY)}, with retention"
# Each figure has a row, a metric, a label and a unit.
FIGURES = [
    ("steady", "p50_us", "Median latency from producer to consumer", "µs"),
    ("steady", "p99_us", "p99 latency from producer to consumer", "µs"),
    ("steady", "broker_cpu_s_per_gb", "Broker CPU", "s/GB"),
]
CHART_FILE = "performance-defaults.svg"
CHART = Chart(
    "p99 latency from producer to consumer, in microseconds",
    "Each broker's defaults",
    [(row, "p99_us", _describe(load)) for row, load in HEADLINE_LOADS.items()],
    logarithmic=True,
)


def require_rounds(document: Document) -> None:
    """Raises ValueError unless both brokers have enough rounds in every case that the README shows."""
    samples = document["samples"]
    if few := [
        row for row in HEADLINE_LOADS if any(len(samples[row][kind]) < HEADLINE_ROUNDS for kind in ("pelton", "kafka"))
    ]:
        raise ValueError(
            f"the README needs {HEADLINE_ROUNDS} rounds of {', '.join(few)}; run compare_latency without --rounds"
        )
