"""Renders the results of bench/load/compare_tiered as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, render

_TABLE: Table = (
    {"kafka": "Apache Kafka", "pelton": "Pelton", "raw": "Raw download"},
    [
        ("read", "mb_per_s", "Remote read, MB/s"),
        ("read", "cpu_s_per_gb", "CPU of the broker or the download, s/GB"),
        ("read", "cpu_of_store_s_per_gb", "CPU of the store, s/GB"),
        ("tail", "p99_us", "Tail consumer beside that reader, p99, µs"),
        ("tail", "mb_per_s", "Remote read beside the tail consumer, MB/s"),
        ("replica-1x", "in_sync_ms", "New replica in sync, 16 remote segments, ms"),
        ("replica-10x", "in_sync_ms", "New replica in sync, 160 remote segments, ms"),
        ("partitions-100", "downloads_per_byte", "One consumer of 100 partitions, downloads of each byte"),
        ("partitions-100", "mb_per_s", "One consumer of 100 partitions, MB/s"),
        ("partitions-1000", "downloads_per_byte", "One consumer of 1,000 partitions, downloads of each byte"),
        ("partitions-1000", "mb_per_s", "One consumer of 1,000 partitions, MB/s"),
    ],
)
_SHARDS: Table = (
    {f"{count}-shards": f"{count} shards" for count in (8, 64, 192)},
    [("shards", "mb_per_s", "Remote read of one partition, MB/s")],
)
TABLES = [_TABLE]


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    return render(document, versions, [*TABLES, _SHARDS])
