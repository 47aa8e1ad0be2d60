"""Renders the results of bench/load/compare_volume as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, render

_BROKERS = {"kafka": "Apache Kafka", "pelton": "Pelton", "baseline": "Baseline"}
_METRICS = [
    {"p50_us": "p50, µs", "p99_us": "p99, µs", "p99.9_us": "p99.9, µs"},
    {
        "writes_per_1000_requests": "writes of the volume per 1,000 requests",
        "written_mb_per_s": "written to the volume, MB/s",
        "journal_rounds_per_s": "journal rounds per second",
    },
    {
        "writer_mb_per_s": "speed of the large writer, MB/s",
        "longest_gap_us": "longest pause of its consumer, µs",
        "failed_commits": "failed offset commits",
    },
    {"recovery_s": "until the latency meets its target, s"},
    {
        "mount_s": "new mount, s",
        "metadata_s": "from the start until Metadata, s",
        "partition_s": "from Metadata until a requested partition is served, s",
        "all_open_s": "from the start until the last log is open, s",
    },
]


def markdown(document: Document) -> str:
    machine, summary = document["machine"], document["summary"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    columns = {kind: title for kind, title in _BROKERS.items() if any(kind in kinds for kinds in summary.values())}
    tables = [
        (columns, [(case, metric, f"`{case}`: {label}") for case in summary for metric, label in metrics.items()])
        for metrics in _METRICS
    ]
    return render(document, versions, tables)
