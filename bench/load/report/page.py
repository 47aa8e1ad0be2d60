"""The report: one HTML file with everything in it, made from a result file. Reads well on a phone and on a desk, in
light and dark, and needs no network."""

import html
import pathlib
import statistics

from bench.load.report import metrics, plots, tables, timeline
from bench.load.suite import sections
from bench.load.report.metrics import METRICS, MORE
from bench.load.suite.results import short, value

# What the first plot compares: the cases that most readers have.
HEADLINES = [
    ("produce", "cpu_s_per_gb", "CPU to produce"),
    ("flat-synced-16x16", "mb_per_s", "Synced throughput, 16 producers"),
    ("consume", "cpu_s_per_gb", "CPU to consume"), ("produce-tls", "cpu_s_per_gb", "CPU to produce over TLS"),
    ("consume-tls", "cpu_s_per_gb", "CPU to consume over TLS"), ("fan-out-50", "cpu_s_per_gb", "CPU for 50 consumers"),
    ("latency-same", "consumed_p50_us", "Latency, median"), ("latency-same", "consumed_p99_us", "Latency, p99"),
    ("idle-connections", "bytes_per_connection", "Memory for a connection"),
]


def html_page(document):
    machine, settings = document["machine"], document["settings"]
    short_run = ('<p class="note">A short run: it shows that everything works. Its figures are rough.</p>'
                 if settings["quick"] else "")
    body = [f"<h1>Pelton beside Apache Kafka {html.escape(machine['apache_kafka'])}</h1>",
            f'<p class="quiet">{html.escape(_one_line(machine))}</p>', short_run, _how_to_read(), _headlines(document),
            *(_section(document, section) for section in sections.SECTIONS), _goals(document),
            _failures(document["failures"]), "<h2>Measured on</h2>" + _table(tables.setup(document), 2)]
    style = (pathlib.Path(__file__).with_name("page.css")).read_text()
    return ('<!doctype html>\n<html lang="en"><head><meta charset="utf-8">'
            '<meta name="viewport" content="width=device-width, initial-scale=1">'
            f"<title>Pelton beside Apache Kafka, {html.escape(machine['date'])}</title><style>{style}</style></head>"
            "<body><main>" + "\n".join(part for part in body if part) + "</main></body></html>\n")


def _one_line(machine):
    return (f"{machine['date']} · {machine['cores']} cores, {machine['processor']} · {machine['memory_gib']:g} GiB · "
            f"Linux {machine['kernel']} · {machine['file_system']}")


def _how_to_read():
    return ('<ul class="key"><li><i style="background:var(--pelton)"></i>Pelton</li>'
            '<li><i style="background:var(--kafka)"></i>Apache Kafka</li>'
            '<li><i style="background:var(--raw)"></i>raw: a minimal program that does only the necessary I/O</li>'
            '</ul><p class="quiet">They alternated in one run. Bars show the minimum of the rounds for CPU, since '
            'other work on the machine only adds to it, the maximum for worst cases, and the median for everything '
            'else; the thin line reaches from the lowest round to the highest.</p>')


def _figure(title, says, better, drawing):
    """A plot with the sentence that says what it shows and which direction is better."""
    return (f"<figure><figcaption><h3>{html.escape(title)}</h3><p>{html.escape(says)} "
            f'<span class="better">{html.escape(better)}</span></p></figcaption>{drawing}</figure>')


def _headlines(document):
    cases = []
    for row, metric, name in HEADLINES:
        ours, theirs = (value(document["summary"], row, kind, metric) for kind in ("pelton", "kafka"))
        told = metrics.ratio(document["summary"], metric, (row, "pelton"), (row, "kafka"))
        if told and ours and theirs:
            cases.append((name, ours / theirs if METRICS[metric].better == MORE else theirs / ours, told.short))
    if not cases:
        return ""
    says = ("Pelton's figure against Apache Kafka's in the same run. "
            "Blue bars: Pelton is better, orange ones: Apache Kafka is.")
    return "<h2>In short</h2>" + _figure("Pelton against Apache Kafka", says, "Longer blue bars are better.",
                                         plots.ratios(cases, says))


def _section(document, section):
    rows = tables.section_table(document, section)
    if not rows:
        return ""
    drawn = [figure for metric in section.plots
             for figure in (_curves(document, section) if metric == "curve_us" else _bars(document, section, metric))]
    if section.name == "tls":
        drawn += _guest(document.get("guest"))
    timelines = timeline.of(document, section.name)
    drawn += [_figure(title, timeline.CAPTION, "Lower lines are better.", plot)
              for title, plot in timeline.inline_plots(timelines)]
    return (f'<h2 id="{section.name}">{html.escape(section.title)}</h2><p>{html.escape(section.text)}</p>'
            f'<div class="plots">{"".join(drawn)}</div>{timeline.html_table(timelines)}'
            f'<details{"" if drawn else " open"}><summary>All figures, with their ranges</summary>{_table(rows, 2)}'
            '</details>')


def _table(table, first_number):
    """The cells lose their Markdown. Those from the column `first_number` on hold numbers."""
    head, *rows = ([html.escape(cell.replace("**", "").replace("`", "")) for cell in cells] for cells in table)
    cells = "".join("<tr>" + "".join(f'<td{" class=number" if at >= first_number else ""}>{cell}</td>'
                                     for at, cell in enumerate(row)) + "</tr>" for row in rows)
    return f'<div class="wide"><table><tr><th>{"</th><th>".join(head)}</th></tr>{cells}</table></div>'


def _bars(document, section, metric):
    about, summary = METRICS[metric], document["summary"]
    cases = []
    for name, row in _with_neighbours(section):
        kinds = {kind: (value(summary, row, kind, metric), measured[metric]["min"], measured[metric]["max"])
                 for kind, measured in summary.get(row, {}).items() if metric in measured and kind in plots.ORDER}
        if kinds:
            cases.append((tables.case_label(document, row, name), kinds))
    if not cases:
        return []
    better = "Longer bars are better." if about.better == MORE else "Shorter bars are better."
    is_time = about.unit == "µs"
    title = about.title if is_time or not about.unit else f"{about.title}, {about.unit}"
    return [_figure(title, about.says, better, plots.bars(cases, about.says, plots.time_text if is_time else short))]


def _guest(counted):
    """Plots of what was counted in a guest, one for each size of reply."""
    if not counted:
        return []
    says = (f"Server instructions per response byte, counted in a virtual machine with Linux {counted['kernel']} "
            f"(TLS 1.3, {counted['cipher']}).")
    drawn = []
    for at, size in enumerate(counted["sizes"]):
        cases = [(name, {"raw" if name.startswith("raw") else "pelton": (counts[at],) * 3})
                 for name, counts in counted["instructions_per_byte"].items()]
        drawn.append(_figure(f"Kernel TLS, responses of {size >> 10} KiB", says, "Shorter bars are better.",
                             plots.bars(cases, says)))
    return drawn


def _with_neighbours(section):
    """The section's cases, each followed by the one of another section that it is to be compared with."""
    for name, row in section.cases:
        yield name, row.name
        plain = row.name.removesuffix("-tls")
        if plain in section.also:
            yield "the same in plaintext", plain


def _curves(document, section):
    drawn = []
    for name, row in section.cases:
        lines = {kind: points for kind, samples in document["samples"].get(row.name, {}).items()
                 if (points := _merged([sample["curve_us"] for sample in samples if "curve_us" in sample]))}
        if not lines:
            continue
        rates = [f"{plots.SHORT_NAMES[kind]} {short(value(document['summary'], row.name, kind, 'intended_per_s'))}"
                 for kind in plots.ORDER if kind in lines and kind != "raw"]
        says = f"Time from producer to consumer by percentile. Records per second: {', '.join(rates)}."
        drawn.append(_figure(tables.case_label(document, row.name, name[0].upper() + name[1:]), says,
                             "Lower lines are better.", plots.curves(lines, says)))
    return drawn


def _merged(curves):
    """Median, lowest and highest of the rounds at every percentile that all of them reach."""
    points = []
    for together in zip(*curves):
        figures = [us for _, us in together]
        points.append((together[0][0], statistics.median(figures), min(figures), max(figures)))
    return points if points and points[-1][0] >= 50 else []


def _goals(document):
    table = tables.targets(document)
    if not table:
        return ""
    return (f"<h2>Targets</h2><p>{tables.tally(table)}</p><details><summary>Details</summary>"
            f"{_table(table, 2)}</details>")


def _failures(failures):
    if not failures:
        return ""
    lines = "".join(f"<li>{html.escape(failure.splitlines()[0])}</li>" for failure in failures)
    return f"<h2>Not measured</h2><ul>{lines}</ul>"
