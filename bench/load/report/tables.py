"""The tables of all sections, for the terminal, results.md, the HTML report and bench/report.md."""

import textwrap
from typing import Any

from bench.load.report import metrics, timeline
from bench.load.report.metrics import METRICS
from bench.load.suite import goals, host, plan, sections, transport_rows
from bench.load.suite.results import NAMES, false_difference_chance, short, single_rounds, value

# A result file, as results.write() creates it. One that merges several has them in "sources", by result set.
Document = dict[str, Any]
# The first row is the head.
Table = list[list[str]]

NOT_MEASURED = "not measured"
# The machine limits a broker that needs more than the first share of its cores, or more than the second together with
# the clients and the model. A thread that wakes then often finds no idle core.
_MAX_BROKER_SHARE, _MAX_BUSY_SHARE = 0.5, 0.75

_LEGEND = (
    "A cell has the compared value and the range of the rounds. A ratio has the range of the ratios within the rounds, "
    "and is uncertain if that includes 1. To narrow it, raise --scale or --seconds, and stop other work on the "
    "machine.")


def markdown(document: Document) -> str:
    """The whole page: for the terminal, and for build/bench/results.md."""
    rough = "A short run: its figures are rough. " if document["settings"]["quick"] else ""
    legend = paragraph(rough + _LEGEND + chance(document))
    return f"# Pelton beside Apache Kafka\n\n{legend}\n\n{all_figures(document)}"


def chance(document: Document) -> str:
    """Returns a sentence, with a space before it, if the usual number of rounds allows many false differences."""
    rounds = document["settings"]["rounds"]
    percent = 100 * false_difference_chance(rounds)
    sentence = f" If two brokers are equally fast, one still wins all {rounds} rounds in {percent:.2g}% of the rows."
    return sentence if percent >= 1 else ""


def all_figures(document: Document, is_published: bool = False) -> str:
    parts = ["## Setup\n", table_text(setup(document))]
    if verdicts := targets(document, is_published):
        parts += ["## Targets\n", table_text(verdicts)]
    for section in sections.SECTIONS:
        if table := section_table(document, section):
            parts += [f"## {section.title}\n", paragraph(section.text) + "\n", table_text(table)]
        if lines := timeline.markdown(timeline.of(document, section.name), with_chart=is_published):
            parts.append("\n".join(lines[1:]) + "\n")
    if lines := guest_table(document.get("guest")):
        parts.append("\n".join(lines[1:]) + "\n")
    gaps = [failure.splitlines()[0] for failure in document["failures"]]
    if is_published and (absent := [f"`{row}`" for row in absent_rows(document)]):
        gaps.append(f"These cases have no results: {', '.join(absent)}.")
    if gaps:
        parts += ["## Not measured\n", "".join(paragraph(f"- {gap}", "  ") + "\n" for gap in gaps)]
    return "\n".join(parts)


def table_text(table: Table) -> str:
    first, *others = (f"| {' | '.join(cells)} |" for cells in table)
    return "\n".join([first, "|---" * len(table[0]) + "|", *others]) + "\n"


def figures_text(head: list[str], rows: Table) -> str:
    return table_text([head, *rows]) if rows else "The published results have no such figure.\n"


def paragraph(text: str, indent: str = "") -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False, subsequent_indent=indent)


def version(document: Document) -> str:
    """Returns the measured version with its commit, because many builds share a version."""
    return " and ".join(dict.fromkeys(each["machine"]["pelton"] for each in sources(document).values()))


def absent_rows(document: Document) -> list[str]:
    impossible = transport_rows.KERNEL_ROWS if document["machine"].get("kernel_tls") != "yes" else ()
    return [row.name for row in sections.choose([], publishing=True)
            if row.name not in impossible and not document["summary"].get(row.name)]


def sources(document: Document) -> dict[str, Document]:
    return document.get("sources", {"": document})


def setup(document: Document) -> Table:
    """Each item has one row for each of its values. If the result sets differ in it, the rows name them."""
    found: dict[str, dict[str, list[str]]] = {}
    for name, source in sources(document).items():
        facts = {item.replace("_", " "): fact for item, fact in source["machine"].items()}
        facts |= {"command": f"`{source['settings']['command']}`", "note": source["settings"].get("note")}
        for item, fact in facts.items():
            if fact is not None and (item not in ("date", "load average") or "sources" not in document):
                names = found.setdefault(item, {}).setdefault(str(fact), [])
                names.append("main run" if name == sections.MAIN else name)
    everywhere = len(sources(document))
    return [["Item", "Value"], *(
        [item if len(names) == everywhere else f"{item} ({', '.join(names)})", fact]
        for item, facts in found.items() for fact, names in facts.items()), ["repeats", repeats(document)]]


def repeats(document: Document) -> str:
    """Says how often the host has disturbed a round. Each kind of a round has the same number of repeats."""
    by_round = {(row, sample["round"]): sample["repeats"] for row, kinds in document["samples"].items()
                for taken in kinds.values() for sample in taken if "repeats" in sample}
    if not any(source["settings"].get("repeats") for source in sources(document).values()):
        return "No round was repeated, even if the host disturbed it."
    return (f"Rounds that were repeated because of the host: {sum(map(bool, by_round.values()))} of {len(by_round)}. "
            f"Repeats: {sum(by_round.values())}.")


def targets(document: Document, with_unmeasured: bool = False) -> Table:
    rows, rounds = [], single_rounds(document["summary"])
    for goal in sections.GOALS:
        if verdict := goal.judge(document["summary"]):
            rows.append([f"`{goal.row}`", verdict.goal, verdict.measured, goals.outcome(goal, rounds)])
        elif with_unmeasured and goal.row in absent_rows(document):
            rows.append([f"`{goal.row}`", goal.text, "", NOT_MEASURED])
    return [["Case", "Target", "Measured", "Result"], *rows] if rows else []


def tally(verdicts: Table) -> str:
    outcomes = [cells[-1] for cells in verdicts[1:]]
    reached, missed = outcomes.count(goals.REACHED), outcomes.count(goals.MISSED)
    return f"Performance targets: {reached} reached, {missed} missed, {len(outcomes) - reached - missed} undecided."


def section_table(document: Document, section: sections.Section) -> Table:
    """Has a column for each kind with results, and for each ratio that a row has. It is empty without results."""
    summary = document["summary"]
    kinds = list(dict.fromkeys(
        kind for _, row in section.cases for kind in plan.kinds_of(row) if kind in summary.get(row.name, {})))
    rows = []
    for text, row in section.cases:
        label = f"{case_label(document, row.name, text)} (`{row.name}`)"
        for metric in METRICS:
            if any(cells := [cell(document, row.name, kind, metric) for kind in kinds]):
                ratios = (ratio_cell(summary, row.name, metric, other) for other in ("kafka", "baseline"))
                rows.append([label, metrics.title(metric), *cells, *ratios])
                label = ""
    head = ["Case", "Metric", *(NAMES.get(kind, kind) for kind in kinds), "Pelton to Kafka", "Pelton to baseline"]
    used = [at for at in range(len(head)) if any(cells[at] for cells in rows)]
    return [[cells[at] for at in used] for cells in (head, *rows)] if rows else []


def ratio_cell(summary: dict, row: str, metric: str, other: str = "kafka") -> str:
    compared = metrics.ratio(summary, metric, (row, "pelton"), (row, other))
    if not compared or not METRICS[metric].better:
        return ""
    return f"**{compared.text}, worse**" if metrics.is_worse(compared, metric) else compared.text


def cell(document: Document, row: str, kind: str, metric: str) -> str:
    compared = value(document["summary"], row, kind, metric)
    if compared is None:
        return ""
    rounds = document["summary"][row][kind][metric]
    spread = f"{_number(rounds['min'])}–{_number(rounds['max'])}" if len(rounds["values"]) > 1 else "1 round"
    return f"{_number(compared)} ({spread})"


def _number(number: float) -> str:
    """Unlike short(), this does not round a few allocations in a million records to 0."""
    return f"{number:.1e}" if 0 < number < 0.001 else short(number)


def case_label(document, row, text):
    """With who encrypted, as the kernel told it, what there was less of than the text says, and its limits."""
    kinds = document["summary"].get(row, {})
    here = [sample["here"] for taken in document["samples"].get(row, {}).values()
            for sample in taken if "here" in sample]
    text += f" (here: {here[0]})" if here else ""
    if "kernel_tls" in kinds.get("pelton", {}) and row.endswith("-tls"):
        text += f" ({encryption(kinds['pelton']['kernel_tls'])})"
    return text + limits(document, row)


def limits(document: Document, *rows: str) -> str:
    """Returns a mark, with a space before it, for each thing that limited a broker's figures in one of the rows."""
    summary = document["summary"]
    sides = [(row, kind) for row in rows for kind in summary.get(row, {}) if kind != "raw"]
    found = {
        "generator": any(summary[row][kind].get("generator_limit", {"max": 0})["max"] > 0 for row, kind in sides),
        "machine": any(is_short_of_cores(document, row) for row in rows),
        "host": any(host.is_disturbed(sample, document["machine"]["cores"])
                    for row, kind in sides for sample in document["samples"][row][kind]),
    }
    return "".join(f" (limit: the {name})" for name, is_limit in found.items() if is_limit)


def used_cores(document: Document, row: str, kind: str) -> list[float]:
    """Returns the cores of the brokers and those of everything else, as far as they were measured."""
    found = (value(document["summary"], row, kind, metric) for metric in ("cores", "other_cores"))
    return [cores for cores in found if cores is not None]


def is_short_of_cores(document: Document, row: str) -> bool:
    cores = document["machine"]["cores"]
    by_kind = filter(None, (used_cores(document, row, kind) for kind in ("pelton", "kafka")))
    return any(used[0] > _MAX_BROKER_SHARE * cores or sum(used) > _MAX_BUSY_SHARE * cores for used in by_kind)


def encryption(in_kernel):
    if in_kernel["min"] == 1:
        return "kernel TLS"
    return "user-space TLS" if in_kernel["max"] == 0 else "kernel TLS in some rounds"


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
