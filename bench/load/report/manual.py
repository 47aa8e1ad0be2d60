"""Renders a result set as the Markdown of docs/performance-report.md."""

import statistics
import textwrap
from typing import Any

from bench.load.report import tables, timeline
from bench.load.report.metrics import METRICS, ratio_text, times_text
from bench.load.suite import goals, sections
from bench.load.suite.results import KINDS, short, value

# A result file, as results.write() creates it.
Document = dict[str, Any]

# A published run must have these figures of docs/performance.md: row, metric and label.
REQUIRED = [
    ("produce", "cpu_s_per_gb", "Broker CPU to produce 1 GB (Kafka's perf tool, page cache)"),
    ("produce-synced", "mb_per_s", "Synced produce throughput (Kafka's perf tool, 1 producer)"),
    ("flat-fetch-1m", "mb_per_s", "Fetch throughput (1 MiB responses, page cache)"),
    ("latency", "consumed_p99_us", "p99 latency from producer to consumer (page cache)"),
    ("idle", "rss_mib", "Resident memory when idle (Kafka with a 1 GiB heap)"),
]

# These metrics explain or repeat others. The HTML report shows them.
_DETAILS = {
    "fetch_mb_per_s",
    "average_ms",
    "ack_p50_us",
    "ack_p99_us",
    "start_us_per_partition",
    "other_max_us",
}
SHOWN_METRICS = [metric for metric in METRICS if metric not in _DETAILS]
_COLUMNS = {"kafka": "Apache Kafka", "pelton": "Pelton", "raw": "Raw"}


def missing_rows(document: Document) -> list[str]:
    """Returns the rows of the required figures that were not measured on both brokers."""
    return [
        row
        for row, metric, _ in REQUIRED
        if any(value(document["summary"], row, kind, metric) is None for kind in ("pelton", "kafka"))
    ]


def version(document: Document) -> str:
    """Returns the measured version with its commit, because many builds share a version."""
    return str(document["machine"]["pelton"])


def missed_targets(document: Document) -> str:
    verdicts = goals.judge(document["summary"])
    missed = sum(not verdict.reached for verdict in verdicts)
    return f"This run misses {missed} of the {len(verdicts)} performance targets that the suite checked."


def client_warm_up(document: Document) -> str:
    if document["settings"].get("warm_clients"):
        return "Clients and brokers were warmed up before they were measured."
    return "The figures of Kafka's perf tools include the warm-up of their JVM, and their loads differ in length."


def absent_rows(document: Document) -> list[str]:
    return [row.name for row in sections.choose([]) if not document["summary"].get(row.name)]


def all_figures(document: Document) -> str:
    lines = _setup(document) + _targets(document)
    for section in sections.SECTIONS:
        lines += _section(document, section)
        lines += timeline.markdown(timeline.of(document, section.name), with_chart=True)
    return "\n".join(lines + tables.guest_table(document.get("guest")) + _gaps(document)) + "\n"


def _targets(document: Document) -> list[str]:
    lines = ["", "## Targets", ""]
    lines += ["| Case | Target | Measured | Result |", "|---|---|---|---|"]
    for goal in goals.GOALS:
        verdict = goal.judge(document["summary"])
        result = "not measured" if verdict is None else "reached" if verdict.reached else "**missed**"
        lines.append(f"| `{goal.row}` | {goal.text} | {verdict.measured if verdict else ''} | {result} |")
    return lines


def _section(document: Document, section: sections.Section) -> list[str]:
    """Returns the section's table, with a column for each kind of server that it has results for."""
    kinds = [kind for kind in KINDS if any(kind in document["summary"].get(row.name, {}) for _, row in section.cases)]
    rows = [cells for label, row in section.cases for cells in _rows(document, label, row.name, kinds)]
    if not rows:
        return []
    # The last two cells of a row are ratios, which only some sections have.
    ratios = ["Pelton to Kafka", "Pelton, TLS to plaintext"][: 2 if section.also else int("kafka" in kinds)]
    head = ["Case", "Metric", *(_COLUMNS[kind] for kind in kinds), *ratios]
    first, *others = (f"| {' | '.join(cells[: len(head)])} |" for cells in (head, *rows))
    return ["", f"## {section.title}", "", paragraph(section.text), "", first, "|---" * len(head) + "|", *others]


def _setup(document: Document) -> list[str]:
    machine, settings = document["machine"], document["settings"]
    virtual = ", virtual machine" if machine["virtual"] == "yes" else ""
    rounds = statistics.mode(len(kinds["pelton"]) for kinds in document["samples"].values() if kinds.get("pelton"))
    return [
        "## Setup",
        "",
        "```sh",
        " \\\n  ".join(textwrap.wrap(settings["command"], 116, break_on_hyphens=False)),
        "```",
        "",
        "| Item | Value |",
        "|---|---|",
        f"| Hardware | {machine['cores']} cores of {machine['processor']}, {machine['memory_gib']:g} GiB{virtual} |",
        f"| System | {machine['system']}, Linux {machine['kernel']}, {machine['file_system']} |",
        f"| TLS | OpenSSL {machine['openssl']}; kernel TLS available: {machine['kernel_tls']} |",
        f"| Pelton | {machine['pelton']} |",
        f"| Apache Kafka | {machine['apache_kafka']} on Java {machine['java']} |",
        f"| Load | {settings['scale']:g} times the full size, after {settings['warm_up_gb']:g} GB of warm-up each |",
        f"| Rounds | {settings['rounds']} planned; most cases have {rounds} |",
        f"| Clients | {client_warm_up(document)} |",
    ]


def _rows(document: Document, label: str, row: str, kinds: list[str]) -> list[list[str]]:
    """Returns the cells of one table row for each metric of a case. Only the first names the case."""
    lines: list[list[str]] = []
    for metric in SHOWN_METRICS:
        if value(document["summary"], row, "pelton", metric) is None:
            continue
        case = "" if lines else f"{tables.case_label(document, row, label)} (`{row}`)"
        title = metric_title(metric)
        figures = [cell(document, row, kind, metric) for kind in kinds]
        lines.append([case, title, *figures, _ratio(document, row, metric), _to_plaintext(document, row, metric)])
    return lines


def metric_title(metric: str) -> str:
    return ", ".join(filter(None, (METRICS[metric].title, unit(metric))))


def unit(metric: str) -> str:
    """The labels already say that a figure is CPU time."""
    return str(METRICS[metric].unit).removeprefix("CPU ")


def cell(document: Document, row: str, kind: str, metric: str) -> str:
    compared = value(document["summary"], row, kind, metric)
    if compared is None:
        return ""
    rounds = document["summary"][row][kind][metric]
    spread = f"{short(rounds['min'])}–{short(rounds['max'])}" if len(rounds["values"]) > 1 else "1 round"
    return f"{short(compared)} ({spread})"


def _ratio(document: Document, row: str, metric: str) -> str:
    compared = ratio_text(document["summary"], row, metric)
    if compared is None:
        return ""
    text, is_better = compared
    return str(text) if is_better else f"**{text} (worse)**"


def _to_plaintext(document: Document, row: str, metric: str) -> str:
    sides = (row, "pelton"), (row.removesuffix("-tls"), "pelton")
    return (times_text(document["summary"], metric, *sides) or "") if row.endswith("-tls") else ""


def _gaps(document: Document) -> list[str]:
    """Reports what the tables do not show: missed targets, lost samples and cases without results."""
    text = missed_targets(document)
    if failures := document["failures"]:
        text += f" It lacks {len(failures)} planned samples, which failed, ran out of time or were withdrawn."
    text += " The [HTML report](benchmarking.md#publish-results) of the result set has the details."
    lines = ["", "## Gaps in this run", "", paragraph(text)]
    if absent := [f"`{row}`" for row in absent_rows(document)]:
        lines += ["", paragraph(f"These cases of the default suite have no results: {', '.join(absent)}.")]
    return lines


def paragraph(text: str) -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False)
