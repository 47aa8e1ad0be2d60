"""Renders the results of bench/load/compare_background as Markdown, for the terminal and the performance report."""

from collections.abc import Sequence

from bench.load.report.client_tables import Document, Table, render
from bench.load.suite import background_rows
from bench.load.suite.client_rows import Case

_KINDS = {"pelton": "Pelton", "unpaced": "Pacing off", "baseline": "Baseline", "kafka": "Apache Kafka"}
_SPEED = {"mb_per_s": "MB/s"}
_LATENCY = {"p50_us": "p50, µs", "p99_us": "p99, µs", "max_us": "maximum, µs", "alone_p99_us": "p99 alone, µs"}
_OVERWRITE = {
    "produced_mb_per_s": "produced, MB/s",
    "peak_mb": "peak size, MB",
    "final_mb": "final size, MB",
    "growth_mb_per_s": "growth, MB/s",
}
_JOIN = {"joined": "joined the ISR (1) or not (0)", "join_s": "time waited, s", "lag_mb": "lag at the end, MB"}
_TABLES: list[tuple[Sequence[Case], dict[str, str]]] = [
    (background_rows.WORK_CASES, _SPEED),
    (background_rows.WORK_CASES, _LATENCY | {"sync_max_us": "maximum during the final sync, µs"}),
    (background_rows.IOPS_CASES, _SPEED | _LATENCY),
    (background_rows.LIMIT_CASES, _SPEED | _LATENCY),
    (background_rows.BACKLOG_CASES, _SPEED | _LATENCY),
    (background_rows.OVERWRITE_CASES, _OVERWRITE),
    (background_rows.JOIN_CASES, _JOIN | _SPEED | {"p99_us": _LATENCY["p99_us"]}),
]


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = (
        f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}. "
        "A cell has the median of the rounds, and their range."
    )
    tables: list[Table] = []
    for cases, metrics in _TABLES:
        measured = {kind for case in cases for kind in document["summary"].get(case.name, {})}
        lines = [(case.name, name, f"`{case.name}`: {text}") for case in cases for name, text in metrics.items()]
        tables.append(({kind: title for kind, title in _KINDS.items() if kind in measured}, lines))
    return render(document, versions, tables)
