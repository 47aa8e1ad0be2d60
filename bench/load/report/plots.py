"""Plots as inline SVG. All are 360 units wide: the page shows them at the width of a phone or up to half as large
again, with text that stays readable. Colours are classes of the page's style (page.css), so that they follow light and
dark; every bar and line carries its name, so that nothing depends on telling colours apart."""

import html
import math
import textwrap

from bench.load.suite.results import short

WIDTH = 360
ORDER = ("pelton", "kafka", "raw")
SHORT_NAMES = {"pelton": "Pelton", "kafka": "Kafka", "raw": "raw"}
_NAME, _VALUE = 46, 62  # room for names on the left, for figures on the right
_BAR, _STEP, _LINE = 13, 17, 17
_CHARACTER = 8  # This is the room for one character of a figure.
_WRAP = 48  # characters of a case's name in one line


def text(x, y, content, style="", anchor="start"):
    return f'<text x="{x:.1f}" y="{y:.1f}" class="{style}" text-anchor="{anchor}">{html.escape(str(content))}</text>'


def svg(height, parts, says):
    return (f'<svg viewBox="0 0 {WIDTH} {height:.0f}" role="img" aria-label="{html.escape(says, quote=True)}">'
            + "".join(parts) + "</svg>")


def bars(cases, says, told=short):
    """cases: [(name, {kind: (shown, lowest, highest)})]. The bar is the figure shown, the thin line reaches from the
    lowest to the highest round. told: a figure as text."""
    most = max(highest for _, kinds in cases for *_, highest in kinds.values()) or 1
    room = WIDTH - _NAME - _VALUE
    scale = lambda number: _NAME + room * number / most  # noqa: E731
    parts, y = [], 0
    for name, kinds in cases:
        for line in textwrap.wrap(name, _WRAP):
            y += _LINE
            parts.append(text(0, y - 5, line, "case"))
        for kind in ORDER:
            if kind not in kinds:
                continue
            shown, lowest, highest = kinds[kind]
            middle = y + _BAR / 2
            parts += [text(0, y + 10, SHORT_NAMES[kind], "small"),
                      f'<rect x="{_NAME}" y="{y}" width="{max(scale(shown) - _NAME, 1):.1f}" height="{_BAR}" rx="1.5" '
                      f'class="fill {kind}"/>']
            if highest > lowest:
                parts.append(f'<path d="M{scale(lowest):.1f} {middle}H{scale(highest):.1f}'
                             f'M{scale(lowest):.1f} {middle - 3}v6'
                             f'M{scale(highest):.1f} {middle - 3}v6" class="spread"/>')
            parts.append(text(scale(highest) + 5, y + 10, told(shown), "figure"))
            y += _STEP
        y += 8
    return svg(y - 8, parts, says)


def ratios(cases, says):
    """cases: [(name, times better, text)]: bars to the right of the line are better for Pelton, to the left worse."""
    reach = max(2, *(max(times, 1 / times) for _, times, _ in cases))
    left = 40 if any(times < 1 for _, times, _ in cases) else 0
    room = WIDTH - left - 5 - _CHARACTER * max(len(told) for *_, told in cases)
    parts, y = [], 0
    for name, times, told in cases:
        parts.append(text(left + 4 if left else 0, y + 12, name, "case"))
        y += _LINE
        length = room * abs(math.log(times)) / math.log(reach)
        better = times >= 1
        length = max(length if better else min(length, left), 1)
        parts.append(f'<rect x="{left if better else left - length:.1f}" y="{y}" width="{length:.1f}" height="{_BAR}" '
                     f'rx="1.5" class="fill {"pelton" if better else "kafka"}"/>')
        parts.append(text((left + length if better else left) + 5, y + 10, told, "figure"))
        y += _STEP + 5
    if left:
        parts.append(f'<path d="M{left} 0V{y - 5}" class="axis"/>')
    return svg(y - 5, parts, says)


_TOP, _BOTTOM, _LEFT, _RIGHT = 8, 206, 44, 62
_TICKS = [(50, "50 %"), (90, "90 %"), (99, "99 %"), (99.9, "99.9 %"), (99.99, "99.99 %")]


def curves(lines, says):
    """lines: {kind: [(percentile, µs shown, lowest, highest), ...]}. Both axes are logarithmic: every step to the right
    leaves a tenth of the records."""
    lines = {kind: [point for point in points if point[0] >= 50] for kind, points in lines.items()}
    values = [value for points in lines.values() for _, *figures in points for value in figures if value > 0]
    last = max(points[-1][0] for points in lines.values())
    low, high = math.log10(min(values)) - 0.05, math.log10(max(values)) + 0.05
    width = WIDTH - _LEFT - _RIGHT
    far = _nines(max(last, 99))

    def x(percentile):
        return _LEFT + width * (_nines(percentile) - _nines(50)) / (far - _nines(50))

    def y(value):
        return _BOTTOM - (_BOTTOM - _TOP) * (math.log10(max(value, 1e-3)) - low) / (high - low)

    parts = []
    for value in _steps(low, high):
        parts += [f'<path d="M{_LEFT} {y(value):.1f}H{WIDTH - _RIGHT}" class="grid"/>',
                  text(_LEFT - 5, y(value) + 4, time_text(value), "small", "end")]
    for percentile, name in _TICKS:
        if percentile <= last + 1e-9:
            parts += [f'<path d="M{x(percentile):.1f} {_TOP}V{_BOTTOM}" class="grid"/>',
                      text(x(percentile), _BOTTOM + 15, name, "small", "middle")]
    parts.append(text(_LEFT + width / 2, _BOTTOM + 31,
                      "share of the records delivered by then", "small", "middle"))
    ends = []
    for kind in reversed(ORDER):
        points = lines.get(kind)
        if not points:
            continue
        band = ([(x(p), y(highest)) for p, _, _, highest in points] +
                [(x(p), y(lowest)) for p, _, lowest, _ in reversed(points)])
        parts += [f'<path d="{_path(band)}Z" class="band {kind}"/>',
                  f'<path d="{_path([(x(p), y(shown)) for p, shown, *_ in points])}" class="line {kind}"/>']
        ends.append([y(points[-1][1]), x(points[-1][0]), kind, points[-1][1]])
    return svg(_BOTTOM + 36, parts + _end_names(ends), says)


def _end_names(ends):
    """Names and last figures right of the lines. Those that end at the same place are moved apart where they would
    touch; a line that ends earlier has its name there."""
    parts = []
    for column in sorted({x for _, x, *_ in ends}):
        beside = sorted(end for end in ends if end[1] == column)
        places, above = [], -math.inf
        for y, *_ in beside:
            above = max(y + 4, above + 25)
            places.append(above)
        over = max(0, places[-1] + 11 - _BOTTOM - 4)
        for place, (_, x, kind, value) in zip(places, beside):
            parts += [text(x + 5, place - over, SHORT_NAMES[kind], f"name {kind}"),
                      text(x + 5, place - over + 11, time_text(value), "small")]
    return parts


def _nines(percentile):
    return -math.log10(1 - min(percentile, 99.9999) / 100)


def _steps(low, high):
    """1, 2, 5, 10, ... between two logarithms, fewer of them when there are many."""
    wide = high - low > 2.2
    return [factor * 10 ** power for power in range(math.floor(low), math.ceil(high) + 1)
            for factor in ((1,) if wide else (1, 2, 5)) if low <= math.log10(factor * 10 ** power) <= high]


def time_text(us):
    """Microseconds in the unit that suits them."""
    for limit, divisor, unit in ((1e3, 1, "µs"), (1e6, 1e3, "ms"), (math.inf, 1e6, "s")):
        if us < limit * 0.9995:
            return f"{short(us / divisor)} {unit}"
    return ""


def _path(points):
    return "M" + "L".join(f"{x:.1f} {y:.1f}" for x, y in points)
