"""Renders the results of bench/load/compare_cores as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, named_lines, render
from bench.load.suite import core_rows

_METRICS = [
    {"usable_cores": "usable cores (upper bound)", "follower_usable_cores": "usable cores of the follower"},
    {"mb_per_s": "MB/s", "logins_per_s": "logins per second"},
    {"cpu_s_per_gb": "broker CPU, s/GB", "cpu_us_per_login": "broker CPU per login, µs"},
]
_UPLOADS = {"tiered-uploads": "Tiered uploads", "uploads-beside-deletion": "Tiered uploads beside a deletion"}
_TITLES = {
    "produce": "Produce",
    **{f"large-{codec}": f"Large {codec} batches" for codec in ("gzip", "snappy", "lz4", "zstd")},
    "topic-zstd": "Recompression with zstd",
    "tls-consumers": "Consumers over TLS",
    "one-partition-plain": "Produce to one partition",
    "one-partition-tls": "Produce to one partition over TLS",
    "login-tls": "TLS handshakes",
    "login-scram": "SCRAM logins",
    "compaction": "Compaction",
    "recovery": "Recovery after a crash",
    **_UPLOADS,
    "replication-tls": "Replication over TLS",
    "two-shards-gzip": "Large gzip batches on 2 shards",
}
TABLES: list[Table] = [
    (
        {"kafka": "Apache Kafka", "pelton": "Pelton"},
        named_lines({case.name: _TITLES[case.name] for case in core_rows.CASES}, metrics),
    )
    for metrics in _METRICS
]
_PACING_TABLE: Table = ({"pelton": "Pelton", "unpaced": "Pacing off"}, named_lines(_UPLOADS, {"mb_per_s": "MB/s"}))


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    has_unpaced = any("unpaced" in kinds for kinds in document["summary"].values())
    return render(document, versions, [*TABLES, _PACING_TABLE] if has_unpaced else TABLES)
