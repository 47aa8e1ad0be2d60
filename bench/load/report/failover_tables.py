"""Renders the results of bench/load/compare_failover as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, render

_TABLE: Table = (
    {"off": "Session timeout", "pelton": "Fast failover", "short": "Fast failover, session of 3 s"},
    [
        ("kill", "leader_ms", "Stall after `kill -9` of the leader, ms"),
        ("kill", "follower_ms", "Stall after `kill -9` of a follower, ms"),
        ("kill", "java_ms", "Stall of a default Java producer that writes to both partitions, ms"),
        ("kill", "return_ms", "From the kill until the restarted broker is unfenced, ms"),
        ("silence", "follower_ms", "Stall after a follower falls silent, ms"),
    ],
)


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    return render(document, versions, [_TABLE])
