"""Renders the results of bench/load/compare_security as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, render
from bench.load.suite.goals import QUOTA_MB_PER_S, WITH_ACLS, WITHOUT_ACLS

TABLES: list[Table] = [
    (
        {WITHOUT_ACLS: "No authorizer", WITH_ACLS: "10,000 ACLs"},
        [
            ("acl-produce-small", "cpu_us_per_request", "Broker CPU per Produce request of 100 bytes, µs"),
            ("acl-produce", "cpu_us_per_request", "Broker CPU per Produce request of 15 KiB, µs"),
            ("acl-fetch-small", "cpu_us_per_request", "Broker CPU per Fetch response of 1 KiB, µs"),
            ("acl-fetch", "cpu_us_per_request", "Broker CPU per Fetch response of 1 MiB, µs"),
        ],
    ),
    (
        {"pelton": "Pelton"},
        [
            ("quota", "mb_per_s", f"Rate of 8 producers under one quota of {QUOTA_MB_PER_S} MB/s, MB/s"),
            ("quota", "burst_mb", "Data accepted in the 3 s before that measurement, MB"),
            ("quota", "other_p99_before_us", "Another user's produce to consume, p99, before, µs"),
            ("quota", "other_p99_during_us", "Another user's produce to consume, p99, during, µs"),
        ],
    ),
    (
        {"kafka": "Apache Kafka", "pelton": "Pelton"},
        [
            (f"login-scram-{bits}", "cpu_us_per_login", f"Broker CPU per connection with a SCRAM-SHA-{bits} login, µs")
            for bits in (256, 512)
        ],
    ),
]


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = f"Pelton {machine['pelton']} and Apache Kafka {machine['apache_kafka']} on Java {machine['java']}."
    if document["settings"]["quick"]:
        versions += " In this quick run, the quota is measured for 4 s and Apache Kafka is not warm."
    return render(document, versions, TABLES)
