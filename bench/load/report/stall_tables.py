"""Renders the results of bench/load/compare_stalls as Markdown, for the terminal and the performance report."""

from bench.load.report.client_tables import Document, Table, render
from bench.load.suite import stall_rows

_BROKERS = {"pelton": "Pelton", "baseline": "Baseline"}
_METRICS = {
    "longest_iteration_ms": "longest iteration, CPU ms",
    "longest_stall_ms": "longest stall, ms",
    "duration_ms": "duration, ms",
}


def markdown(document: Document) -> str:
    versions = (
        f"Pelton {document['machine']['pelton']}. A cell has the worst round, or the median for a duration, and the "
        "range of the rounds."
    )
    measured = {kind for kinds in document["summary"].values() for kind in kinds}
    columns = {kind: title for kind, title in _BROKERS.items() if kind in measured}
    tables: list[Table] = [
        (columns, [(case.name, metric, f"`{case.name}`: {text}") for case in stall_rows.CASES])
        for metric, text in _METRICS.items()
    ]
    return render(document, versions, tables)
