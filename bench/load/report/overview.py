"""Selects the figures of the README and docs/performance.md from the result sets, and renders them as Markdown."""

import dataclasses
import re
from collections.abc import Iterator

from bench.load.report import (
    charts,
    cluster_tables,
    coordinator_tables,
    core_tables,
    introductions,
    manual,
    security_tables,
    shard_tables,
    share_tables,
    showcase,
    tables,
    tail_tables,
    tiered_tables,
)
from bench.load.report.manual import Document, paragraph, version
from bench.load.report.metrics import METRICS, MORE, shows_a_difference, times_text
from bench.load.suite import core_rows, sections
from bench.load.suite.results import false_difference_chance, short, value

_BROKERS = ("pelton", "kafka")
_HEAD = ["Measurement", "Pelton", "Apache Kafka", "Pelton to Kafka"]
_NOT_MEASURED = "not measured"
_REPORT = "performance-report.md"
# Unlike manual.REQUIRED, these rows may be absent from a published run.
_DEFAULTS = [
    ("defaults-produce", "cpu_s_per_gb", "Broker CPU to produce 1 GB (each broker's own defaults)"),
    ("defaults-produce", "mb_per_s", "Produce throughput (each broker's own defaults)"),
    ("defaults-latency", "end_to_end_us", "Mean latency of single records (each broker's own defaults)"),
    ("sustained", "consumed_p99_us", "p99 latency of Java clients at 20 MB/s (each broker's own defaults)"),
]
_GAINS = [
    ("flat-synced-16x16", "mb_per_s", "Synced produce throughput (16 producers, 16 partitions)"),
    ("start-1000", "start_ms", "Startup with 1,000 partitions"),
]
# These comparisons include an Apache Kafka broker. Each has a title, its tables, and the case and metric to show.
_COMPARISONS = {
    "cluster": ("Three brokers", cluster_tables.TABLES, ("produce", "cpu_s_per_gb")),
    "tiered": ("Tiered storage", tiered_tables.TABLES, ("read", "mb_per_s")),
    "coordinators": ("Coordinators", coordinator_tables.TABLES, ("transactions-16", "transactions_per_s")),
    "share_groups": ("Share groups", share_tables.TABLES, ("produce-to-consumer", "p50_us")),
    "security": ("Logins", security_tables.TABLES, None),
    "latency": (
        "Fixed rates with each broker's defaults",
        [tail_tables.LATENCY_TABLE, tail_tables.DURATION_TABLE],
        None,
    ),
    "cores": ("Configured for 16 cores", core_tables.TABLES, None),
    "shards": ("Light loads on many shards", shard_tables.TABLES, None),
}
_MORE_IS_BETTER = {"transactions_per_s", "logins_per_s", "usable_cores", "follower_usable_cores"}
_MORE_IS_BETTER |= {name for name, about in METRICS.items() if about.better == MORE}
_DESCRIBE_THE_LOAD = {"commits", "records_per_fetch", *(name for name, about in METRICS.items() if not about.better)}


@dataclasses.dataclass
class _Figure:
    """One metric of one case, on both brokers."""

    document: Document
    row: str
    metric: str
    label: str

    def values(self) -> list[float]:
        """Returns Pelton's value and Apache Kafka's, or nothing unless both were measured."""
        found = [value(self.document["summary"], self.row, kind, self.metric) for kind in _BROKERS]
        return [] if None in found else found

    def rounds(self) -> list[int]:
        """Returns the number of rounds of each broker, or nothing unless both were measured."""
        summary = self.document["summary"]
        return [len(summary[self.row][kind][self.metric]["values"]) for kind in _BROKERS] if self.values() else []

    def times(self) -> str:
        return str(times_text(self.document["summary"], self.metric, *((self.row, kind) for kind in _BROKERS)))

    def is_behind(self) -> bool:
        if self.metric in _DESCRIBE_THE_LOAD or not self.values():
            return False
        ours, theirs = self.values()
        if self.metric.endswith("usable_cores") and max(ours, theirs) > core_rows.CORES:
            return False  # A bound above the configured number of cores says nothing.
        return shows_a_difference(self.times()) and (ours < theirs) == (self.metric in _MORE_IS_BETTER)

    def ratio(self) -> str:
        text = self.times()
        return f"**{text} (worse)**" if self.is_behind() else text

    def cells(self, unit: str = "", *, ranges: bool = False) -> list[str]:
        if not self.values():
            return [self.label, _NOT_MEASURED, _NOT_MEASURED, ""]
        texts = self._ranges() if ranges else [short(each) for each in self.values()]
        return [self.label, *(f"{text} {unit}".strip() for text in texts), self.ratio()]

    def cells_with_ranges(self) -> list[str]:
        return [self.label, *self._ranges(), self.times()]

    def _ranges(self) -> list[str]:
        return [manual.cell(self.document, self.row, kind, self.metric) for kind in _BROKERS]


def headlines(comparisons: dict[str, Document], docs: str = "") -> str:
    """Returns the chart, figures and source for the README and docs/performance.md. `docs` is the path to docs/."""
    if "latency" not in comparisons:
        return f"{introductions.link('latency', f'{docs}benchmarking.md', '`compare_latency`')} measures the latency.\n"
    document = showcase.chart_document(comparisons)
    machine = document["machine"]
    wanted = [(_Figure(document, row, metric, label), unit) for row, metric, label, unit in showcase.FIGURES]
    figures = [(figure, unit) for figure, unit in wanted if figure.values()]
    rounds = sorted({count for figure, _ in figures for count in figure.rounds()})
    replicas = f"{showcase.REPLICAS} " if document["summary"].keys() & showcase.LOADS["cluster"] else ""
    source = (
        "Each broker has its default durability: Pelton syncs before it acknowledges, and Apache Kafka does not. "
        f"{replicas}Pelton {version(document)}, and Apache Kafka {machine['apache_kafka']} shared {machine['cores']} "
        f"cores ({machine['processor']}) with their clients. Parentheses show the lowest and highest of "
        f"{' or '.join(map(str, rounds))} rounds, and a ratio is uncertain if these ranges overlap."
    )
    source += _recovery(comparisons["latency"])
    table = _table([showcase.HEADING, *_HEAD[1:]], [figure.cells(unit, ranges=True) for figure, unit in figures])
    chart = f"![Latency from producer to consumer with each broker's defaults]({docs}{showcase.CHART_FILE})"
    return f"{chart}\n\n{table}\n{paragraph(source)}\n"


def _recovery(document: Document) -> str:
    seconds = _Figure(document, showcase.RECOVERY_ROW, "work_s", "").values()
    finished = _Figure(document, showcase.RECOVERY_ROW, "work_finished", "").values()
    if not seconds or not finished:
        return ""
    ours, theirs = (
        f"{'' if done == 1 else 'more than '}{took:.1f} s" for took, done in zip(seconds, finished, strict=True)
    )
    return f" {showcase.RECOVERY} {ours}, and with Apache Kafka after {theirs}."


def page_sections(document: Document, comparisons: dict[str, Document]) -> dict[str, str]:
    """Returns the generated sections of docs/performance.md by name."""
    separate = list(_comparison_figures(comparisons))
    features = [[*figure.cells(), version(figure.document)] for figure, shown in separate if shown]
    return {
        "defaults": headlines(comparisons),
        "source": paragraph(_source(document)) + "\n",
        "gains": _gains(document),
        "features": _features(features, comparisons),
        "transports": _transports(document),
        "tls": _tls(document),
        "kernel-tls": _kernel_tls(document),
        "behind": _behind([*_main_figures(document), *(figure for figure, _ in separate)]),
        "method": _method(document),
    }


def _source(document: Document) -> str:
    machine = document["machine"]
    return (
        f"These figures are from one run of Pelton {version(document)}, against Apache Kafka "
        f"{machine['apache_kafka']}, with clients and broker sharing {machine['cores']} cores ({machine['processor']}) "
        f"and the loopback device. {manual.client_warm_up(document)}"
    )


def _gains(document: Document) -> str:
    figures = (_Figure(document, *line) for line in (*manual.REQUIRED, *_GAINS, *_DEFAULTS))
    return _table(_HEAD, [figure.cells(manual.unit(figure.metric)) for figure in figures])


def _features(rows: list[list[str]], comparisons: dict[str, Document]) -> str:
    """Shows and links only the comparisons that have been published."""
    links = [
        f"- {introductions.link(name, _REPORT, title)}\n"
        for name, (title, _) in introductions.SECTIONS.items()
        if name in comparisons
    ]
    text = "The report has these separate comparisons:\n\n" + "".join(links) if links else ""
    return text + "\n" + _table([*_HEAD, "Version"], rows) if rows else text


def _kernel_tls(document: Document) -> str:
    if not document.get("guest"):
        return ""
    link = f"[counts its work in a virtual machine]({_REPORT}#kernel-tls-counted-in-a-virtual-machine)"
    return f"Kernel TLS has not been timed on hardware. The report\n{link}.\n"


def _tls_label(document: Document, row: str, label: str) -> str:
    in_kernel = document["summary"].get(f"{row}-tls", {}).get("pelton", {}).get("kernel_tls")
    return f"{label} ({tables.encryption(in_kernel)})" if in_kernel else label


def _transports(document: Document) -> str:
    rows = []
    for row, cpu, label in charts.TLS_CASES:
        for metric, title in ((cpu, "broker CPU"), ("mb_per_s", "throughput")):
            found = (
                value(document["summary"], case, kind, metric) for kind in _BROKERS for case in (row, f"{row}-tls")
            )
            cells = (_NOT_MEASURED if each is None else f"{short(each)} {manual.unit(metric)}" for each in found)
            rows.append([f"{_tls_label(document, row, label)}: {title}", *cells])
    return _table(["Plaintext against TLS", "Pelton, plaintext", "Pelton, TLS", "Kafka, plaintext", "Kafka, TLS"], rows)


def _tls(document: Document) -> str:
    summary, rows, chance = document["summary"], [], 0.0
    for row, cpu, label in charts.TLS_CASES:
        cells = [_tls_label(document, row, label)]
        for metric in (cpu, "mb_per_s"):
            cells.append(times_text(summary, metric, (f"{row}-tls", "pelton"), (row, "pelton")) or _NOT_MEASURED)
            sides = [summary.get(case, {}).get("pelton", {}).get(metric) for case in (row, f"{row}-tls")]
            if all(sides):
                chance = max(chance, false_difference_chance(*(len(side["values"]) for side in sides)))
        rows.append(cells)
    table = _table(["Pelton, TLS to plaintext", "Broker CPU", "Throughput"], rows)
    caveat = f"With so few rounds, up to {100 * chance:.3g}% of the ratios can look certain by chance."
    return f"{table}\n{caveat}\n" if chance >= 0.01 else table


def _behind(figures: list[_Figure]) -> str:
    rows = [[*figure.cells_with_ranges(), version(figure.document)] for figure in figures if figure.is_behind()]
    return _table([*_HEAD, "Version"], rows)


def _method(document: Document) -> str:
    settings = document["settings"]
    text = (
        f"The main run has up to {settings['rounds']} rounds, with `--scale {settings['scale']:g}`. "
        f"{manual.missed_targets(document)}"
    )
    if absent := manual.absent_rows(document):
        text += f" It has no results for {len(absent)} of the suite's default cases."
    return paragraph(text) + "\n"


def _main_figures(document: Document) -> Iterator[_Figure]:
    for section in sections.SECTIONS:
        for label, row in section.cases:
            case = f"{section.title}: {tables.case_label(document, row.name, label)}"
            for metric in manual.SHOWN_METRICS:
                yield _Figure(document, row.name, metric, f"{case}. {manual.metric_title(metric)}")


def _comparison_figures(comparisons: dict[str, Document]) -> Iterator[tuple[_Figure, bool]]:
    """Yields each line of the comparisons' tables, and whether it represents its comparison on the page."""
    for name, (title, its_tables, shown) in _COMPARISONS.items():
        if name in comparisons:
            for row, metric, label in (line for _, lines in its_tables for line in lines):
                plain = re.sub(r" \(`[^`]*`\)", "", label)  # Only the report needs the name for the command line.
                yield _Figure(comparisons[name], row, metric, f"{title}. {plain}"), (row, metric) == shown


def _table(head: list[str], rows: list[list[str]]) -> str:
    if not rows:
        return "The published results have no such figure.\n"
    first, *others = (f"| {' | '.join(cells)} |" for cells in (head, *rows))
    return "\n".join([first, "|---" * len(head) + "|", *others]) + "\n"
