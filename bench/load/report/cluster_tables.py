"""Renders the results of bench/load/compare_cluster as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, render

_TABLE: Table = (
    {"kafka": "Apache Kafka", "pelton": "Pelton"},
    [
        *(
            (case + suffix, metric, f"{durability}: {label}")
            for suffix, durability in (("", "Page cache"), ("-synced", "Synced"))
            for case, metric, label in (
                ("produce", "cpu_s_per_gb", "CPU of all brokers, s per GB produced"),
                ("produce", "mb_per_s", "throughput, MB/s"),
                ("latency", "p50_us", "producer to consumer, p50, µs"),
                ("latency", "p99_us", "producer to consumer, p99, µs"),
            )
        ),
        ("shutdown", "stall_ms", "Longest producer stall in a controlled shutdown, ms"),
        ("kill", "stall_ms", "Longest producer stall after `kill -9`, ms"),
        ("idle", "cpu_ms_per_s", "Idle CPU of all brokers with 10,000 partitions, ms per s"),
        ("truncation", "truncated_ms", "A former leader truncates 10,000 replicas, ms"),
        ("truncation", "in_sync_ms", "The same until all are back in the ISR, ms"),
        ("truncation", "cpu_us_per_replica", "The former leader's CPU per replica, µs"),
    ],
)
TABLES = [_TABLE]


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    if document["settings"]["quick"]:
        versions += " In this quick run, the idle cluster and the truncation have 1,000 partitions."
    return render(document, versions, TABLES)
