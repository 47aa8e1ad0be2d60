"""Draws the bar charts of the README and docs/performance.md as standalone SVG files."""

import dataclasses
import html

from bench.load.report.manual import Document, version
from bench.load.suite.results import short, value


@dataclasses.dataclass(frozen=True)
class Series:
    name: str
    kind: str
    row_suffix: str = ""
    opacity: float = 1


@dataclasses.dataclass(frozen=True)
class Chart:
    title: str
    note: str
    cases: list[tuple[str, str, str]]  # Each case has a row, a metric and a label.
    series: tuple[Series, ...] = (Series("Pelton", "pelton"), Series("Apache Kafka", "kafka"))
    better: str = "lower is better"


_CPU = "cpu_s_per_gb"
TLS_CASES = [
    ("produce", _CPU, "Produce, 16 KiB batches"),
    ("consume", _CPU, "Consume"),
    ("flat-fetch-1m", _CPU, "Fetch, 1 MiB responses"),
]
CHARTS = {
    "performance.svg": Chart(
        "Broker CPU seconds per GB of records",
        "Best round",
        [
            ("defaults-produce", _CPU, "Produce, own defaults"),
            ("produce", _CPU, "Produce, 16 KiB batches"),
            ("produce-128k", _CPU, "Produce, 128 KiB batches"),
            ("produce-synced", _CPU, "Produce, synced"),
            ("consume", _CPU, "Consume"),
            ("flat-fetch-1m", _CPU, "Fetch, 1 MiB responses"),
            ("fan-out-50", _CPU, "50 consumers, 1 partition"),
        ],
    ),
    "performance-latency.svg": Chart(
        "Microseconds from producer to consumer",
        "One record at a time, median round",
        [
            ("defaults-latency", "end_to_end_us", "Own defaults, Java, mean"),
            ("latency", "consumed_p50_us", "Page cache, median"),
            ("latency", "consumed_p99_us", "Page cache, p99"),
            ("latency-synced", "consumed_p50_us", "Synced, median"),
            ("latency-synced", "consumed_p99_us", "Synced, p99"),
        ],
    ),
    "performance-tls.svg": Chart(
        "Broker CPU seconds per GB, plaintext and TLS",
        "Best round",
        TLS_CASES,
        (
            Series("Pelton, plaintext", "pelton"),
            Series("Pelton, TLS", "pelton", "-tls", opacity=0.3),
            Series("Kafka, plaintext", "kafka"),
            Series("Kafka, TLS", "kafka", "-tls", opacity=0.3),
        ),
    ),
}

# The background is opaque, so a chart stays readable on a page whose theme differs from the browser's.
_STYLE = """<style>
.back { fill: #ffffff } text { fill: #1c1f23 } .note { fill: #5c6570 }
.pelton { fill: #0072b2; stroke: #0072b2 } .kafka { fill: #c77700; stroke: #c77700 }
@media (prefers-color-scheme: dark) {
.back { fill: #0d1117 } text { fill: #e6edf3 } .note { fill: #9da7b3 }
.pelton { fill: #56b4e9; stroke: #56b4e9 } .kafka { fill: #e69f00; stroke: #e69f00 }
}
</style>"""
_WIDTH, _TOP, _BARS_LEFT, _LONGEST_BAR, _BAR_HEIGHT, _BAR_PITCH, _CASE_GAP = 720, 90, 200, 456, 12, 16, 12


def svg(chart: Chart, document: Document) -> str:
    """Draws the cases that were measured in every series."""
    title = f"{chart.title} ({chart.better})"
    parts = [
        _text(16, 26, title, 'font-size="15" font-weight="600"'),
        _text(16, 46, f"{chart.note}, {version(document)}. Each group has its own scale.", 'class="note"'),
    ]
    for index, series in enumerate(chart.series):
        left = 16 + 150 * index
        parts += [_bar(left, 60, _BAR_HEIGHT, series), _text(left + 19, 71, series.name)]
    y = _TOP
    for row, metric, label in chart.cases:
        figures = [value(document["summary"], row + each.row_suffix, each.kind, metric) for each in chart.series]
        if not all(figures):
            continue
        parts.append(_text(16, y + _BAR_PITCH * len(figures) / 2 + 3, label))
        for series, figure in zip(chart.series, figures, strict=True):
            width = _LONGEST_BAR * figure / max(figures)
            parts.append(_bar(_BARS_LEFT, y, width, series))
            parts.append(_text(_BARS_LEFT + width + 6, y + 10, short(figure), 'font-size="12"'))
            y += _BAR_PITCH
        y += _CASE_GAP
    head = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{_WIDTH}" height="{y}" viewBox="0 0 {_WIDTH} {y}" '
        'font-family="system-ui, sans-serif" font-size="13" role="img">',
        f"<title>{title}</title>",
        _STYLE,
        f'<rect class="back" width="{_WIDTH}" height="{y}" rx="6"/>',
    ]
    return "\n".join([*head, *parts, "</svg>\n"])


def _bar(x: float, y: float, width: float, series: Series) -> str:
    opacity = f' fill-opacity="{series.opacity}"' if series.opacity < 1 else ""
    return f'<rect class="{series.kind}" x="{x}" y="{y}" width="{width:.1f}" height="{_BAR_HEIGHT}" rx="2"{opacity}/>'


def _text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y}" {attributes}>{html.escape(content)}</text>'
