"""Tables in Markdown: what was measured on, minimum, median and maximum of every metric, goals, and what failed."""

from bench.load.suite import sections
from bench.load.report import timeline
from bench.load.report.metrics import METRICS, ratio_text
from bench.load.suite.results import KINDS, NAMES, short


def markdown(document):
    """The whole page: for the terminal, and for build/bench/results.md."""
    machine, settings = document["machine"], document["settings"]
    lines = [f"# Pelton beside Apache Kafka, {machine['date']}", "", _setting(settings), "",
             "| machine | |", "|---|---|",
             *(f"| {name.replace('_', ' ')} | {fact} |" for name, fact in machine.items()), "",
             "Each cell: minimum / median / maximum of the rounds. The last column compares minima of CPU, maxima of "
             "worst cases and medians "
             "of everything else. A ratio is uncertain if the ranges overlap."]
    for section in sections.SECTIONS:
        rows = table_rows(document, section)
        if rows:
            lines += ["", f"## {section.title}", "", section.text, "",
                      "| case | metric | " + " | ".join(NAMES[kind] for kind in KINDS) + " | Pelton to Kafka |",
                      "|---|---|" + "---|" * len(KINDS) + "---|",
                      *("| " + " | ".join(cells) + " |" for cells in rows)]
            lines += timeline.markdown(timeline.of(document, section.name))
    lines += guest_table(document.get("guest")) + _goals(document) + _failures(document["failures"])
    return "\n".join(lines) + "\n"


def rounds(settings):
    return "1 round" if settings["rounds"] == 1 else f"{settings['rounds']} rounds"


def _setting(settings):
    size = "A short run: its figures are rough. " if settings["quick"] else ""
    return (f"{size}{rounds(settings)}, warm-up of {settings['warm_up_gb']:g} GB on each broker, lengths of "
            f"the loads times {settings['scale']:g}. Counts in the name of a case are not scaled.")


def table_rows(document, section):
    """Cells of every (case, metric) of a section that was measured."""
    summary = document["summary"]
    rows = []
    for text, row in section.cases:
        for metric, about in METRICS.items():
            cells = [spread(summary.get(row.name, {}).get(kind, {}).get(metric)) for kind in KINDS]
            if any(cells):
                told = ratio_text(summary, row.name, metric)
                unit = f", {about.unit}" if about.unit else ""
                rows.append([case_label(document, row.name, text), f"{about.title}{unit}",
                             *(cell or "–" for cell in cells), told[0] if told else ""])
    return rows


def case_label(document, row, text):
    """With who encrypted, as the kernel told it, what there was less of than the text says, and a mark where the
    generator was the limit."""
    kinds = document["summary"].get(row, {})
    here = [sample["here"] for taken in document["samples"].get(row, {}).values()
            for sample in taken if "here" in sample]
    text += f" (here: {here[0]})" if here else ""
    if "kernel_tls" in kinds.get("pelton", {}) and row.endswith("-tls"):
        text += f" ({encryption(kinds['pelton']['kernel_tls'])})"
    if any(metrics.get("generator_limit", {"max": 0})["max"] > 0 for kind, metrics in kinds.items() if kind != "raw"):
        text += " (limit: the generator)"
    return text


def goal_label(document, goal):
    return case_label(document, goal["row"], sections.label(goal["row"]))


def encryption(in_kernel):
    if in_kernel["min"] == 1:
        return "kernel TLS"
    return "user-space TLS" if in_kernel["max"] == 0 else "kernel TLS in some rounds"


def spread(summary):
    if not summary:
        return ""
    if len(summary["values"]) == 1:
        return short(summary["min"])
    return " / ".join(short(summary[name]) for name in ("min", "median", "max"))


def guest_table(counted):
    if not counted:
        return []
    sizes = [f"{size >> 10} KiB" for size in counted["sizes"]]
    return ["", "## Kernel TLS, counted in a virtual machine", "",
            f"Server instructions per response byte; Linux {counted['kernel']}, TLS 1.3, "
            f"{counted['cipher']}.", "",
            "| Server | " + " | ".join(sizes) + " |", "|---|" + "---|" * len(sizes),
            *(f"| {name} | " + " | ".join(short(count) for count in counts) + " |"
              for name, counts in counted["instructions_per_byte"].items())]


def _goals(document):
    goals = document["goals"]
    if not goals:
        return []
    return ["", "## Targets", "", "| | case | target | measured |", "|---|---|---|---|",
            *(f"| {'reached' if goal['reached'] else '**missed**'} | {goal_label(document, goal)} | {goal['goal']} | "
              f"{goal['measured']} |" for goal in goals)]


def _failures(failures):
    if not failures:
        return []
    return ["", "## Not measured", "", *(f"- {failure.splitlines()[0]}" for failure in failures)]
