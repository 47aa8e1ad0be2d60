"""Renders the results of bench/load/compare_cores as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, render
from bench.load.suite import core_rows

_METRICS = [
    {"usable_cores": "usable cores (upper bound)", "follower_usable_cores": "usable cores of the follower"},
    {"mb_per_s": "MB/s", "logins_per_s": "logins per second"},
    {"cpu_s_per_gb": "broker CPU, s/GB", "cpu_us_per_login": "broker CPU per login, µs"},
]
TABLES: list[Table] = [
    (
        {"kafka": "Apache Kafka", "pelton": "Pelton"},
        [(case.name, name, f"`{case.name}`: {label}") for case in core_rows.CASES for name, label in metrics.items()],
    )
    for metrics in _METRICS
]
_PACING_TABLE: Table = (
    {"pelton": "Pelton", "unpaced": "Pacing off"},
    [("tiered-uploads", "mb_per_s", "`tiered-uploads`: MB/s")],
)


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    has_unpaced = "unpaced" in document["summary"].get("tiered-uploads", {})
    return render(document, versions, [*TABLES, _PACING_TABLE] if has_unpaced else TABLES)
