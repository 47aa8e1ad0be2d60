"""The cases of bench/load/compare_tiered. In those of a single node, the kind "raw" downloads Pelton's objects."""

import concurrent.futures
import contextlib
import dataclasses
import functools
import os
import pathlib
import random
import statistics
import time
from collections.abc import Iterator
from typing import Any

from bench.load.suite import measure, pair
from bench.load.suite.client_rows import Case, Sample
from bench.load.suite.context import MIB, Context
from bench.load.suite.delayed_store import DELAY_MS, PARALLEL, RANGE_BYTES, DelayedStore
from tests.e2e.case import await_equal
from tests.support import page_cache, remote_backlog, tiered, tiered_plugin
from tests.support.cluster import Cluster

_HISTORY = "history"
_BATCH_RECORDS = 63
_BATCH_BYTES = 61 + _BATCH_RECORDS * (9 + pair.RECORD)  # A batch and each of its records have a header.
_KAFKA_CACHE_SECONDS = 2
_SHARDS_DELAY_MS = 50
_INTERVALS = {"remote.log.manager.task.interval.ms": 500, "log.retention.check.interval.ms": 500}


@dataclasses.dataclass
class _Setup:
    store: DelayedStore
    server: Any  # This is a broker or a cluster.
    remote_records: int = 0
    backlog: Any = None


def _plugin_settings(store: DelayedStore, cache: pathlib.Path, cache_bytes: int) -> dict[str, Any]:
    cache.mkdir()
    chunk_cache = {
        "class": f"{tiered_plugin.PACKAGE}.fetch.cache.DiskChunkCache",
        "path": cache,
        "size": cache_bytes,
        "prefetch.max.size": 3 * PARALLEL * RANGE_BYTES,
        "thread.pool.size": PARALLEL,
        # Its eviction policy would keep a part of the topic for the next pass.
        "retention.ms": _KAFKA_CACHE_SECONDS * 1000,
    }
    return {
        **tiered_plugin.settings(store.bucket),
        **{f"rsm.config.fetch.chunk.cache.{key}": value for key, value in chunk_cache.items()},
        "rsm.config.chunk.size": RANGE_BYTES,
        "rsm.config.storage.backend.class": "DelayedStorage",
        "rsm.config.storage.delay.ms": DELAY_MS,
    }


def _fill(broker: Any, topic: str, segment_mib: int, remote: int, local: int) -> int:
    """Writes that many segments, the last one half full. Waits for local retention, and returns the local start."""
    per_segment = segment_mib * MIB // _BATCH_BYTES
    batches = (remote + local) * per_segment - per_segment // 2
    options = ["--requests", batches, "--records", _BATCH_RECORDS, "--in-flight", 5]
    measure.program("load_generator", "produce", "--port", broker.port, "--topic", topic, "--existing", 1, *options)
    await_equal(lambda: len(broker.segments(topic)), local, f"the number of local segments of {topic}", 300)
    os.sync()
    return int(broker.segments(topic)[0].stem)


@contextlib.contextmanager
def _single_node(kind: str, store: DelayedStore, context: Context) -> Iterator[None]:
    """The remote data is twice the size of the cache, so every pass downloads all of it."""
    segment_mib = context.size(256, 48)
    cache_bytes = 4 * segment_mib * MIB
    if kind == "kafka":
        settings = _plugin_settings(store, context.work_dir / "cache", cache_bytes)
    else:
        settings = tiered.settings() | store.settings() | {"pelton.remote.cache.bytes": cache_bytes}
    with contextlib.closing(pair.make(kind, context.work_dir / kind)) as broker:
        broker.start(settings | _INTERVALS)
        pair.create_topic(broker, _HISTORY, tiered.TOPIC | pair.PAGE_CACHE | {"segment.bytes": segment_mib * MIB})
        context.pair = _Setup(store, broker, _fill(broker, _HISTORY, segment_mib, 8, 1))
        with page_cache.held(tiered.objects(store.bucket, _HISTORY, ".log")):
            if not context.quick:
                (_tail if kind == "kafka" else _read)(context, kind)  # Apache Kafka needs the longer warm-up.
            yield


@contextlib.contextmanager
def _cluster(store: DelayedStore, context: Context) -> Iterator[None]:
    settings = tiered.settings() | store.settings() | _INTERVALS
    settings |= {"rlmm.config.remote.log.metadata.topic.replication.factor": 2, "replica.fetch.backoff.ms": None}
    settings |= {"log.segment.delete.delay.ms": 100}
    switch = {"remote.log.storage.system.enable": "true"}
    cluster = Cluster(context.work_dir, ["pelton"] * 2, settings, controller_overrides=switch, session_ms=60_000)
    with contextlib.closing(cluster):
        context.pair = _Setup(store, cluster.start())
        yield


@contextlib.contextmanager
def _default_cache(store: DelayedStore, context: Context) -> Iterator[None]:
    segment_mib = context.size(256, 64)
    with contextlib.closing(pair.make("pelton", context.work_dir / "pelton")) as broker:
        broker.start(tiered.settings() | store.settings() | _INTERVALS)
        pair.create_topic(broker, _HISTORY, tiered.TOPIC | pair.PAGE_CACHE | {"segment.bytes": segment_mib * MIB})
        context.pair = _Setup(store, broker, _fill(broker, _HISTORY, segment_mib, 6, 1))
        with page_cache.held(tiered.objects(store.bucket, _HISTORY, ".log")):
            yield


@contextlib.contextmanager
def _small_cache(store: DelayedStore, context: Context) -> Iterator[None]:
    cache = {"pelton.remote.cache.bytes": context.size(256, 64) * MIB}
    with contextlib.closing(pair.make("pelton", context.work_dir / "pelton")) as broker:
        broker.start(tiered.settings() | store.settings() | _INTERVALS | cache)
        context.pair = _Setup(store, broker)
        yield


@contextlib.contextmanager
def running(setup: str, work_dir: pathlib.Path, quick: bool) -> Iterator[Context]:
    context = Context(work_dir, quick)
    delay_ms = _SHARDS_DELAY_MS if setup == "shards" else DELAY_MS
    special = {"cluster": _cluster, "shards": _default_cache, "partitions": _small_cache}
    start = special.get(setup) or functools.partial(_single_node, setup)
    with contextlib.closing(DelayedStore(work_dir / "bucket", delay_ms)) as store, start(store, context):
        yield context


def _read_history(setup: Any, kind: str) -> tuple[int, float]:
    """Reads all remote data once, and returns the bytes and the seconds."""
    objects = tiered.objects(setup.store.bucket, _HISTORY, ".log")
    size, sent, started = sum(path.stat().st_size for path in objects), setup.store.sent_bytes(), time.monotonic()
    if kind == "raw":
        return setup.store.download(objects), time.monotonic() - started
    # The fetch of a local record releases the last chunk, which the cache would otherwise keep for this reader.
    options = ["--port", setup.server.port, "--topic", _HISTORY, "--records", setup.remote_records + 1]
    result = measure.program("raw_client", "consume", *options, timeout=300)
    assert kind == "kafka" or setup.store.sent_bytes() - sent >= size, "a part of the topic was already in the cache"
    return size, result["wall_ns"] / 1e9


def _read(context: Context, kind: str) -> Sample:
    setup: Any = context.pair
    os.sync()
    time.sleep(_KAFKA_CACHE_SECONDS)
    clocks = {"cpu_s_per_gb": time.process_time if kind == "raw" else setup.server.cpu_seconds}
    if kind != "kafka":
        clocks["cpu_of_store_s_per_gb"] = setup.store.cpu_seconds
    before = {name: clock() for name, clock in clocks.items()}
    size, seconds = _read_history(setup, kind)
    costs = {name: (clock() - before[name]) * 1e9 / size for name, clock in clocks.items()}
    return {"mb_per_s": size / 1e6 / seconds, **costs}


def _read_on_shards(context: Context, kind: str) -> Sample:
    """The kind is "N-shards". The restart empties the cache. Longer intervals keep idle shards asleep."""
    setup: Any = context.pair
    setup.server.stop()
    setup.server.start(dict.fromkeys(_INTERVALS, 30_000) | {"pelton.shards": kind.removesuffix("-shards")})
    return _read(context, "pelton")


def _read_partitions(partitions: int, segment_mib: int, context: Context, _kind: str) -> Sample:
    """One consumer with a session and the default sizes reads them all. The store's bytes include the indexes."""
    setup: Any = context.pair
    if context.round == 0:
        sizes = {"segment_bytes": context.size(segment_mib, max(segment_mib // 4, 1)) * MIB}
        setup.backlog = remote_backlog.Backlog(setup.server, f"partitions-{partitions}", partitions, **sizes)
    setup.server.stop()  # The restart empties the cache.
    setup.server.start()
    os.sync()
    sent, started = setup.store.sent_bytes(), time.monotonic()
    with remote_backlog.Consumer(setup.backlog, session=True) as consumer:
        consumer.read_all()
    size, seconds = setup.backlog.remote_bytes, time.monotonic() - started
    return {"downloads_per_byte": (setup.store.sent_bytes() - sent) / size, "mb_per_s": size / 1e6 / seconds}


def _tail(context: Context, kind: str) -> Sample:
    """The uploads are those of the tail's own topic. Beside the raw download, its segments roll but stay local."""
    setup: Any = context.pair
    topic = f"tail-{time.monotonic_ns()}"
    configs = pair.PAGE_CACHE | {"segment.bytes": 4 * MIB, "remote.storage.enable": str(kind != "raw").lower()}
    options = ["--port", setup.server.port, "--topic", topic, "--records", 15, "--seconds", context.size(8, 3)]
    uploads: set[pathlib.Path] = set()
    os.sync()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        tail = pool.submit(measure.program, "load_generator", "latency", *options, *pair.config_options(configs))

        def read() -> float:
            passes = [_read_history(setup, kind)]
            while not tail.done():
                passes.append(_read_history(setup, kind))
            return sum(size for size, _ in passes) / 1e6 / sum(seconds for _, seconds in passes)

        reader = pool.submit(read)
        while concurrent.futures.wait([tail], 1).not_done:
            uploads.update(tiered.objects(setup.store.bucket, topic, ".rsm-manifest"))
    latency = tail.result()["consumed_us"]
    assert uploads or kind == "raw", "no segment was uploaded during the measurement"
    return {"p50_us": latency["p50"], "p99_us": latency["p99"], "mb_per_s": reader.result(), "uploads": len(uploads)}


def _new_replica(factor: int, context: Context, _kind: str) -> Sample:
    setup: Any = context.pair
    cluster, topic, segment_mib = setup.server, f"replica-{factor}x", context.size(8, 1)
    leader, follower = cluster.brokers.values()
    if context.round == 0:
        sizes = {"segment.bytes": segment_mib * MIB, "local.retention.bytes": 8 * segment_mib * MIB}
        cluster.create_topic(topic, [[1]], tiered.TOPIC | pair.PAGE_CACHE | sizes)
        _fill(leader, topic, segment_mib, 16 * factor, 9)
    times = []
    for _ in range(context.size(5, 1)):
        time.sleep(random.uniform(0.5, 1))  # The reassignment comes at any time in the follower's long poll.
        started = time.monotonic()
        cluster.reassign(topic, [1, 2])
        await_equal(lambda: len(cluster.partitions(topic, leader)[0]["IsrNodes"]), 2, "the size of the ISR")
        times.append((time.monotonic() - started) * 1e3)
        cluster.reassign(topic, [1])
        await_equal(lambda: follower.partition_dirs(topic), [], "the directories of the removed replica")
    return {"in_sync_ms": statistics.median(times)}


_READS = [Case(name, ("kafka", "pelton", "raw"), sample) for name, sample in (("read", _read), ("tail", _tail))]
# The small topic is measured before the metadata of the large one exists.
_REPLICAS = [Case(f"replica-{factor}x", ("pelton",), functools.partial(_new_replica, factor)) for factor in (1, 10)]
_SHARDS = Case("shards", ("8-shards", "64-shards", "192-shards"), _read_on_shards)
_PARTITIONS = [
    Case(f"partitions-{count}", ("pelton",), functools.partial(_read_partitions, count, segment_mib))
    for count, segment_mib in ((100, 16), (1000, 3))
]
CASES = [*_READS, *_REPLICAS, _SHARDS, *_PARTITIONS]
# Each setup has its cases and kinds. One runs at a time, so that an idle JVM does not disturb Pelton's latency.
SETUPS = {
    "kafka": (_READS, ("kafka",)),
    "pelton": (_READS, ("pelton", "raw")),
    "cluster": (_REPLICAS, ("pelton",)),
    "shards": ([_SHARDS], _SHARDS.kinds),
    "partitions": (_PARTITIONS, ("pelton",)),
}
