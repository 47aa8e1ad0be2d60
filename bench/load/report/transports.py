"""Renders the section `transports`, for `bench/load/run tls` and for docs/performance.md."""

from bench.load.report import charts, metrics, tables
from bench.load.report.tables import Document
from bench.load.suite import host
from bench.load.suite.results import NAMES, differ, false_difference_chance, pairs, ratio_terms, short, value
from bench.load.suite.transport_rows import TRANSPORTS, row_name

CHART_FILE = "performance-tls.svg"
_LINES = [
    ("produce", "mb_per_s", "Produce throughput, MB/s"),
    ("produce", "cpu_s_per_gb", "Produce broker CPU, s/GB"),
    ("latency", "ack_p50_us", "Produce latency p50, µs"),
    ("latency", "ack_p99_us", "Produce latency p99, µs"),
    ("consume", "mb_per_s", "Consume throughput, MB/s"),
    ("consume", "cpu_s_per_gb", "Consume broker CPU, s/GB"),
    ("latency", "consumed_p50_us", "Consume latency p50, µs"),
    ("latency", "consumed_p99_us", "Consume latency p99, µs"),
]
_SERIES = (
    charts.Series("Pelton, plaintext", "pelton", "plaintext"),
    charts.Series("Pelton, user TLS", "pelton", "user-space", opacity=0.15),
    charts.Series("Pelton, kernel TLS", "pelton", "kernel", opacity=0.55),
    charts.Series("Kafka, plaintext", "kafka", "plaintext"),
    charts.Series("Kafka, TLS", "kafka", "user-space", opacity=0.15),
)
_LEGEND = """
Each cell has the median of the rounds (for CPU, the minimum), their range, and the ratio to plaintext with
its range within the rounds. "?" marks an uncertain ratio, which shows no difference beyond the noise. To narrow its
range, raise --scale and stop other work on the machine. Both brokers acknowledge from the page cache.
Latency runs from the send of a single record to its acknowledgement (produce) or its delivery (consume)."""
_NO_KERNEL_TLS = "Kernel TLS is unavailable. Run `sudo modprobe tls` on the host, whose kernel needs CONFIG_TLS."


def table(document: Document) -> str:
    rows = []
    for kind in dict.fromkeys(series.kind for series in _measured_series(document)):
        rows += [[""] * (1 + len(TRANSPORTS)), [NAMES[kind], *TRANSPORTS.values()]]
        for load, metric, label in _LINES:
            rows.append([f"  {label}", *(_cell(document, kind, load, each, metric) for each in TRANSPORTS)])
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    text = "\n".join("   ".join(map(str.ljust, row, widths)).rstrip() for row in rows)
    lines = [text, _LEGEND]
    if "*" in text:
        lines.append("* The client used a whole core, so the broker may be able to do more.")
    if document["settings"].get("repeats"):
        lines.append(tables.repeats(document))
    taken = (sample for kinds in document["samples"].values() for samples in kinds.values() for sample in samples)
    if any(map(host.is_disturbed, taken)):
        lines.append("The host took the CPUs away during samples that count, so it limits their figures.")
    if (chance := _false_difference_chance(document)) >= 0.01:
        lines.append(f"With so few rounds, up to {100 * chance:.3g}% of the rows show an unmarked ratio by chance.")
    if document["machine"]["kernel_tls"] != "yes":
        lines.append(_NO_KERNEL_TLS)
    if document["settings"]["quick"]:
        lines.append("The loads of --quick are too short for a steady state, so these figures are rough.")
    return "\n".join(lines + [f"Failed: {failure.splitlines()[0]}" for failure in document["failures"]])


def chart(document: Document) -> charts.Chart:
    series = _measured_series(document)
    cases = [(row_name(load, ""), metric, label) for load, metric, label in _LINES if series]
    better = "lower is better, except for throughput"
    return charts.Chart("Plaintext and TLS", "Median round (CPU: best)", cases, series, better)


def cpu_chart(document: Document) -> charts.Chart:
    whole = chart(document)
    cases = [case for case in whole.cases if case[1] == "cpu_s_per_gb"]
    return charts.Chart("Broker CPU with plaintext and TLS", "Best round", cases, whole.series)


def published(document: Document) -> str:
    """Returns the chart and the table of docs/performance.md. Each of Pelton's TLS columns has a ratio to plaintext."""
    summary, columns = document["summary"], {}
    for series in _measured_series(document):
        figures, ratios = [], []
        for load, metric, _ in _LINES:
            side, plain = ((row_name(load, each), series.kind) for each in (series.row_suffix, "plaintext"))
            figure, compared = value(summary, *side, metric), metrics.ratio(summary, metric, side, plain)
            figures.append(tables.NOT_MEASURED if figure is None else short(figure))
            ratios.append(compared.text if compared else "")
        columns[series.name] = figures
        if series.kind == "pelton" and series.row_suffix != "plaintext":
            columns[f"{TRANSPORTS[series.row_suffix]} to plaintext"] = ratios
    labels = [label + tables.limits(document, *(row_name(load, it) for it in TRANSPORTS)) for load, _, label in _LINES]
    rows = [list(cells) for cells in zip(labels, *columns.values(), strict=True) if columns]
    image = f"![Broker CPU time per GB with plaintext and with TLS]({CHART_FILE})\n\n"
    text = tables.figures_text(["Measurement", *columns], rows)
    return image + text if charts.has_cases(cpu_chart(document), document) else text


def _measured_series(document: Document) -> tuple[charts.Series, ...]:
    return tuple(
        series
        for series in _SERIES
        if any(series.kind in document["summary"].get(row_name(load, series.row_suffix), {}) for load, _, _ in _LINES)
    )


def _false_difference_chance(document: Document) -> float:
    """Returns the chance for the worst row. It counts the rounds that have a result, because samples may fail."""
    worst = 0.0
    for kind in NAMES:
        for load, metric, _ in _LINES:
            plain, *others = sides = [(row_name(load, each), kind) for each in TRANSPORTS]
            measured = [side for side in sides if value(document["summary"], *side, metric) is not None]
            rounds = [len(pairs(document["summary"], metric, plain, it)) for it in others if {plain, it} <= {*measured}]
            worst = max(worst, sum(map(false_difference_chance, rounds)))
    return min(worst, 1.0)


def _cell(document: Document, kind: str, load: str, transport: str, metric: str) -> str:
    summary, row, plain_row = document["summary"], row_name(load, transport), row_name(load, "plaintext")
    if transport == "kernel" and kind == "kafka":
        return "not supported"
    if (figure := value(summary, row, kind, metric)) is None:
        return "unavailable" if transport == "kernel" and document["machine"]["kernel_tls"] != "yes" else "not measured"
    rounds = summary[row][kind][metric]
    text: str = short(figure) + ("*" if metric == "mb_per_s" and value(summary, row, kind, "generator_limit") else "")
    if len(rounds["values"]) > 1:
        text += f" ({short(rounds['min'])}–{short(rounds['max'])})"
    if row != plain_row and value(summary, plain_row, kind, metric):
        sides = (row, kind), (plain_row, kind)
        paired, (ours, plain) = pairs(summary, metric, *sides), ratio_terms(summary, metric, *sides)
        text += f"  {metrics.factor_text(ours / plain)}×{'' if differ(paired) else '?'} ({metrics.ratio_range(paired)})"
    return text
