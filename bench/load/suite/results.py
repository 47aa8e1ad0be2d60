"""Samples, their summaries and the result file. A result file holds all that the pages are made of, so that they can
be made again from it, and two of them compared."""

import json
import pathlib
import statistics

FORMAT = 1
KINDS = ("kafka", "pelton", "raw")
NAMES = {"kafka": "Apache Kafka", "pelton": "Pelton", "raw": "Raw", "baseline": "Baseline", "unpaced": "Pacing off",
         "java": "Java"}
# Bounds, which every round has to keep.
WORST_CASES = {"longest_call_ms", "longest_sleep_ms", "threads_more", "rss_mib_more", "rss_mib_max",
               "other_produce_max_us", "other_metadata_max_us", "other_max_us", "longest_stall_ms",
               "longest_iteration_ms"}


def summary(values):
    return {"min": min(values), "median": statistics.median(values), "max": max(values), "values": values}


def summarise(samples):
    """{row: {kind: [sample, ...]}} -> {row: {kind: {metric: summary}}}. A metric counts when every sample has it and
    it is a number; curves stay in the samples."""
    return {row: {kind: _metrics(taken) for kind, taken in kinds.items() if taken} for row, kinds in samples.items()}


def _metrics(taken):
    shared = [name for name, value in taken[0].items()
              if isinstance(value, (int, float)) and all(name in sample for sample in taken)]
    return {name: summary([sample[name] for sample in taken]) for name in shared}


def value(summaries, row, kind, metric):
    """What a metric is compared by: the minimum for CPU, since other work on the machine only ever adds to it, the
    maximum for worst cases, the median for everything else. None when it was not measured."""
    found = summaries.get(row, {}).get(kind, {}).get(metric)
    if found is None:
        return None
    return found[_statistic(metric)]


def _statistic(metric: str) -> str:
    return "min" if metric.startswith("cpu_") else "max" if metric in WORST_CASES else "median"


def ratio_terms(summaries: dict, metric: str, *sides: tuple[str, str]) -> list[float]:
    """Returns each side's value(), but only of the rounds that all sides have, if there are several. The quotient of
    two medians, minima or maxima of the same rounds always lies within the range of the rounds' own quotients."""
    if len(paired := pairs(summaries, metric, *sides)) < 2:
        return [value(summaries, *side, metric) for side in sides]
    return [summary(figures)[_statistic(metric)] for figures in zip(*paired)]


def overlap(first, second):
    """Returns whether the ranges of two summaries overlap. Only this can compare two runs, which have no pairs."""
    return first["min"] <= second["max"] and second["min"] <= first["max"]


def pairs(summaries: dict, metric: str, *sides: tuple[str, str]) -> list[tuple[float, ...]]:
    """Returns the values of the sides, each a (row, kind), in every round that has them all."""
    by_round = [_by_round(summaries[row][kind], metric) for row, kind in sides]
    return [tuple(side[number] for side in by_round) for number in by_round[0]
            if all(number in side for side in by_round)]


def single_rounds(summaries: dict) -> list[dict]:
    """Returns summaries of the same form for each round alone."""
    rounds: dict[int, dict] = {}
    for row, kinds in summaries.items():
        for kind, measured in kinds.items():
            for metric in measured:
                for number, figure in _by_round(measured, metric).items():
                    rounds.setdefault(number, {}).setdefault(row, {}).setdefault(kind, {})[metric] = summary([figure])
    return list(rounds.values())


def _by_round(measured: dict, metric: str) -> dict[int, float]:
    values = measured[metric]["values"]
    return dict(zip(measured["round"]["values"] if "round" in measured else range(len(values)), values))


def differ(paired: list[tuple[float, ...]]) -> bool:
    """Two sides differ if there are at least two rounds, and the same side has the higher value in all of them."""
    return len(paired) > 1 and (all(a < b for a, b in paired) or all(a > b for a, b in paired))


def false_difference_chance(rounds: int) -> float:
    """Returns the probability that two sides differ although they perform alike."""
    return 2 / 2**rounds if rounds > 1 else 0


def short(number):
    """Three digits that count, no exponent."""
    if abs(number) >= 1000:
        return f"{number:,.0f}"
    return f"{number:.3g}" if abs(number) >= 0.001 or number == 0 else "0"


def to_json(item, indent=""):
    """Puts each innermost object, such as a sample, on one line."""
    members = item.values() if isinstance(item, dict) else item if isinstance(item, list) else []
    if not any(isinstance(each, dict) or "\n" in to_json(each) for each in members):
        return json.dumps(item)
    inner = indent + " "
    if isinstance(item, list):
        return "[\n" + ",\n".join(inner + to_json(each, inner) for each in item) + f"\n{indent}]"
    lines = (f"{inner}{json.dumps(str(name))}: {to_json(each, inner)}" for name, each in item.items())
    return "{\n" + ",\n".join(lines) + f"\n{indent}}}"


def write(path, machine, settings, samples, verdicts, failures, guest=None):
    """guest: see guest_costs.count; None when nothing was counted there."""
    document = {"format": FORMAT, "machine": machine, "settings": settings, "samples": samples, "guest": guest,
                "summary": summarise(samples), "goals": [vars(verdict) for verdict in verdicts], "failures": failures}
    pathlib.Path(path).write_text(to_json(document) + "\n")
    return document


def read(path):
    document = json.loads(pathlib.Path(path).read_text())
    if document.get("format") != FORMAT:
        raise ValueError(f"{path}: no result file of format {FORMAT}")
    return document
