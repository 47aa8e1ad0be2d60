"""Renders the results of bench/load/compare_coordinators as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, render
from bench.load.suite.goals import KAFKA_SHORT_BACKOFF

_JOIN_METRICS = {
    "cpu_ms_to_target": "broker CPU until it has the new epoch, ms",
    "cpu_ms_to_stable": "broker CPU until the group is stable, ms",
    "longest_stall_ms": "longest request of another client, ms",
}
TABLES: list[Table] = [
    (
        {"kafka": "Apache Kafka", KAFKA_SHORT_BACKOFF: "Apache Kafka, 1 ms backoff", "pelton": "Pelton", "raw": "Raw"},
        [
            ("transactions-1", "transactions_per_s", "Transactions per second, 1 producer"),
            ("transactions-16", "transactions_per_s", "Transactions per second, 16 producers"),
            ("commit-to-consumer", "p50_us", "Commit to consumer, p50, µs"),
            ("commit-to-consumer", "p99_us", "Commit to consumer, p99, µs"),
            ("commit-to-consumer", "commits", "Commits timed per round"),
        ],
    ),
    (
        {"kafka": "Apache Kafka", "pelton": "Pelton"},
        [
            (case, metric, f"A member joins {members} others: {label}")
            for case, members in (("join-large", "1,000"), ("join-small", "100"))
            for metric, label in _JOIN_METRICS.items()
        ],
    ),
]


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = (
        f"Pelton {machine['pelton']}, franz-go {machine['franz_go']} and Apache Kafka {machine['apache_kafka']} on "
        f"Java {machine['java']}."
    )
    if document["settings"]["quick"]:
        versions += " In this quick run, the groups have 1/10 of the stated sizes."
    return render(document, versions, TABLES)
