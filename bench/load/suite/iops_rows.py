"""Rows that measure synced acknowledgements on a disk with a limited number of writes per second (IOPS)."""

import time
from typing import Any

from bench.load.suite import measure, modelled_disk, pair
from bench.load.suite.context import Context
from tests.support import metrics

_PARTITIONS = 768


class CommitWithIopsLimit:
    """One request at a time carries 100 bytes for each partition, first without the limit and then with it."""

    own_brokers = True
    has_raw = False
    has_kafka = False

    def __init__(self, shards: int) -> None:
        self.name, self.shards = f"iops-{shards}-shards", shards

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        ms = context.size(10_000, 3000)
        with modelled_disk.mounted_cloud_volume() as disk:
            broker = pair.make(kind, context.fresh_dir(f"{self.name}-{kind}"))
            broker.start({"pelton.shards": self.shards}, data_dir=disk.path / "data")
            try:
                with pair.topic(broker, self.name, pair.SYNCED, _PARTITIONS) as topic:
                    _commit(broker, topic, 1, ms // 6)
                    lone = _commit(broker, topic, 1, ms // 6)
                    _commit(broker, topic, _PARTITIONS, ms)
                    unlimited = _commit(broker, topic, _PARTITIONS, ms)
                    with disk.limited(modelled_disk.CLOUD_VOLUME):
                        limited = _commit(broker, topic, _PARTITIONS, ms)
            finally:
                broker.close()
        return {
            **limited,
            "unlimited_p50_us": unlimited["commit_p50_us"],
            "unlimited_mean_us": unlimited["commit_mean_us"],
            "lone_p50_us": lone["commit_p50_us"],
        }


def _commit(broker: Any, topic: str, partitions: int, ms: int) -> dict[str, float]:
    options = ["--topic", topic, "--partitions", partitions, "--value-bytes", 100, "--ms", ms, "--requests", 50]
    writes, started = _journal_writes(broker), time.monotonic()
    result = measure.program("commit_probe", *broker.program_options(), *options)
    return {
        "commit_p50_us": result["ack_us"]["p50"],
        "commit_mean_us": (time.monotonic() - started) * 1e6 / result["requests"],
        "commit_max_us": result["ack_us"]["max"],
        "journal_writes_per_request": (_journal_writes(broker) - writes) / result["requests"],
    }


def _journal_writes(broker: Any) -> float:
    return float(metrics.value(broker, "pelton_journal_writes_total"))
