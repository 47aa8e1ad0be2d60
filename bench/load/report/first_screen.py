"""Renders the first screen of the README. A claim on speed appears only if every published round shows it."""

from collections.abc import Iterator, Sequence

from bench.load.report import metrics, overview, tables
from bench.load.report.overview import FAILOVER_ROW, LOCAL_ROW, PERCENTILES, REPLICAS_ROW, VOLUME_ROW
from bench.load.report.tables import Document, paragraph
from bench.load.suite import perf_test_rows
from bench.load.suite.results import short, value

_MIGRATION = (
    "**A move in and out, one broker at a time.** Pelton [joins](docs/migration.md#a-cluster) a running Apache Kafka "
    "cluster, and uses the same files and clients."
)
_METHOD = (
    "Latency runs from producer to consumer on one machine. As is their default, Pelton syncs before it acknowledges "
    "and Apache Kafka does not ([method and ranges](docs/performance.md))."
)
_PLACES = {LOCAL_ROW: "on a local disk", VOLUME_ROW: "on a modelled cloud volume", REPLICAS_ROW: "with three replicas"}
# The sentence on Apache Kafka has a phrase if that broker is ahead in one of the phrase's rows.
_KAFKA_AHEAD = [
    ("in median latency on a slow disk", "p50_us", [VOLUME_ROW]),
    (
        "in a single producer's throughput",
        "mb_per_s",
        ["defaults-produce", *(case.name for case in perf_test_rows.CASES)],
    ),
    (
        "in the speed of background work",
        "mb_per_s",
        [f"background-{work}-own-1000" for work in ("catch-up", "compaction", "move", "deletion")],
    ),
]


def text(document: Document) -> str:
    claims = [_tail_claim(document), _failover_claim(document), _MIGRATION]
    notes = [_METHOD, _kafka_ahead(document)]
    head = ["Milliseconds", "Pelton", "Apache Kafka", "Difference"]
    return (
        "".join(paragraph(f"- {claim}", "  ") + "\n" for claim in claims if claim)
        + f"\n{overview.chart_link(document, 'docs/')}{tables.figures_text(head, list(_rows(document)))}\n"
        + paragraph(" ".join(filter(None, notes)))
        + "\n"
    )


def _is_lower(document: Document, row: str, metric: str) -> bool:
    compared = overview.to_kafka(document, row, metric)
    return compared is not None and compared.verdict == metrics.LESS and not tables.is_short_of_cores(document, row)


def _tail_claim(document: Document) -> str:
    if not (places := [place for row, place in _PLACES.items() if _is_lower(document, row, "p99_us")]):
        return ""
    return (
        "**Durable writes with a lower tail.** Pelton's synced writes have a lower p99 latency than Apache Kafka's "
        f"unsynced ones {_enumerated(places)}."
    )


def _failover_claim(document: Document) -> str:
    if not _is_lower(document, FAILOVER_ROW, "leader_ms"):
        return ""
    seconds = float(f"{value(document['summary'], FAILOVER_ROW, 'pelton', 'leader_ms') / 1000:.2g}")
    return f"**[Failover](docs/failover.md) in about {seconds:g} s** after a broker's process crashes."


def _rows(document: Document) -> Iterator[list[str]]:
    labels = overview.latency_labels(document)
    for row in _PLACES:
        if row in labels:
            yield _row(document, row, f"{labels[row]}: median / p99", list(PERCENTILES))
    if document["summary"].get(FAILOVER_ROW):
        yield _row(document, FAILOVER_ROW, overview.FAILOVER_LABEL, ["leader_ms"])


def _row(document: Document, row: str, label: str, names: Sequence[str]) -> list[str]:
    def milliseconds(kind: str, metric: str) -> str:
        figure = value(document["summary"], row, kind, metric)
        return tables.NOT_MEASURED if figure is None else str(short(figure / (1000 if metric.endswith("_us") else 1)))

    def difference(metric: str) -> str:
        compared = overview.to_kafka(document, row, metric)
        return "" if compared is None else compared.short if compared.verdict else "similar"

    figures = (" / ".join(milliseconds(kind, metric) for metric in names) for kind in ("pelton", "kafka"))
    return [label + tables.limits(document, row), *figures, " / ".join(map(difference, names))]


def _kafka_ahead(document: Document) -> str:
    if not (behind := {(row, metric) for row, metric, _ in overview.behind(document)}):
        return ""
    phrases = [phrase for phrase, metric, rows in _KAFKA_AHEAD if any((row, metric) in behind for row in rows)]
    where = _enumerated(phrases or ["in a few figures"])
    return f"Apache Kafka is [ahead](docs/performance.md#where-pelton-is-behind) {where}."


def _enumerated(items: Sequence[str]) -> str:
    return " and ".join(filter(None, [", ".join(items[:-1]), items[-1]]))
