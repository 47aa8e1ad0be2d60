"""Renders the results of bench/load/compare_clients as Markdown, for the terminal and the performance report."""

import textwrap
from typing import Any

from bench.load.report.tables import rounds
from bench.load.suite import client_rows
from bench.load.suite.results import short, value

Document = dict[str, Any]
# A table has its column titles by kind, and its lines as case, metric and label.
Table = tuple[dict[str, str], list[tuple[str, str, str]]]

_CLIENTS = {"pelton": "Pelton", "librdkafka": "librdkafka", "franz-go": "franz-go", "java": "Java", "raw": "Raw"}
_TABLES: list[Table] = [
    (
        _CLIENTS,
        [
            ("client-produce", "cpu_ns_per_record", "Producer CPU per record, ns"),
            ("client-produce", "records_per_s", "Produced records per second"),
            ("client-produce", "allocations_per_record", "Allocations per record"),
            ("client-latency", "ack_p50_us", "Send to acknowledgement, p50, µs"),
            ("client-latency", "ack_p99_us", "Send to acknowledgement, p99, µs"),
            ("client-consume", "cpu_ns_per_record", "Consumer CPU per record, ns"),
            ("client-consume", "records_per_s", "Consumed records per second"),
            ("client-consume-lz4", "cpu_ns_per_record", "Consumer CPU per record with lz4, ns"),
        ],
    ),
    (
        {str(count): f"{count:,} partitions" for count in (client_rows.FEW, client_rows.MANY)},
        [("client-partitions", "cpu_ns_per_record", "Pelton's producer CPU per record, 10 active partitions, ns")],
    ),
    (
        {backend: backend for backend in client_rows.BACKENDS},
        [
            ("backend-produce", "cpu_s_per_gb", "Broker CPU to produce, batches of 15 KiB, s/GB"),
            ("backend-produce-128k", "cpu_s_per_gb", "Broker CPU to produce, batches of 127 KiB, s/GB"),
            ("backend-fetch-1m", "cpu_s_per_gb", "Broker CPU to fetch, responses of 1 MiB, s/GB"),
            ("backend-fetch-4k", "cpu_s_per_gb", "Broker CPU to fetch, responses of 4 KiB, s/GB"),
        ],
    ),
]


def markdown(document: Document) -> str:
    machine = document["machine"]
    versions = (
        f"Pelton {machine['pelton']}, librdkafka {machine['librdkafka']}, franz-go {machine['franz_go']} and Apache "
        f"Kafka's clients {machine['apache_kafka']} on Java {machine['java']}."
    )
    return render(document, versions, _TABLES)


def named_lines(titles: dict[str, str], metrics: dict[str, str]) -> list[tuple[str, str, str]]:
    """Returns a line for each metric of each case. `titles` has the cases' plain names."""
    return [
        (case, metric, f"{title} (`{case}`): {label}")
        for case, title in titles.items()
        for metric, label in metrics.items()
    ]


def render(document: Document, versions: str, tables: list[Table]) -> str:
    """Returns the setup, the tables, the targets and the failed samples of any comparison."""
    machine, settings = document["machine"], document["settings"]
    setup = (
        f"These figures come from `{settings['command']}` with {rounds(settings)}, on "
        f"{machine['cores']} cores of {machine['processor']} and Linux {machine['kernel']}. The versions are {versions}"
    )
    lines = [textwrap.fill(setup, 120, break_on_hyphens=False)]
    for columns, rows in tables:
        cells = [[label, *(_cell(document, case, kind, metric) for kind in columns)] for case, metric, label in rows]
        lines += _table(["Measurement", *columns.values()], [row for row in cells if any(row[1:])])
    verdicts = [
        [f"`{goal['row']}`", goal["goal"], goal["measured"], "reached" if goal["reached"] else "**missed**"]
        for goal in document["goals"]
    ]
    lines += _table(["Case", "Target", "Measured", "Result"], verdicts)
    lines += _table(["Failed sample"], [[failure.splitlines()[0]] for failure in document["failures"]])
    return "\n".join(lines) + "\n"


def _table(head: list[str], rows: list[list[str]]) -> list[str]:
    lines = [f"| {' | '.join(cells)} |" for cells in (head, *rows)]
    return ["", lines[0], "|---" * len(head) + "|", *lines[1:]] if rows else []


def _cell(document: Document, case: str, kind: str, metric: str) -> str:
    compared = value(document["summary"], case, kind, metric)
    if compared is None:
        return ""
    rounds = document["summary"][case][kind][metric]
    spread = f" ({_number(rounds['min'])}–{_number(rounds['max'])})" if rounds["min"] != rounds["max"] else ""
    return _number(compared) + spread


def _number(number: float) -> str:
    """Unlike short(), this does not round a few allocations in a million records to 0."""
    return f"{number:.1e}" if 0 < number < 0.001 else str(short(number))
