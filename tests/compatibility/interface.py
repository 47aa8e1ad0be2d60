"""The promise about the interface: no entry of interface.txt disappears.

The list and the observations both map a subject, such as "api controller ApiVersions", to a set of items, such as
the versions of that API. Each subject and each of its items is an entry.
"""

from pathlib import Path

from tests.e2e.case import expect

LIST = Path(__file__).resolve().parent / "interface.txt"
_HEADER = """\
# What Pelton offers to clients and operators, as "subject: items". No subject and no item may disappear.
# tests/compatibility/run --add-interface adds the entries of the current build.
"""


def read():
    rows = (line.partition(":") for line in LIST.read_text().splitlines() if line and not line.startswith("#"))
    return {subject: set(items.split()) for subject, _, items in rows}


def kinds():
    """Returns the first words of the listed subjects."""
    return sorted({subject.split()[0] for subject in read()})


def check(kind, observed):
    """Fails if a listed entry of this kind was not observed."""
    listed = {subject: items for subject, items in read().items() if subject.split()[0] == kind}
    missing = _difference(listed, observed)
    expect(not missing, f"no longer offered: {'; '.join(missing)}. {LIST.name} lists it as released, so restore it.")


def add(observed):
    """Adds the observed entries to the list and returns the additions. It never removes an entry."""
    listed = read()
    additions = _difference(observed, listed)
    for subject, items in observed.items():
        listed.setdefault(subject, set()).update(items)
    LIST.write_text(_HEADER + "".join(f"{_line(subject, listed[subject])}\n" for subject in sorted(listed)))
    return additions


def json_fields(value):
    """Returns the paths of all fields in a JSON value, such as "items.name". A list adds nothing to a path."""
    if isinstance(value, list):
        return {path for element in value for path in json_fields(element)}
    if not isinstance(value, dict):
        return set()
    return {*value, *(f"{name}.{path}" for name, inner in value.items() for path in json_fields(inner))}


def _difference(entries, others):
    """Returns a line for each subject that has an entry which `others` lacks."""
    return [
        _line(subject, items - others.get(subject, set()))
        for subject, items in sorted(entries.items())
        if subject not in others or not items <= others[subject]
    ]


def _line(subject, items):
    ordered = sorted(items, key=lambda item: item.zfill(10) if item.isdigit() else item)
    return f"{subject}: {' '.join(ordered)}" if items else subject
