"""The cases of the section `volume` in which one writer offers more than the volume takes."""

import concurrent.futures
import contextlib
import itertools
import threading
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import modelled_disk, paced_load
from bench.load.suite.background_writes import Span, latencies_us, percentile
from bench.load.suite.case import Sample
from bench.load.suite.context import MIB
from bench.load.suite.paced_load import Load
from bench.load.suite.subject import Subject
from bench.load.suite.volume_site import LIMIT_S, TOPIC, Site
from tests.e2e.case import expect
from tests.support.connection import Connection

_SMALL_TOPIC = "small"
_SMALL = Load(1, 100, 1000, 1024 * MIB, has_retention=False, interval_ms=10)
_FLOOD_MB_PER_S = 200
# The flood has to drain afterwards, so its samples are short.
_FLOOD_S, _FLOOD_WARM_UP_S = 4, 1
_FOLLOWER_BYTES = 700_000_000
_COMMIT_INTERVAL_S = 0.1


@contextlib.contextmanager
def _commits(broker: Any) -> Iterator[list[int]]:
    """Commits an offset ten times a second, and collects the error codes. The broker must coordinate the group."""
    partitions = [{"PartitionIndex": 0, "CommittedOffset": 0, "CommittedLeaderEpoch": -1}]
    body = {
        "GroupId": "g",
        "GenerationIdOrMemberEpoch": -1,
        "Topics": [{"Name": _SMALL_TOPIC, "Partitions": partitions}],
    }
    errors: list[int] = []
    stopped = threading.Event()
    with Connection(broker.port, timeout=LIMIT_S) as connection, concurrent.futures.ThreadPoolExecutor(1) as pool:

        def commit() -> int:
            return int(connection.call("OffsetCommit", 8, body)["Topics"][0]["Partitions"][0]["ErrorCode"])

        def repeat() -> None:
            while not stopped.wait(_COMMIT_INTERVAL_S):
                errors.append(commit())

        # The first search for a coordinator creates its topic.
        deadline = time.monotonic() + LIMIT_S
        while commit() != 0 and time.monotonic() < deadline:
            connection.call("FindCoordinator", 3, {"Key": "g"})
            time.sleep(_COMMIT_INTERVAL_S)
        running = pool.submit(repeat)
        try:
            yield errors
        finally:
            stopped.set()
        running.result()


def _figures(small: paced_load.Client, span: Span, errors: list[int], written: float, mb_per_s: int) -> Sample:
    latencies = latencies_us(small.end()["trace_us"], span)
    speed = written / 1e6 / (span.end - span.begin)
    return {
        "p50_us": percentile(latencies, 50),
        "p99_us": percentile(latencies, 99),
        "max_us": latencies[-1],
        "failed_commits": sum(error != 0 for error in errors),
        "writer_mb_per_s": speed,
        "unused_percent": max(100 - 100 * speed / mb_per_s, 0),
    }


def producer(partitions: int, mb_per_s: int, acks: str, site: Site) -> Sample:
    """A producer floods a synced topic. Its speed is that at which its consumer gets the records."""
    load = Load(partitions, _FLOOD_MB_PER_S * 1000, 1000, 1024 * MIB, has_retention=False)
    broker = site.start_broker(_SMALL, 2 * load.bytes_per_s * (_FLOOD_WARM_UP_S + _FLOOD_S))
    subject = Subject(broker, [broker.data_dir])
    subject.create_topic(TOPIC, partitions, load.configs())
    subject.create_topic(_SMALL_TOPIC, 1, _SMALL.configs())
    with _commits(broker) as errors:
        site.limit(mb_per_s=mb_per_s)
        small = site.send(broker, _SMALL, trace=True, topic=_SMALL_TOPIC)
        small.begin()
        time.sleep(site.warm_up_s)
        flood = site.send(broker, load, trace=True, acks=acks)
        flood.begin()
        began = time.monotonic() + _FLOOD_WARM_UP_S
        time.sleep(_FLOOD_WARM_UP_S + _FLOOD_S)
        deliveries = sorted((due + latency) / 1e6 for due, latency in flood.end()["trace_us"])
    deliveries = [each for each in deliveries if each >= began]
    span = Span(deliveries[0], deliveries[-1])
    written = sum(each > span.begin for each in deliveries) * load.bytes_per_s * load.interval_ms / 1000
    gap_s = max(later - earlier for earlier, later in itertools.pairwise([began, *deliveries]))
    return _figures(small, span, errors, written, mb_per_s) | {"longest_gap_us": gap_s * 1e6}


def _first_fetch(volume: modelled_disk.ModelledDisk) -> float:
    """Returns when the follower has got its first records, which can be before it serves clients."""
    deadline = time.monotonic() + LIMIT_S
    while not any(file.stat().st_size for file in volume.path.glob(f"data/{TOPIC}-*/*.log")):
        expect(time.monotonic() < deadline, "the follower fetches nothing")
        time.sleep(0.01)
    return time.monotonic()


def follower(partitions: int, site: Site) -> Sample:
    """Broker 2 restarts with a backlog, and only its volume is limited. The small writes need both brokers."""
    cluster = site.start_cluster(_SMALL, _FOLLOWER_BYTES, brokers=2)
    leader, restarted = cluster.brokers[1], cluster.brokers[2]
    cluster.create_topic(_SMALL_TOPIC, [[1, 2]], _SMALL.configs() | {"min.insync.replicas": 1})
    cluster.create_topic(TOPIC, [[1, 2]] * partitions, {"min.insync.replicas": 1})
    cluster.coordinator("g")
    restarted.stop()
    with Connection(leader.port, timeout=60) as connection:
        for partition in range(partitions):
            paced_load.fill(connection, cluster.topic_id(TOPIC), partition, _FOLLOWER_BYTES // partitions)
    with _commits(leader) as errors:
        site.limit([site.volumes[1]])
        small = site.send(leader, _SMALL, trace=True, topic=_SMALL_TOPIC)
        small.begin()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            first_fetch = pool.submit(_first_fetch, site.volumes[1])
            restarted.start()
        cluster.await_in_sync(LIMIT_S, interval=0.02)
        span = Span(first_fetch.result(), time.monotonic())
    return _figures(small, span, errors, _FOLLOWER_BYTES, modelled_disk.CLOUD_VOLUME.mb_per_s)
