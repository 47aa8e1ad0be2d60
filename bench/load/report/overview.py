"""Renders the figures of docs/performance.md and docs/kafka-perf-tools.md from the published results."""

from collections.abc import Iterable, Iterator

from bench.load.report import charts, metrics, tables, transports
from bench.load.report.metrics import METRICS
from bench.load.report.tables import NOT_MEASURED, Document, paragraph, version
from bench.load.suite import perf_test_rows, sections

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
PERCENTILES = {"p50_us": "median", "p99_us": "p99"}
LOCAL_ROW, VOLUME_ROW = "paced-defaults", "volume-load-200x5"
REPLICAS_ROW, FAILOVER_ROW = "replicas-zones-single", "failover-kill"
FAILOVER_LABEL = "Stall after `kill -9` of the leader"
CHART_FILE = "performance-defaults.svg"
_BROKERS = ("pelton", "kafka")
_HEAD = ["Measurement", "Pelton", "Apache Kafka", "Pelton to Kafka"]
# These metrics explain or repeat others.
_DETAILS = {"fetch_mb_per_s", "average_ms", "ack_p50_us", "ack_p99_us", "other_max_us"}


def latency_labels(document: Document) -> dict[str, str]:
    """Returns the measured loads at fixed rates that the pages show."""
    labels = {
        LOCAL_ROW: "Local disk, 20 MB/s, 8 partitions",
        "paced-heavy": "Local disk, 50 MB/s, 16 partitions",
        VOLUME_ROW: "Modelled volume, 5 MB/s, 200 partitions",
        REPLICAS_ROW: "Three replicas 2 ms apart, 50 records/s",
        "replicas-zones-heavy": "Three replicas 2 ms apart, 10 MB/s",
    }
    return {row: label for row, label in labels.items() if document["summary"].get(row)}


def chart(document: Document) -> charts.Chart:
    """The chart has no room for marks, so it omits the loads in which the machine limits a broker."""
    cases = [
        (row, "p99_us", label)
        for row, label in latency_labels(document).items()
        if not tables.is_short_of_cores(document, row)
    ]
    title = "p99 latency from producer to consumer, in milliseconds"
    return charts.Chart(title, "Only Pelton syncs", cases, logarithmic=True, divisor=1000)


def chart_link(document: Document, docs: str) -> str:
    image = f"![Latency from producer to consumer with each broker's default durability]({docs}{CHART_FILE})\n\n"
    return image if charts.has_cases(chart(document), document) else ""


def page_sections(document: Document) -> dict[str, str]:
    """Returns the generated sections of docs/performance.md by name."""
    in_guide = {case.name for case in perf_test_rows.CASES}
    return {
        "source": _source(document),
        "defaults": chart_link(document, "") + tables.figures_text(_HEAD, list(_latency_rows(document))),
        "gains": _figures(document, [*REQUIRED, *_GAINS]),
        "transports": transports.published(document),
        "kernel-tls": _kernel_tls(document),
        "behind": _figures(document, (figure for figure in behind(document) if figure[0] not in in_guide)),
        "method": _method(document),
    }


def perf_tests(document: Document) -> str:
    """Returns the generated section of docs/kafka-perf-tools.md."""
    cases = [case for case in perf_test_rows.CASES if document["summary"].get(case.name)]
    table = _figures(document, [(case.name, "mb_per_s", case.label) for case in cases])
    return f"{table}\n{_source(document)}" if cases else table


def _source(document: Document) -> str:
    facts = document["machine"]
    text = (
        f"These figures are from Pelton {version(document)}, against Apache Kafka {facts['apache_kafka']}, with "
        f"clients and brokers sharing {facts['cores']} cores ({facts['processor']}) and the loopback device."
    )
    return paragraph(text) + "\n"


def _latency_rows(document: Document) -> Iterator[list[str]]:
    for row, label in latency_labels(document).items():
        prefix = f"{tables.case_label(document, row, f'{label} (`{row}`)')}: "
        for metric, rank in PERCENTILES.items():
            yield _row(document, row, metric, prefix + rank)
            prefix = ""
        used = (" + ".join(f"{cores:.2f}" for cores in tables.used_cores(document, row, kind)) for kind in _BROKERS)
        yield ["cores", *(text or NOT_MEASURED for text in used), ""]
    if document["summary"].get(FAILOVER_ROW):
        yield _row(document, FAILOVER_ROW, "leader_ms", tables.case_label(document, FAILOVER_ROW, FAILOVER_LABEL))


def _cell(document: Document, row: str, kind: str, metric: str) -> str:
    text = tables.cell(document, row, kind, metric)
    return f"{text} {metrics.unit(metric)}".strip() if text else NOT_MEASURED


def _row(document: Document, row: str, metric: str, label: str) -> list[str]:
    cells = (_cell(document, row, kind, metric) for kind in _BROKERS)
    return [label, *cells, tables.ratio_cell(document["summary"], row, metric)]


def _figures(document: Document, figures: Iterable[Figure]) -> str:
    rows = [_row(document, row, metric, tables.case_label(document, row, label)) for row, metric, label in figures]
    return tables.figures_text(_HEAD, rows)


def _kernel_tls(document: Document) -> str:
    if not document.get("guest"):
        return ""
    link = "[counts its work in a virtual machine](../bench/report.md#kernel-tls-counted-in-a-virtual-machine)"
    return f"Kernel TLS has not been timed on hardware. The report\n{link}.\n"


def to_kafka(document: Document, row: str, metric: str) -> metrics.Ratio | None:
    return metrics.ratio(document["summary"], metric, (row, "pelton"), (row, "kafka"))


def behind(document: Document) -> Iterator[Figure]:
    for section in sections.SECTIONS:
        for label, row in section.cases:
            for metric in METRICS:
                compared = to_kafka(document, row.name, metric)
                if metric not in _DETAILS and compared and metrics.is_worse(compared, metric):
                    yield row.name, metric, f"{section.title}: {label}. {METRICS[metric].title}"


def _method(document: Document) -> str:
    text = tables.tally(tables.targets(document))
    if absent := tables.absent_rows(document):
        text += f" The results lack {len(absent)} cases of a whole publication."
    return paragraph(f"{text}{tables.chance(document)} {tables.repeats(document)}") + "\n"
