"""Renders the results of bench/load/compare_share_groups as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, render
from bench.load.suite.share_rows import MEMBERS

_BROKERS = {"kafka": "Apache Kafka", "pelton": "Pelton"}
_DRAIN_METRICS = {
    "cpu_ns_per_record": "Broker CPU per record delivered and accepted (synced), ns",
    "records_per_s": "Records per second",
    "records_per_fetch": "Records per ShareFetch",
}
TABLES: list[Table] = [
    (
        _BROKERS,
        [
            (f"members-{members}", metric, f"{label}: {members} member{'s' if members > 1 else ''}")
            for metric, label in _DRAIN_METRICS.items()
            for members in MEMBERS
        ],
    ),
    (
        _BROKERS,
        [
            ("produce-to-consumer", "p50_us", "Producer to share consumer (synced), p50, µs"),
            ("produce-to-consumer", "p99_us", "Producer to share consumer (synced), p99, µs"),
            ("produce-to-consumer", "accepted_p50_us", "ShareAcknowledge (synced), p50, µs"),
        ],
    ),
]


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = (
        f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}. "
        '"Synced" means that both brokers have `flush.messages=1` on the data topic and on `__share_group_state`: a '
        "record is on disk before it is delivered, and its acceptance is on disk before it is confirmed."
    )
    return render(document, versions, TABLES)
