"""Two result files side by side."""

from bench.load.suite import sections
from bench.load.report.metrics import LESS, METRICS
from bench.load.suite.results import NAMES, overlap, short, value

_MATTERS = ("processor", "cores", "kernel", "file_system", "apache_kafka", "java", "openssl")


def lines(before, after, everything=False):
    """A table in Markdown, with a warning for each fact that makes the files hard to compare."""
    told = [f"A: {before['machine']['date']}, Pelton {before['machine']['pelton']}",
            f"B: {after['machine']['date']}, Pelton {after['machine']['pelton']}"]
    for name in _MATTERS:
        if before["machine"].get(name) != after["machine"].get(name):
            told.append(f"Differs: {name.replace('_', ' ')}: "
                        f"{before['machine'].get(name)} / {after['machine'].get(name)}")
    for name in ("quick", "scale", "warm_up_gb"):
        if before["settings"].get(name) != after["settings"].get(name):
            told.append(f"Differs: {name.replace('_', ' ')}: "
                        f"{before['settings'].get(name)} / {after['settings'].get(name)}")
    rows = [row for name, kinds in before["summary"].items() for kind in kinds
            for row in _rows(before, after, name, kind, everything)]
    if not rows:
        return [*told, "", "No difference beyond the spread of the rounds."]
    return [*told, "", "| case | | metric | A | B | B to A | |", "|---|---|---|---|---|---|---|",
            *("| " + " | ".join(row) + " |" for row in rows)]


def _rows(before, after, name, kind, everything):
    for metric, about in METRICS.items():
        first, second = (file["summary"].get(name, {}).get(kind, {}).get(metric) for file in (before, after))
        if not first or not second or (overlap(first, second) and not everything):
            continue
        old, new = (value(file["summary"], name, kind, metric) for file in (before, after))
        word = "" if old == new or not about.better else "better" if (new < old) == (about.better == LESS) else "worse"
        word = word if min(len(first["values"]), len(second["values"])) > 1 else "1 round"
        yield [sections.label(name), NAMES.get(kind, kind), f"{about.title}, {about.unit}", short(old), short(new),
               f"{new / old:.2f}" if old else "–", word]
