"""Decides which brokers a row runs on, and in how many rounds."""

from typing import Any

from bench.load.suite import goals, transport_rows
from bench.load.suite.case import Case

# A publication and a default run have the rows of the main run that a target needs, and these.
_TRANSPORTS = {row.name for _, row in transport_rows.CASES}
_PINNED = {"latency-pinned", "latency-polling"}
ALSO_PUBLISHED = _PINNED | _TRANSPORTS
ALSO_BY_DEFAULT = _PINNED | {"produce-128k", "json-lz4-rdkafka", "latency-same", "idle-connections"}
# These samples are slow and no target needs them. --all takes them in every round.
_OMITTED = {
    *((row, "kafka") for row in ("cold-catch-up", "idle-connections-tls", "start-3gb")),
    *((row, "kafka") for row in ("flat-fetch-1m-tls", "latency-polling", "overload", "tiered-tail")),
    *((row, "raw") for row in ("produce-128k", "paced-defaults")),
}
# These samples are slow, and they hardly vary or no target needs them. --all takes them in every round too.
_FIRST_ROUND_ONLY = {
    *((row, "kafka") for row in ("start-empty", "start-1000", "idle", "idle-connections", "long-poll-1000")),
    *((row, "kafka") for row in ("slow-consumers", "handshakes", "produce-1000-partitions")),
    *(("waiting-10000", kind) for kind in ("kafka", "pelton")),
    ("keyed-synced", "kafka"),
    ("idle-connections-tls", "pelton"),
}
# The verdict on TLS is Pelton's, so Apache Kafka needs only this many rounds of those rows.
_KAFKAS_TLS_ROUNDS = 3


def kinds_of(row: Any) -> tuple[str, ...]:
    if isinstance(row, Case):
        return row.kinds
    has = {"kafka": getattr(row, "has_kafka", True), "pelton": True, "raw": row.has_raw}
    return tuple(kind for kind in has if has[kind])


def rounds_of(row: Any, kind: str, rounds: int, *, everything: bool = False) -> int:
    """Returns how many of a run's rounds take a sample of this row from this kind of server."""
    if kind not in kinds_of(row) or (not everything and (row.name, kind) in _OMITTED):
        return 0
    if kind == "kafka" and row.name in _TRANSPORTS and not everything:
        return min(rounds, _KAFKAS_TLS_ROUNDS)
    first_only = (row.name, kind) in _FIRST_ROUND_ONLY or (kind == "raw" and not _is_judged_against_raw(row))
    return 1 if getattr(row, "once", False) or (first_only and not everything) else rounds


def _is_judged_against_raw(row: Any) -> bool:
    own = row.goals if isinstance(row, Case) else [goal for goal in goals.GOALS if goal.row == row.name]
    return any(getattr(goal, "other", "") == "raw" for goal in own)
