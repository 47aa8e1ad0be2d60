"""Renders the results of bench/load/compare_latency as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, named_lines, render
from bench.load.suite import tail_rows

_BROKERS = {"kafka": "Apache Kafka", "pelton": "Pelton", "baseline": "Baseline"}
_LATENCY = {
    "p50_us": "p50, µs",
    "p99_us": "p99, µs",
    "p99.9_us": "p99.9, µs",
    "mb_per_s": "MB/s",
    "broker_cpu_s_per_gb": "broker CPU, s/GB",
}
_WORK = {
    "deleted_mb": "freed by retention, MB",
    "stored_mb": "size of the topic at the end, MB",
    "work_mb": "work done, MB",
    "work_s": "duration of the work, s",
}
_TITLES = {
    "steady": "20 MB/s",
    "ext4-steady": "20 MB/s on ext4 with a journal",
    "xfs-steady": "20 MB/s on XFS",
    "iops-steady": "20 MB/s on a disk with 3,000 IOPS",
    "heavy": "50 MB/s",
    "wide": "2 MB/s to 200 partitions",
    "light": "2 MB/s",
    "beside-bulk": "Beside a bulk producer",
    "beside-compaction": "Beside compaction",
    "beside-deletion": "Beside a deletion",
    "beside-move": "Beside a move between directories",
    "beside-replica": "Beside the copy of a replica",
    "saturated": "Saturated",
}


def _lines(metrics: dict[str, str]) -> list[tuple[str, str, str]]:
    return named_lines({case.name: _TITLES[case.name] for case in tail_rows.CASES}, metrics)


LATENCY_TABLE: Table = (_BROKERS | {"raw": "Raw floor"}, _lines(_LATENCY))
DURATION_TABLE: Table = (_BROKERS, _lines({"work_s": _WORK["work_s"]}))
_WORK_TABLE: Table = (_BROKERS, _lines(_WORK))


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = (
        f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}. "
        "A cell has the median of the rounds, and their range."
    )
    measured = {kind for kinds in document["summary"].values() for kind in kinds}
    tables: list[Table] = [
        ({kind: title for kind, title in columns.items() if kind in measured}, lines)
        for columns, lines in (LATENCY_TABLE, _WORK_TABLE)
    ]
    return render(document, versions, tables)
