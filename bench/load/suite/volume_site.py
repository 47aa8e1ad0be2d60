"""The volumes, brokers and loads of one sample of the section `volume`."""

import contextlib
import dataclasses
import pathlib
import tempfile
import time
from collections.abc import Callable, Sequence
from typing import Any

from bench.load.suite import host, modelled_disk, paced_load, pair, servers
from bench.load.suite.background_work import make_durable
from bench.load.suite.case import PELTONS, Sample
from bench.load.suite.context import MIB, Context
from bench.load.suite.paced_load import Load
from bench.load.suite.subject import Subject
from tests.e2e.case import expect
from tests.support import metrics

TOPIC = "load"
_REQUESTS_PER_S = 1000
# A journal takes a share of the free space, so a small volume would limit it.
_VOLUME_MIB = 100 * 1024
_MAX_MEMORY_MIB = 14 * 1024
# A volume has this much memory for the journals, the disk reserve and the file system's own data.
SPARE_MIB = 2048
_BYTES_PER_RECORD_BYTE = 1.07  # A record of 1 kB may have a batch header of its own.
MAX_MB_PER_S = 55  # No load of Apache Kafka is faster.
LIMIT_S = 600


def _memory_mib(size: float) -> int:
    return int(size * _BYTES_PER_RECORD_BYTE) // MIB + SPARE_MIB


def warm_kafka(
    context: Context, folder: pathlib.Path, held: contextlib.ExitStack, seconds: float
) -> tuple[Subject, modelled_disk.ModelledDisk]:
    """One broker serves all samples. Its volume is only as large as one needs, which bounds the memory."""
    volume = held.enter_context(modelled_disk.mounted_cloud_volume(mib=_memory_mib(MAX_MB_PER_S * 1e6 * seconds)))
    broker = held.enter_context(contextlib.closing(pair.make("kafka", folder)))
    broker.start(data_dir=volume.path / "data")
    subject = Subject(broker, [broker.data_dir], is_shared=True)
    subject.warm_up_jvm(context.pick(60, 5))
    return subject, volume


class Site:
    """The volumes and the brokers of one sample. The volumes run at full speed until limit() is called."""

    def __init__(self, context: Context, kind: str, file_system: str, held: contextlib.ExitStack) -> None:
        self.context, self.kind, self.held = context, kind, held
        self._file_system = file_system
        # Apache Kafka's writeback starts 30 to 35 s after the load, and therefore during the sample.
        self.seconds, self.warm_up_s = round(context.sample_seconds(30, 10)), context.pick(20, 2)
        self.volumes: list[modelled_disk.ModelledDisk] = []
        self._memory_mib = _MAX_MEMORY_MIB
        self._folder = pathlib.Path(held.enter_context(tempfile.TemporaryDirectory(dir=context.work_dir)))

    def _mount(self, count: int, load: Load, more_bytes: int = 0) -> None:
        self._memory_mib = mib = _memory_mib(load.bytes_per_s * (self.warm_up_s + self.seconds) + more_bytes)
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
        if self.kind == "kafka":
            subject, volume = self.context.site(warm_kafka, self.warm_up_s + self.seconds)
            self.volumes.append(volume)
            self.held.callback(subject.discard_topic, TOPIC)
            return subject.broker
        self._mount(1, load, more_bytes)
        broker = self.held.enter_context(contextlib.closing(pair.make(self.kind, self._folder)))
        broker.start(settings, data_dir=self.volumes[0].path / "data")
        return broker

    def start_cluster(self, load: Load, more_bytes: int, brokers: int) -> Any:
        self._mount(brokers, load, more_bytes)
        cluster = self.held.enter_context(contextlib.closing(servers.cluster(self._folder)))
        for volume in self.volumes:
            servers.add_member(cluster, self.kind, {"log.dirs": volume.path / "data"})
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
        started = time.monotonic()
        cores = host.observe_cores(self.seconds, broker.cpu_seconds)
        totals = [volume.totals().since(earlier) for volume, earlier in zip(self.volumes, before, strict=True)]
        busiest, seconds = max(totals, key=lambda each: each.writes), time.monotonic() - started
        journal = {"journal_rounds_per_s": (self._rounds(broker) - rounds) / seconds} if self.kind in PELTONS else {}
        return {
            **journal,
            **cores,
            "writes_per_1000_requests": busiest.writes / seconds * 1000 / requests_per_s,
            "written_mb_per_s": busiest.written_bytes / 1e6 / seconds,
            "reads_per_s": busiest.reads / seconds,
        }

    def _rounds(self, broker: Any) -> float:
        return float(metrics.value(broker, "pelton_journal_writes_total")) if self.kind in PELTONS else 0


def sample(measure_site: Callable[[Site], Sample], file_system: str, context: Context, kind: str) -> Sample:
    with contextlib.ExitStack() as held:
        site = Site(context, kind, file_system, held)
        return measure_site(site) | {"memory_mib": site.used_memory_mib()}
