"""Renders the results of bench/load/compare_shards as Markdown, for the terminal and the performance report."""

from collections.abc import Collection

from bench.load.report.client_tables import Document, Table, named_lines, render
from bench.load.suite import shard_rows

_BROKERS = {"kafka": "Apache Kafka", "pelton": "Pelton", "baseline": "Baseline"}
_METRICS = [
    {"cpu_us_per_operation": "broker CPU per operation, µs", "cpu_ms_per_s": "broker CPU, ms/s"},
    {"switches_per_operation": "thread switches per operation", "switches_per_s": "thread switches per second"},
    {"usable_cores": "usable cores (upper bound)"},
    {"p50_us": "p50, µs", "p99_us": "p99, µs"},
]
_LOADS = {
    "session": "A consumer with a fetch session",
    "no-session": "A consumer without a fetch session",
    "share": "A share consumer",
    "produce": "A producer",
    "offset-commit": "Offset commits",
    "heartbeat": "Heartbeats",
    "transaction": "Transactions",
    "idle": "No clients",
}


def _title(case: str) -> str:
    load, _, size = case.removeprefix("replicas-").rpartition("-")
    if load == "fan-out":
        return f"{size} consumers of one partition"
    return f"{_LOADS[load]}, " + (f"{size} shards" if size.isdecimal() else f"3 brokers with {size} numbers of shards")


def _tables(cases: Collection[str], kinds: Collection[str]) -> list[Table]:
    columns = {kind: title for kind, title in _BROKERS.items() if kind in kinds}
    return [(columns, named_lines({case: _title(case) for case in cases}, metrics)) for metrics in _METRICS]


TABLES = _tables([case.name for case in shard_rows.CASES], _BROKERS)


def markdown(document: Document) -> str:
    """The lines follow the measured cases, because --shards changes their names."""
    machine, summary = document["machine"], document["summary"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    return render(document, versions, _tables(summary, {kind for kinds in summary.values() for kind in kinds}))
