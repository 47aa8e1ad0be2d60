"""Decides which brokers a row runs on, and in how many rounds."""

from typing import Any

# A default run has the rows that a target needs, and these.
ALSO_BY_DEFAULT = {
    "sustained",
    "produce-128k",
    "json-lz4-rdkafka",
    "latency-same",
    "idle-connections",
    "latency-pinned",
    "latency-polling",
}
# These samples are slow and no target needs them. --all takes them in every round.
_OMITTED = {
    *((row, "kafka") for row in ("cold-catch-up", "idle-connections-tls", "start-3gb")),
    ("produce-128k", "raw"),
}
# These samples are slow, and they hardly vary or no target needs them. --all takes them in every round too.
_FIRST_ROUND_ONLY = {
    *((row, "kafka") for row in ("start-empty", "start-1000", "idle", "idle-connections", "long-poll-1000")),
    *(
        (row, "kafka")
        for row in ("slow-consumers", "handshakes", "produce-1000-partitions", "topics", "latency-polling")
    ),
    *((row, kind) for row in ("waiting-10000", "rebalance-200-java", "overload") for kind in ("kafka", "pelton")),
    *((row, "raw") for row in ("keyed", "latency", "latency-same", "latency-pinned", "latency-polling")),
    *((row, "raw") for row in ("produce-synced", "consume-tls")),
    ("keyed-synced", "kafka"),
    ("idle-connections-tls", "pelton"),
}


def rounds_of(row: Any, kind: str, rounds: int, *, everything: bool = False) -> int:
    """Returns how many of a run's rounds take a sample of this row from this kind of server."""
    if not _applies(row, kind) or (not everything and (row.name, kind) in _OMITTED):
        return 0
    if getattr(row, "once", False) or (not everything and (row.name, kind) in _FIRST_ROUND_ONLY):
        return 1
    return rounds


def _applies(row: Any, kind: str) -> bool:
    if kind == "raw":
        return bool(row.has_raw)
    return kind == "pelton" or getattr(row, "has_kafka", True)
