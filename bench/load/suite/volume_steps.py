"""The case of the section `volume` that raises the rate of one producer in steps."""

import time
from typing import Any

from bench.load.suite import measure, modelled_disk
from bench.load.suite.case import Sample
from bench.load.suite.context import MIB
from bench.load.suite.paced_load import Load
from bench.load.suite.subject import Subject
from bench.load.suite.volume_site import LIMIT_S, TOPIC, Site

ROW = "volume-steps"
PARTITIONS = 24
RATES_MB_PER_S = range(10, 101, 10)
RANKS = ("p50", "p99")
_VALUE_BYTES = 5000


def metric(rank: str, mb_per_s: int) -> str:
    return f"{rank}_at_{mb_per_s}_us"


def _load(mb_per_s: int) -> Load:
    records = mb_per_s * 1_000_000 // _VALUE_BYTES
    return Load(PARTITIONS, records, _VALUE_BYTES, 1024 * MIB, has_retention=False, is_random=True)


def _broker_latencies(site: Site, seconds: int) -> list[Any]:
    """A step has no warm-up, so it includes the broker's reaction to the new rate."""
    broker = site.start_broker(_load(0), sum(RATES_MB_PER_S) * 1_000_000 * (seconds + 1))
    Subject(broker, [broker.data_dir]).create_topic(TOPIC, PARTITIONS, _load(0).configs())
    site.limit()
    reports = []
    for mb_per_s in RATES_MB_PER_S:
        client = site.send(broker, _load(mb_per_s))
        client.begin()
        time.sleep(seconds)
        reports.append(client.end())
    return reports


def _raw_latencies(site: Site, seconds: int) -> list[Any]:
    volume = site.held.enter_context(modelled_disk.mounted_cloud_volume(mib=8192))
    site.volumes.append(volume)
    site.limit()
    command = ["raw_commits", "--dir", volume.path, "--partitions", PARTITIONS, "--value-bytes", _VALUE_BYTES]
    return [
        measure.program(*command, "--seconds", seconds, "--records-per-s", _load(rate).records_per_s, timeout=LIMIT_S)
        for rate in RATES_MB_PER_S
    ]


def rising(site: Site) -> Sample:
    seconds = max(site.seconds // 6, 1)
    reports = (_raw_latencies if site.kind == "raw" else _broker_latencies)(site, seconds)
    return {
        metric(rank, mb_per_s): report["latency_us"][rank]
        for mb_per_s, report in zip(RATES_MB_PER_S, reports, strict=True)
        for rank in RANKS
    }
