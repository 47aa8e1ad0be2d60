"""Rows that measure an unrelated client while producers send more than the broker or its disk can take."""

import dataclasses
from typing import Any

from bench.load.suite import measure, modelled_disk, pair
from bench.load.suite.context import MIB, Context


class Overload:
    """Producers offer 4 times the saturating load."""

    own_brokers = False
    has_raw = False
    saturates_disk = True
    name = "overload"

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        # Fewer than 4 rounds end before the disk is saturated.
        rounds = 2 if context.quick else context.size(10, 4)
        result = _overload(context.access(kind), "--seconds", context.size(4, 2), "--rounds", rounds)
        over, calm = result["overload"], result["calm"]
        return {
            **{name: result[name] for name in ("goodput_of_peak", "of_peak_min", "of_peak_max")},
            **_other_client(over),
            "peak_per_s": calm["per_s"],
            "broker_us": over["broker_us"],
            "calm_broker_us": calm["broker_us"],
            "generator_us": over["generator_us"],
            "calm_generator_us": calm["generator_us"],
            "calm_produce_p99_us": calm["produce_us"]["p99"],
        }


class ThrottledWrites:
    """The same load runs against one shard whose disk is slow. The other client's topic is on that disk too."""

    own_brokers = True
    has_raw = False
    has_kafka = False
    _BATCH_BYTES = 15 * pair.RECORD
    # The kernel's default limit, a share of the memory, takes gigabytes to reach.
    _DIRTY_BYTES = 64 * MIB

    def __init__(self, name: str, mb_per_s: int) -> None:
        self.name, self.mb_per_s = name, mb_per_s

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        with modelled_disk.mounted_cloud_volume() as disk:
            disk.limit_dirty_data(self._DIRTY_BYTES)
            broker = pair.make(kind, context.fresh_dir(f"{self.name}-{kind}"))
            broker.start({"pelton.shards": 1}, data_dir=disk.path / "data")
            try:
                with disk.limited(dataclasses.replace(modelled_disk.CLOUD_VOLUME, mb_per_s=self.mb_per_s)):
                    result = _overload(broker, "--connections", 2, "--seconds", context.size(15, 4), "--rounds", 1)
            finally:
                broker.close()
        rate = result["overload"]["per_s"] * self._BATCH_BYTES / 1e6
        if rate > 3 * self.mb_per_s:
            raise AssertionError(f"the disk's limit does not hold: the broker accepted {rate:.0f} MB/s")
        return {**_other_client(result["overload"]), "mb_per_s": rate}


def _overload(broker: Any, *options: object) -> Any:
    configs = pair.config_options(pair.PAGE_CACHE | {"retention.bytes": 1 << 30})
    return measure.program("overload", *broker.program_options(), "--pid", broker.pid, *options, *configs, timeout=300)


def _other_client(seen: Any) -> dict[str, float]:
    return {
        "other_produce_max_us": seen["produce_us"]["max"],
        "other_metadata_max_us": seen["metadata_us"]["max"],
        "other_max_us": max(seen["produce_us"]["max"], seen["metadata_us"]["max"]),
        "other_produce_p99_us": seen["produce_us"]["p99"],
        "other_metadata_p99_us": seen["metadata_us"]["p99"],
        "rss_mib_max": seen["rss_max"] / MIB,
    }
