"""The volumes, brokers and loads of one sample of bench/load/compare_volume."""

import contextlib
import dataclasses
import pathlib
import tempfile
import time
from collections.abc import Sequence
from typing import Any

from bench.load.suite import baseline, cluster_rows, modelled_disk, paced_load, pair
from bench.load.suite.background_work import make_durable
from bench.load.suite.client_rows import Sample
from bench.load.suite.context import MIB, Context
from bench.load.suite.paced_load import Load
from tests.e2e.case import expect
from tests.support import metrics
from tests.support.cluster import Cluster

PELTONS = ("pelton", "baseline")
TOPIC = "load"
_REQUESTS_PER_S = 1000
# A journal takes a share of the free space, so a small volume would limit it.
_VOLUME_MIB = 100 * 1024
_MAX_MEMORY_MIB = 14 * 1024
# A volume has this much memory for the journals, the disk reserve and the file system's own data.
SPARE_MIB = 2048
_BYTES_PER_RECORD_BYTE = 1.07  # A record of 1 kB may have a batch header of its own.
JVM_WARM_UP_FACTOR = 3
LIMIT_S = 600


class Site:
    """The volumes and the brokers of one sample. The volumes run at full speed until limit() is called."""

    def __init__(self, context: Context, kind: str, file_system: str, held: contextlib.ExitStack) -> None:
        arguments: Any = context.pair
        self.context, self.held = context, held
        self._arguments, self._kind, self._file_system = arguments, kind, file_system
        self.seconds: int = arguments.seconds or (10 if context.quick else 90)
        warm_up_s = (2 if context.quick else 20) if arguments.warm_up is None else arguments.warm_up
        self.warm_up_s: int = warm_up_s * (JVM_WARM_UP_FACTOR if kind == "kafka" else 1)
        self.volumes: list[modelled_disk.ModelledDisk] = []
        self._memory_mib = 0
        self._folder = pathlib.Path(held.enter_context(tempfile.TemporaryDirectory(dir=context.work_dir)))

    def _mount(self, count: int, load: Load, more_bytes: int = 0) -> None:
        size = load.bytes_per_s * (self.warm_up_s + self.seconds) * _BYTES_PER_RECORD_BYTE + more_bytes
        self._memory_mib = mib = int(size) // MIB + SPARE_MIB
        expect(count * mib <= _MAX_MEMORY_MIB, f"the volumes would need {count * mib} MiB of memory; lower --seconds")
        for _ in range(count):
            volume = modelled_disk.mounted_cloud_volume(self._file_system, _VOLUME_MIB, mib)
            self.volumes.append(self.held.enter_context(volume))

    def used_memory_mib(self) -> int:
        used = [volume.totals().used_memory_bytes // MIB for volume in self.volumes]
        expect(max(used) < self._memory_mib, "a volume has run out of memory, so writes may have failed")
        return sum(used)

    def start_broker(self, load: Load, more_bytes: int = 0, settings: dict[str, int] | None = None) -> Any:
        """The volume has memory for the load during the warm-up and the sample, and for `more_bytes`."""
        self._mount(1, load, more_bytes)
        is_pelton = self._kind in PELTONS
        binary = baseline.binary(self._arguments, self._kind) if is_pelton else None
        broker = pair.make("pelton" if is_pelton else "kafka", self._folder, binary)
        self.held.callback(broker.close)
        overrides = baseline.overrides(self._arguments, self._kind) if is_pelton else {}
        broker.start((settings or {}) | overrides, data_dir=self.volumes[0].path / "data")
        return broker

    def start_cluster(self, load: Load, more_bytes: int = 0, brokers: int = 3) -> Any:
        self._mount(brokers, load, more_bytes)
        settings = cluster_rows.BROKER_DEFAULTS | baseline.overrides(self._arguments, self._kind)
        cluster = Cluster(self._folder, ["pelton"] * brokers, settings, session_ms=60_000)
        self.held.callback(cluster.close)
        for node, volume in zip(cluster.brokers.values(), self.volumes, strict=True):
            node.binary = baseline.binary(self._arguments, self._kind)
            node.overrides["log.dirs"] = volume.path / "data"
        return cluster.start()

    def limit(self, volumes: Sequence[modelled_disk.ModelledDisk] = (), mb_per_s: int = 0) -> None:
        """By default, all volumes get the limits of a cloud volume."""
        usual = modelled_disk.CLOUD_VOLUME
        for volume in volumes or self.volumes:
            make_durable(volume.path)
            self.held.enter_context(volume.limited(dataclasses.replace(usual, mb_per_s=mb_per_s or usual.mb_per_s)))

    def send(
        self, broker: Any, load: Load, trace: bool = False, topic: str = TOPIC, acks: str = "all"
    ) -> paced_load.Client:
        limit_s, options = self.warm_up_s + self.seconds + LIMIT_S, ["--drain-s", LIMIT_S, "--acks", acks]
        return self.held.enter_context(
            paced_load.running(load, broker.port, topic, limit_s, trace=trace, options=options)
        )

    def warm_up(self, broker: Any, load: Load, trace: bool = False) -> paced_load.Client:
        self.limit()
        client = self.send(broker, load, trace)
        time.sleep(self.warm_up_s)
        return client

    def observe(self, broker: Any, requests_per_s: int = _REQUESTS_PER_S) -> Sample:
        """Waits for the length of a sample, and returns the operations of the volume with the most writes."""
        before, rounds = [volume.totals() for volume in self.volumes], self._rounds(broker)
        cpu_before, started = broker.cpu_seconds(), time.monotonic()
        time.sleep(self.seconds)
        totals = [volume.totals().since(earlier) for volume, earlier in zip(self.volumes, before, strict=True)]
        busiest, seconds = max(totals, key=lambda each: each.writes), time.monotonic() - started
        journal = {"journal_rounds_per_s": (self._rounds(broker) - rounds) / seconds} if self._kind in PELTONS else {}
        return journal | {
            "writes_per_1000_requests": busiest.writes / seconds * 1000 / requests_per_s,
            "written_mb_per_s": busiest.written_bytes / 1e6 / seconds,
            "reads_per_s": busiest.reads / seconds,
            "broker_cores": (broker.cpu_seconds() - cpu_before) / seconds,
        }

    def _rounds(self, broker: Any) -> float:
        return float(metrics.value(broker, "pelton_journal_writes_total")) if self._kind in PELTONS else 0
