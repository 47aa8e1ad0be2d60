"""Shows the latency percentiles of the sustained case over time, as plots and as a table."""

import math
import pathlib
from typing import Any

from bench.load.report import plots
from bench.load.suite.results import short

CHART = "performance-sustained.svg"
PERCENTILES = ("p50", "p99", "p99.9")
CAPTION = "Each value covers the records that were scheduled in one interval."
_LEFT, _RIGHT, _TOP, _BOTTOM, _HEIGHT = 52, 300, 8, 130, 156

# Each broker has a list of intervals: the second at which one ends, and its percentiles in microseconds.
Timelines = dict[str, list[tuple[int, dict[str, int]]]]


def of(document: dict[str, Any], row: str) -> Timelines:
    """Returns the timelines of the row's first round. The result is empty if the row has none."""
    kinds = document["samples"].get(row, {})
    first = {kind: kinds[kind][0] for kind in plots.ORDER if kinds.get(kind)}
    return {kind: sample["timeline_us"] for kind, sample in first.items() if "timeline_us" in sample}


def table(timelines: Timelines) -> list[list[str]]:
    """Returns the header and a row for each interval."""
    columns = [(kind, name) for name in PERCENTILES for kind in timelines]
    rows = [["Until second", *(f"{plots.SHORT_NAMES[kind]} {name}, ms" for kind, name in columns)]]
    for at, (second, _) in enumerate(next(iter(timelines.values()))):
        rows.append([str(second), *(short(timelines[kind][at][1][name] / 1e3) for kind, name in columns)])
    return rows


def markdown(timelines: Timelines, *, with_chart: bool = False) -> list[str]:
    if not timelines:
        return []
    head, *rows = (f"| {' | '.join(cells)} |" for cells in table(timelines))
    chart = ["", f"![Latency from producer to consumer over time](../docs/{CHART})"] if with_chart else []
    return [*chart, "", CAPTION, "", head, "|---" * (head.count("|") - 1) + "|", *rows]


def html_table(timelines: Timelines) -> str:
    if not timelines:
        return ""
    head, *rows = table(timelines)
    body = "".join(f"<tr><td>{'</td><td>'.join(cells)}</td></tr>" for cells in rows)
    return f'<div class="wide"><table><tr><th>{"</th><th>".join(head)}</th></tr>{body}</table></div>'


def inline_plots(timelines: Timelines) -> list[tuple[str, str]]:
    """Returns a title and an SVG element for each percentile."""
    names = PERCENTILES if timelines else ()
    return [(_title(name), plots.svg(_HEIGHT, _plot(timelines, name), _title(name))) for name in names]


def chart_file(timelines: Timelines) -> str:
    """Returns a standalone SVG file with the plots side by side."""
    size = f"{plots.WIDTH * len(PERCENTILES)} {_HEIGHT + 36}"
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {size}" role="img">',
        f"<style>{pathlib.Path(__file__).with_name('page.css').read_text()}</style>",
        '<rect width="100%" height="100%" style="fill: var(--paper)"/>',
    ]
    for at, name in enumerate(PERCENTILES):
        parts += [f'<g transform="translate({at * plots.WIDTH} 32)">', plots.text(_LEFT, -10, _title(name), "case")]
        parts += [*_plot(timelines, name), "</g>"]
    return "\n".join([*parts, "</svg>\n"])


def _title(percentile: str) -> str:
    return f"Producer to consumer over time, {percentile}"


def _plot(timelines: Timelines, percentile: str) -> list[str]:
    """All percentiles share one logarithmic axis, so that their plots can be compared."""
    values = [max(us, 1) for intervals in timelines.values() for _, each in intervals for us in each.values()]
    low, high = int(math.log10(min(values))), int(math.log10(max(values))) + 1
    seconds = next(iter(timelines.values()))[-1][0]

    def x(second: float) -> float:
        return _LEFT + (_RIGHT - _LEFT) * second / seconds

    def y(us: float) -> float:
        return _BOTTOM - (_BOTTOM - _TOP) * (math.log10(max(us, 1)) - low) / (high - low)

    ticks = [seconds * quarter / 4 for quarter in range(5)]
    parts = [plots.text(x(tick), _BOTTOM + 16, f"{tick:g} s", "small", "middle") for tick in ticks]
    for us in (10**power for power in range(low, high + 1)):
        parts.append(f'<path d="M{_LEFT} {y(us):.1f}H{_RIGHT}" class="grid"/>')
        parts.append(plots.text(_LEFT - 5, y(us) + 4, plots.time_text(us), "small", "end"))
    label_y = -math.inf
    for end, kind in sorted((y(intervals[-1][1][percentile]), kind) for kind, intervals in timelines.items()):
        points = "L".join(f"{x(second):.1f} {y(each[percentile]):.1f}" for second, each in timelines[kind])
        label_y = max(end + 4, label_y + 13)
        parts.append(f'<path d="M{points}" class="line {kind}"/>')
        parts.append(plots.text(_RIGHT + 5, label_y, plots.SHORT_NAMES[kind], f"name {kind}"))
    return parts
