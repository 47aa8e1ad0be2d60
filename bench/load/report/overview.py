"""Selects the figures of the README and docs/performance.md from the published results, and renders them."""

from collections.abc import Iterable, Iterator

from bench.load.report import charts, metrics, tables
from bench.load.report.metrics import METRICS
from bench.load.report.tables import Document, paragraph, version
from bench.load.suite import sections
from bench.load.suite.machine import DEFAULT_DIRTY_EXPIRY
from bench.load.suite.results import short, value

# A figure has a row, a metric and a label.
Figure = tuple[str, str, str]

# A published main run must have these figures.
REQUIRED = [
    ("produce", "cpu_s_per_gb", "Broker CPU to produce 1 GB (Kafka's perf tool, page cache)"),
    ("produce-synced", "mb_per_s", "Synced produce throughput (Kafka's perf tool, 1 producer)"),
    ("flat-fetch-1m", "mb_per_s", "Fetch throughput (1 MiB responses, page cache)"),
    ("latency", "consumed_p99_us", "p99 latency from producer to consumer (page cache)"),
    ("idle", "rss_mib", "Resident memory when idle (Kafka with a 1 GiB heap)"),
]
_GAINS = [
    ("flat-synced-16x16", "mb_per_s", "Synced produce throughput (16 producers, 16 partitions)"),
    ("start-1000", "start_ms", "Startup with 1,000 partitions"),
    ("defaults-produce", "cpu_s_per_gb", "Broker CPU to produce 1 GB (each broker's own defaults)"),
    ("defaults-produce", "mb_per_s", "Produce throughput (each broker's own defaults)"),
    ("defaults-latency", "end_to_end_us", "Mean latency of single records (each broker's own defaults)"),
    ("replicas-produce", "cpu_s_per_gb", "CPU of three brokers to produce 1 GB (page cache)"),
    ("tiered-read", "mb_per_s", "Remote read from tiered storage"),
]
_PERCENTILES = {"p50_us": "median", "p99_us": "p99"}
# These are the rows of the README, with their labels and metrics.
_HEADLINES = {
    "paced-steady": ("One broker on a local disk, 20 MB/s, with fast retention", _PERCENTILES),
    "volume-load-1000x10": ("1,000 partitions on a modelled cloud volume, 10 MB/s", _PERCENTILES),
    "replicas-zones-single": ("Three replicas 2 ms apart, 50 records/s", _PERCENTILES),
    "failover-kill": ("Stall after `kill -9` of the leader", {"leader_ms": "median"}),
}
CHART_FILE = "performance-defaults.svg"
CHART = charts.Chart(
    "p99 latency from producer to consumer, in milliseconds",
    "Each broker's defaults",
    [
        ("paced-steady", "p99_us", "One broker, 20 MB/s, 8 partitions"),
        ("paced-heavy", "p99_us", "One broker, 50 MB/s, 16 partitions"),
        ("paced-wide", "p99_us", "One broker, 2 MB/s, 200 partitions"),
        ("volume-load-1000x10", "p99_us", "Modelled volume, 1,000 partitions"),
        ("replicas-zones-single", "p99_us", "Three replicas, 50 records/s"),
        ("replicas-zones-heavy", "p99_us", "Three replicas, 10 MB/s"),
    ],
    logarithmic=True,
    divisor=1000,
)
_BROKERS = ("pelton", "kafka")
_HEAD = ["Measurement", "Pelton", "Apache Kafka", "Pelton to Kafka"]
_NOT_MEASURED = "not measured"
_UNCERTAIN = "†"
# These metrics explain or repeat others.
_DETAILS = {"fetch_mb_per_s", "average_ms", "ack_p50_us", "ack_p99_us", "other_max_us"}


def has_chart(document: Document) -> bool:
    return any(value(document["summary"], row, "kafka", metric) for row, metric, _ in CHART.cases)


def _chart(document: Document, docs: str) -> str:
    image = f"![Latency from producer to consumer with each broker's defaults]({docs}{CHART_FILE})\n\n"
    return image if has_chart(document) else ""


def readme(document: Document) -> str:
    """Returns the chart, one sentence on the method, and the rows that have been measured, in milliseconds."""

    def cell(row: str, kind: str, names: Iterable[str]) -> str:
        found = {metric: value(document["summary"], row, kind, metric) for metric in names}
        if None in found.values():
            return _NOT_MEASURED
        return " / ".join(
            short(figure / (1000 if metric.endswith("_us") else 1)) + (mark(row, metric) if kind == "pelton" else "")
            for metric, figure in found.items()
        )

    def mark(row: str, metric: str) -> str:
        compared = metrics.ratio(document["summary"], metric, (row, "pelton"), (row, "kafka"))
        return _UNCERTAIN if compared and compared.verdict is None else ""

    rows = [
        [f"{label}{': median / p99' if len(names) > 1 else ''}", *(cell(row, kind, names) for kind in _BROKERS)]
        for row, (label, names) in _HEADLINES.items()
        if document["summary"].get(row)
    ]
    method = (
        "Latency runs from producer to consumer on one machine, and Pelton syncs before it acknowledges while Apache "
        "Kafka does not, as is their default ([ranges and machines](docs/performance.md))."
    )
    table = _table(["Milliseconds", *_HEAD[1:3]], rows)
    doubt = f"{_UNCERTAIN} The rounds show no certain difference." if _UNCERTAIN in table else ""
    notes = paragraph(f"{doubt} {_host_tuning(document, 'docs/')}".strip())
    after = "".join(f"\n{text}\n" for text in (notes, _slow_disk(document)) if text)
    return f"{_chart(document, 'docs/')}{paragraph(method)}\n\n{table}{after}"


def _slow_disk(document: Document) -> str:
    row, metric = "paced-iops", "p50_us"
    if not _is_behind(document, row, metric):
        return ""
    ours, theirs = (short(value(document["summary"], row, kind, metric) / 1000) for kind in _BROKERS)
    return paragraph(
        "With few partitions on a slow disk, [Apache Kafka is ahead](docs/performance.md#where-pelton-is-behind) in "
        f"the median: {theirs} ms against Pelton's {ours} ms."
    )


def _host_tuning(document: Document, docs: str) -> str:
    found = {source["machine"].get("dirty_expire_centisecs") for source in tables.sources(document).values()}
    if not (tuned := sorted(found - {None, DEFAULT_DIRTY_EXPIRY})):
        return ""
    return (
        f"{'All' if len(found) == 1 else 'Some'} runs had `vm.dirty_expire_centisecs={' or '.join(tuned)}`. "
        f"[Cloud volumes]({docs}low-latency.md#cloud-volumes) explains that setting."
    )


def page_sections(document: Document) -> dict[str, str]:
    """Returns the generated sections of docs/performance.md by name."""
    headlines = [
        (row, metric, f"{label}: {rank}")
        for row, (label, names) in _HEADLINES.items()
        for metric, rank in names.items()
        if document["summary"].get(row)
    ]
    return {
        "source": paragraph(f"{_source(document)} {_host_tuning(document, '')}".strip()) + "\n",
        "defaults": _chart(document, "") + _figures(document, headlines),
        "gains": _figures(document, [*REQUIRED, *_GAINS]),
        "transports": _transports(document),
        "kernel-tls": _kernel_tls(document),
        "behind": _figures(document, _behind(document)),
        "method": _method(document),
    }


def _source(document: Document) -> str:
    machine = document["machine"]
    return (
        f"These figures are from Pelton {version(document)}, against Apache Kafka {machine['apache_kafka']}, with "
        f"clients and brokers sharing {machine['cores']} cores ({machine['processor']}) and the loopback device."
    )


def _cell(document: Document, row: str, kind: str, metric: str) -> str:
    text = tables.cell(document, row, kind, metric)
    return f"{text} {metrics.unit(metric)}".strip() if text else _NOT_MEASURED


def _figures(document: Document, figures: Iterable[Figure]) -> str:
    rows = [
        [
            tables.case_label(document, row, label),
            *(_cell(document, row, kind, metric) for kind in _BROKERS),
            tables.ratio_cell(document["summary"], row, metric),
        ]
        for row, metric, label in figures
    ]
    return _table(_HEAD, rows)


def _kernel_tls(document: Document) -> str:
    if not document.get("guest"):
        return ""
    link = "[counts its work in a virtual machine](../bench/report.md#kernel-tls-counted-in-a-virtual-machine)"
    return f"Kernel TLS has not been timed on hardware. The report\n{link}.\n"


def _transports(document: Document) -> str:
    summary, rows = document["summary"], []
    for row, cpu, label in charts.TLS_CASES:
        for metric, title in ((cpu, "broker CPU"), ("mb_per_s", "throughput")):
            found = (value(summary, case, kind, metric) for kind in _BROKERS for case in (row, f"{row}-tls"))
            cells = [_NOT_MEASURED if each is None else f"{short(each)} {metrics.unit(metric)}" for each in found]
            compared = metrics.ratio(summary, metric, (f"{row}-tls", "pelton"), (row, "pelton"))
            name = f"{tables.case_label(document, f'{row}-tls', label)}: {title}"
            rows.append([name, *cells[:2], compared.text if compared else "", *cells[2:]])
    head = ["Pelton, plaintext", "Pelton, TLS", "TLS to plaintext", "Kafka, plaintext", "Kafka, TLS"]
    return _table(["Plaintext against TLS", *head], rows)


def _is_behind(document: Document, row: str, metric: str) -> bool:
    compared = metrics.ratio(document["summary"], metric, (row, "pelton"), (row, "kafka"))
    return compared is not None and metrics.is_worse(compared, metric)


def _behind(document: Document) -> Iterator[Figure]:
    for section in sections.SECTIONS:
        for label, row in section.cases:
            for metric in METRICS:
                if metric not in _DETAILS and _is_behind(document, row.name, metric):
                    yield row.name, metric, f"{section.title}: {label}. {METRICS[metric].title}"


def _method(document: Document) -> str:
    text = tables.tally(tables.targets(document))
    if absent := tables.absent_rows(document):
        text += f" The results lack {len(absent)} cases of a whole publication."
    return paragraph(f"{text}{tables.chance(document)} {tables.repeats(document)}") + "\n"


def _table(head: list[str], rows: list[list[str]]) -> str:
    return str(tables.table_text([head, *rows])) if rows else "The published results have no such figure.\n"
