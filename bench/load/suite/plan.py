"""Decides which brokers a row runs on, and in how many rounds."""

from typing import Any

from bench.load.suite import goals
from bench.load.suite.case import Case

# A publication has the rows of the main run that a target needs, and these. A default run has a few more.
ALSO_PUBLISHED = {"produce-128k", "latency-pinned", "latency-polling"}
ALSO_BY_DEFAULT = ALSO_PUBLISHED | {"json-lz4-rdkafka", "latency-same", "idle-connections"}
# These samples are slow and no target needs them. --all takes them in every round.
_OMITTED = {
    *((row, "kafka") for row in ("cold-catch-up", "idle-connections-tls", "start-3gb")),
    ("produce-128k", "raw"),
}
# These samples are slow, and they hardly vary or no target needs them. --all takes them in every round too.
_FIRST_ROUND_ONLY = {
    *((row, "kafka") for row in ("start-empty", "idle-connections", "long-poll-1000")),
    *((row, "kafka") for row in ("slow-consumers", "handshakes", "produce-1000-partitions", "latency-polling")),
    *(("waiting-10000", kind) for kind in ("kafka", "pelton")),
    ("overload", "kafka"),
    ("keyed-synced", "kafka"),
    ("idle-connections-tls", "pelton"),
}


def kinds_of(row: Any) -> tuple[str, ...]:
    if isinstance(row, Case):
        return row.kinds
    has = {"kafka": getattr(row, "has_kafka", True), "pelton": True, "raw": row.has_raw}
    return tuple(kind for kind in has if has[kind])


def rounds_of(row: Any, kind: str, rounds: int, *, everything: bool = False) -> int:
    """Returns how many of a run's rounds take a sample of this row from this kind of server."""
    if kind not in kinds_of(row) or (not everything and (row.name, kind) in _OMITTED):
        return 0
    first_only = (row.name, kind) in _FIRST_ROUND_ONLY or (kind == "raw" and not _is_judged_against_raw(row))
    return 1 if getattr(row, "once", False) or (first_only and not everything) else rounds


def _is_judged_against_raw(row: Any) -> bool:
    own = row.goals if isinstance(row, Case) else [goal for goal in goals.GOALS if goal.row == row.name]
    return any(getattr(goal, "other", "") == "raw" for goal in own)
