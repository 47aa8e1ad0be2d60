"""Draws the charts of the README and docs/performance.md as standalone SVG files."""

import dataclasses
import html
import math

from bench.load.report.tables import Document, version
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
    logarithmic: bool = False  # All cases then share one axis, and show the ranges of their rounds.
    divisor: int = 1  # This converts the unit of the metrics to that of the title.


_CPU = "cpu_s_per_gb"
CHARTS = {
    "performance.svg": Chart(
        "Broker CPU seconds per GB of records",
        "Best round",
        [
            ("defaults-produce", _CPU, "Produce, own defaults"),
            ("produce", _CPU, "Produce, 16 KiB batches"),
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
_AXIS_LEFT, _AXIS_LENGTH = 306, 350
# A label, and for each series its figure, its lowest round and its highest round.
_Case = tuple[str, list[tuple[float, float, float]]]


def svg(chart: Chart, document: Document) -> str:
    """Draws the cases that were measured in every series."""
    title = f"{chart.title} ({chart.better})"
    scale = "Logarithmic axis; lines span the rounds." if chart.logarithmic else "Each group has its own scale."
    marks, y = (_ranges if chart.logarithmic else _bars)(chart, _measured_cases(chart, document))
    return framed(title, f"{chart.note}, {version(document)}. {scale}", chart.series, marks, y)


def framed(title: str, note: str, legend: tuple[Series, ...], marks: list[str], y: int) -> str:
    """Returns the file of a chart whose marks end at the height `y`."""
    parts = [_text(16, 26, title, 'font-size="15" font-weight="600"'), _text(16, 46, note, 'class="note"')]
    for index, series in enumerate(legend):
        left = 16 + 150 * index
        parts += [_bar(left, 60, _BAR_HEIGHT, series), _text(left + 19, 71, series.name)]
    parts += marks
    head = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{_WIDTH}" height="{y}" viewBox="0 0 {_WIDTH} {y}" '
        'font-family="system-ui, sans-serif" font-size="13" role="img">',
        f"<title>{title}</title>",
        _STYLE,
        f'<rect class="back" width="{_WIDTH}" height="{y}" rx="6"/>',
    ]
    return "\n".join([*head, *parts, "</svg>\n"])


def has_cases(chart: Chart, document: Document) -> bool:
    return bool(_measured_cases(chart, document))


def _measured_cases(chart: Chart, document: Document) -> list[_Case]:
    cases = []
    summary = document["summary"]
    for row, metric, label in chart.cases:
        sides = [(row + series.row_suffix, series.kind) for series in chart.series]
        if all(value(summary, *side, metric) for side in sides):
            rounds = [summary[name][kind][metric] for name, kind in sides]
            figures = [value(summary, *side, metric) for side in sides]
            spans = [(it, each["min"], each["max"]) for it, each in zip(figures, rounds, strict=True)]
            unit = chart.divisor
            cases.append((label, [(it / unit, low / unit, high / unit) for it, low, high in spans]))
    return cases


def _bars(chart: Chart, cases: list[_Case]) -> tuple[list[str], int]:
    """Returns the elements and the height of the chart."""
    parts, y = [], _TOP
    for label, figures in cases:
        parts.append(_text(16, y + _BAR_PITCH * len(figures) / 2 + 3, label))
        for series, (figure, _, _) in zip(chart.series, figures, strict=True):
            width = _LONGEST_BAR * figure / max(figures)[0]
            parts.append(_bar(_BARS_LEFT, y, width, series))
            parts.append(_text(_BARS_LEFT + width + 6, y + 10, short(figure), 'font-size="12"'))
            y += _BAR_PITCH
        y += _CASE_GAP
    return parts, y


def _ranges(chart: Chart, cases: list[_Case]) -> tuple[list[str], int]:
    """Like _bars(), with dots, because a logarithmic axis has no zero at which a bar could begin."""
    numbers = [number for _, figures in cases for figure in figures for number in figure if number > 0] or [1]
    first = math.floor(math.log10(min(numbers)))
    last = max(math.ceil(math.log10(max(numbers))), first + 1)

    def x_of(number: float) -> float:
        return _AXIS_LEFT + _AXIS_LENGTH * (math.log10(max(number, 10**first)) - first) / (last - first)

    parts, y = [], _TOP
    for label, figures in cases:
        parts.append(_text(16, y + _BAR_PITCH * len(figures) / 2 + 3, label))
        for series, (figure, low, high) in zip(chart.series, figures, strict=True):
            parts += [
                f'<path class="{series.kind}" d="M{x_of(low):.1f} {y + 6}H{x_of(high):.1f}" stroke-width="2"/>',
                f'<circle class="{series.kind}" cx="{x_of(figure):.1f}" cy="{y + 6}" r="4"/>',
                _text(_AXIS_LEFT + _AXIS_LENGTH + 10, y + 10, short(figure), 'font-size="12"'),
            ]
            y += _BAR_PITCH
        y += _CASE_GAP
    axis = []
    for tick in (10**exponent for exponent in range(first, last + 1)):
        axis.append(f'<path d="M{x_of(tick):.1f} {_TOP - 4}V{y - 6}" stroke="#808080" stroke-opacity="0.3"/>')
        axis.append(_text(x_of(tick), y + 8, f"{tick:,}", 'class="note" font-size="12" text-anchor="middle"'))
    return axis + parts, y + 20


def _bar(x: float, y: float, width: float, series: Series) -> str:
    opacity = f' fill-opacity="{series.opacity}"' if series.opacity < 1 else ""
    return f'<rect class="{series.kind}" x="{x}" y="{y}" width="{width:.1f}" height="{_BAR_HEIGHT}" rx="2"{opacity}/>'


def _text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y}" {attributes}>{html.escape(content)}</text>'
