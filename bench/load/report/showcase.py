"""Selects the README's headline figures and chart from the runs of compare_latency and compare_cluster."""

from bench.load.report.charts import Chart
from bench.load.report.manual import Document
from bench.load.suite import tail_rows, zone_rows
from bench.load.suite.paced_load import STEADY, Load
from bench.load.suite.tail_work import CatchUp

# These are the cases that the README shows, by comparison.
LOADS = {"latency": tail_rows.HEADLINE_LOADS, "cluster": zone_rows.HEADLINE_LOADS}


def _rate(load: Load) -> str:
    return f"{load.bytes_per_s / 1e6:g} MB/s" if load.bytes_per_s >= 1e6 else f"{load.records_per_s} records/s"


_ONE = f"One broker, {_rate(STEADY)}"
_THREE = {row: f"Three replicas, {_rate(load)}" for row, load in zone_rows.HEADLINE_LOADS.items()}
HEADING = "From producer to consumer"
# Each figure has a row, a metric, a label and a unit.
FIGURES = [
    ("steady", "p50_us", f"{_ONE}: median", "µs"),
    ("steady", "p99_us", f"{_ONE}: p99", "µs"),
    ("steady", "broker_cpu_s_per_gb", f"{_ONE}: broker CPU", "s/GB"),
    *(
        (row, metric, f"{label}: {rank}", "µs")
        for row, label in _THREE.items()
        for metric, rank in (("p50_us", "median"), ("p99_us", "p99"))
    ),
]
REPLICAS = (
    f"The replicas are {zone_rows.ZONES_US / 1000:g} ms of round trip apart, and share one disk. "
    "Apache Kafka is short of CPU with three brokers."
)
RECOVERY_ROW = "beside-replica"
RECOVERY = (
    "Pelton paces the recovery of replicas to protect synced writes: "
    f"a copy of {CatchUp.size / 1e6:g} MB is in sync after"
)
CHART_FILE = "performance-defaults.svg"
CHART = Chart(
    "p99 latency from producer to consumer, in microseconds",
    "Each broker's defaults",
    [
        *(
            (row, "p99_us", f"One broker, {_rate(load)}, {load.partitions} partitions")
            for row, load in tail_rows.HEADLINE_LOADS.items()
        ),
        *((row, "p99_us", label) for row, label in _THREE.items()),
    ],
    logarithmic=True,
)


def chart_document(comparisons: dict[str, Document]) -> Document:
    """Returns the run of compare_latency, with the replicated cases of compare_cluster if it has been published."""
    runs = {name: comparisons[name] for name in LOADS if name in comparisons}
    shown = {name: run["summary"].keys() & LOADS[name] for name, run in runs.items()}
    versions = dict.fromkeys(run["machine"]["pelton"] for name, run in runs.items() if shown[name])
    return {
        "machine": runs["latency"]["machine"] | {"pelton": " and ".join(versions)},
        "summary": {row: run["summary"][row] for name, run in runs.items() for row in shown[name]},
    }


def require_rounds(name: str, document: Document) -> None:
    """Raises ValueError unless both brokers have enough rounds in the comparison's cases that the README shows."""
    samples, needed = document["samples"], tail_rows.HEADLINE_ROUNDS
    if few := [
        row for row in LOADS.get(name, ()) if any(len(samples[row][kind]) < needed for kind in ("pelton", "kafka"))
    ]:
        raise ValueError(f"the README needs {needed} rounds of {', '.join(few)}; run compare_{name} without --rounds")
