"""Draws the latency of the case `volume-steps` against its rate, as a standalone SVG file."""

import math

from bench.load.report import charts, plots
from bench.load.report.tables import Document, version
from bench.load.suite import volume_steps
from bench.load.suite.results import value

_SERIES = (
    charts.Series("Pelton", "pelton"),
    charts.Series("Apache Kafka", "kafka"),
    charts.Series("Raw group commits", "raw"),
)
_LEFT, _RIGHT, _TOP, _BOTTOM = 70, 690, 90, 360
_Line = list[tuple[int, float]]


def _lines(document: Document) -> dict[tuple[str, str], _Line]:
    """Returns the rates and microseconds of each kind and rank that was measured."""
    lines: dict[tuple[str, str], _Line] = {}
    for series in _SERIES:
        for rank in volume_steps.RANKS:
            for rate in volume_steps.RATES_MB_PER_S:
                if us := value(document["summary"], volume_steps.ROW, series.kind, volume_steps.metric(rank, rate)):
                    lines.setdefault((series.kind, rank), []).append((rate, us))
    return lines


def svg(document: Document) -> str | None:
    """Returns None if the case has not run."""
    if not (lines := _lines(document)):
        return None
    exponents = [math.log10(us) for line in lines.values() for _, us in line]
    low, high = math.floor(min(exponents)), math.floor(max(exponents)) + 1
    rates = volume_steps.RATES_MB_PER_S

    def x_of(rate: int) -> float:
        return _LEFT + (_RIGHT - _LEFT) * (rate - rates[0]) / (rates[-1] - rates[0])

    def y_of(us: float) -> float:
        return _BOTTOM - (_BOTTOM - _TOP) * (math.log10(us) - low) / (high - low)

    parts = [plots.text(x_of(rate), _BOTTOM + 20, f"{rate} MB/s", "note", "middle") for rate in rates]
    for us in (10**exponent for exponent in range(low, high + 1)):
        parts.append(f'<path d="M{_LEFT} {y_of(us):.1f}H{_RIGHT}" stroke="#808080" stroke-opacity="0.3"/>')
        parts.append(plots.text(_LEFT - 8, y_of(us) + 4, plots.time_text(us), "note", "end"))
    for (kind, rank), line in lines.items():
        points = " ".join(f"{x_of(rate):.1f},{y_of(us):.1f}" for rate, us in line)
        dashes = ' stroke-dasharray="5 4"' if rank == "p99" else ""
        parts.append(f'<polyline class="{kind}" points="{points}" style="fill: none" stroke-width="2"{dashes}/>')
    parts.append("<style>.raw { fill: #808080; stroke: #808080 }</style>")
    title = "Latency against throughput on a volume with 125 MB/s (lower is better)"
    note = f"Solid lines are p50 and dashed ones p99, {version(document)}. Apache Kafka does not sync."
    return charts.framed(title, note, _SERIES, parts, _BOTTOM + 34)
