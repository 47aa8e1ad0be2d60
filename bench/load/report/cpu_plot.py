"""Draws the README's plot, broker CPU per GB for both brokers, as a standalone SVG."""

import html

from bench.load.report.manual import Document
from bench.load.suite.results import NAMES, short, value

_METRIC = "cpu_s_per_gb"
_CASES = [
    ("produce", "Produce, 16 KiB batches"),
    ("produce-128k", "Produce, 128 KiB batches"),
    ("produce-tls", "Produce over TLS"),
    ("consume", "Consume"),
    ("consume-tls", "Consume over TLS"),
    ("flat-fetch-1m", "Fetch, 1 MiB responses"),
    ("flat-fetch-64k", "Fetch, 64 KiB responses"),
    ("fan-out-50", "50 consumers, 1 partition"),
]
_COLORS = {"pelton": "#0072b2", "kafka": "#d98200"}
_WIDTH, _TOP, _BARS_LEFT, _LONGEST_BAR, _BAR_HEIGHT, _CASE_HEIGHT = 720, 68, 196, 470, 13, 40


def svg(document: Document) -> str:
    """Draws the cases that were measured on both brokers. The opaque background keeps it readable in dark themes."""
    measured = [
        (label, {kind: value(document["summary"], row, kind, _METRIC) for kind in _COLORS}) for row, label in _CASES
    ]
    cases = [(label, costs) for label, costs in measured if None not in costs.values()]
    scale = _LONGEST_BAR / max(cost for _, costs in cases for cost in costs.values())
    height = _TOP + _CASE_HEIGHT * len(cases) + 4
    title = "Broker CPU seconds per GB of records (lower is better)"
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{_WIDTH}" height="{height}" viewBox="0 0 {_WIDTH} {height}" '
        'font-family="system-ui, sans-serif" font-size="13" fill="#1c1f23" role="img">',
        f"<title>{title}</title>",
        f'<rect width="{_WIDTH}" height="{height}" rx="6" fill="#ffffff"/>',
        _text(16, 26, title, 'font-size="15" font-weight="600"'),
        _text(16, 49, "Page cache, best round", 'fill="#5c6570"'),
    ]
    for index, kind in enumerate(_COLORS):
        left = _BARS_LEFT + 84 * index
        parts += [_bar(left, 38, _BAR_HEIGHT, kind), _text(left + 19, 49, NAMES[kind])]
    for index, (label, costs) in enumerate(cases):
        top = _TOP + _CASE_HEIGHT * index
        parts.append(_text(16, top + _BAR_HEIGHT + 5, label))
        for position, (kind, cost) in enumerate(costs.items()):
            y = top + (_BAR_HEIGHT + 2) * position
            parts.append(_bar(_BARS_LEFT, y, cost * scale, kind))
            parts.append(_text(_BARS_LEFT + cost * scale + 6, y + 11, short(cost), 'font-size="12"'))
    return "\n".join([*parts, "</svg>\n"])


def _bar(x: float, y: float, width: float, kind: str) -> str:
    return f'<rect x="{x}" y="{y}" width="{width:.1f}" height="{_BAR_HEIGHT}" rx="2" fill="{_COLORS[kind]}"/>'


def _text(x: float, y: float, content: str, attributes: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y}" {attributes}>{html.escape(content)}</text>'
