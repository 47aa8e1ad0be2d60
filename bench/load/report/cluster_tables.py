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
_ZONE_BROKERS = {"kafka": "Apache Kafka", "pelton": "Pelton", "baseline": "Baseline", "raw": "Raw program"}
_ZONE_ROWS = [
    *(
        (case, metric, f"{load}: {label}")
        for case, load in (
            ("zones-single", "2 ms apart, 50 records a second"),
            ("zones-light", "2 ms apart, 1,000 requests and 2 MB a second"),
            ("zones-heavy", "2 ms apart, 1,000 requests and 10 MB a second"),
            ("zones-no-delay", "No delay, 1,000 requests and 2 MB a second"),
        )
        for metric, label in (("p50_us", "p50, µs"), ("p99_us", "p99, µs"), ("cores", "cores of all brokers"))
    ),
    ("zones-distant", "mb_per_s", "20 ms apart, one partition: throughput, MB/s"),
]
TABLES = [_TABLE, (_ZONE_BROKERS, _ZONE_ROWS)]


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    if document["settings"]["quick"]:
        versions += " In this quick run, the idle cluster and the truncation have 1,000 partitions."
    kinds = {kind for kinds in document["summary"].values() for kind in kinds}
    zone_brokers = {kind: title for kind, title in _ZONE_BROKERS.items() if kind in kinds}
    return render(document, versions, [_TABLE, (zone_brokers, _ZONE_ROWS)])
