"""Creates every broker of the suite, with the binary and the settings of its kind.

A kind is "kafka" or a Pelton broker: "pelton", "unpaced" with pacing turned off, or "baseline" with another binary."""

import dataclasses
import pathlib
from collections.abc import Mapping
from typing import Any

from tests.support import brokers, kraft, metrics
from tests.support.cluster import Cluster

# The files of a sample must be gone before the wait for a quiet disk ends. Their memory then serves the next sample.
_PROMPT_DELETION = {"log.segment.delete.delay.ms": "1000"}
# These keys return to the brokers' defaults from the values for tests.
_MEMBER_DEFAULTS = dict.fromkeys(
    ["broker.heartbeat.interval.ms", "replica.fetch.backoff.ms", "log.cleaner.dedupe.buffer.size", *kraft.FEW_THREADS]
)
# Heavy writeback can stall Apache Kafka's heartbeats to itself for longer than its default session of 9 s.
_SINGLE_KAFKA = {"broker.session.timeout.ms": "120000", "broker.heartbeat.interval.ms": "2000"}
SESSION_MS = 9000  # This is the default of broker.session.timeout.ms.


@dataclasses.dataclass
class Options:
    """The values of --baseline and --override."""

    baseline: pathlib.Path | None = None
    overrides: dict[str, str] = dataclasses.field(default_factory=dict)


OPTIONS = Options()


def single(kind: str, work_dir: pathlib.Path) -> Any:
    """Returns a single node that has not started."""
    broker = _with_binary(brokers.make(_product(kind), work_dir), kind)
    broker.start_limit, broker.stop_limit = 180.0, 120.0
    broker.fast_jit = False  # A broker that runs for long needs the optimizing compiler.
    broker.filled = {}  # These are the topics that cases share.
    broker.overrides |= _PROMPT_DELETION | (_SINGLE_KAFKA if kind == "kafka" else metrics.listener()) | _settings(kind)
    return broker


def cluster(
    work_dir: pathlib.Path, session_ms: int = SESSION_MS, controller: Mapping[str, object] | None = None
) -> Any:
    """Returns a cluster with one controller and without brokers, which has not started."""
    return Cluster(work_dir, [], controller_overrides=controller, session_ms=session_ms)


def add_member(to_cluster: Any, kind: str, settings: Mapping[str, object] | None = None) -> Any:
    """Returns a further broker of the cluster, which has not started."""
    overrides = {**_MEMBER_DEFAULTS, **_PROMPT_DELETION, **_settings(kind), **(settings or {})}
    node = _with_binary(to_cluster.add_broker(_product(kind), overrides), kind)
    node.heap, node.jvm_flags = "1g", ["-Xms1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
    return node


def _product(kind: str) -> str:
    return "kafka" if kind == "kafka" else "pelton"


def _with_binary(broker: Any, kind: str) -> Any:
    if kind == "baseline":
        broker.binary = OPTIONS.baseline
    return broker


def _settings(kind: str) -> dict[str, str]:
    if kind in ("kafka", "baseline"):
        return {}
    return OPTIONS.overrides | ({"pelton.disk.step.us": "-1"} if kind == "unpaced" else {})
