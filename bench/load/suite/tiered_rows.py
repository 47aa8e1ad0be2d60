"""The section `tiered`. In the cases of a single node, the kind "raw" downloads Pelton's objects."""

import concurrent.futures
import contextlib
import dataclasses
import functools
import os
import pathlib
import random
import statistics
import time
from collections.abc import Callable, Iterator
from typing import Any

from bench.load.suite import host, measure, pair, servers
from bench.load.suite.case import BROKERS, PELTONS, Case, Sample
from bench.load.suite.context import MIB, Context
from bench.load.suite.delayed_store import DELAY_MS, PARALLEL, RANGE_BYTES, DelayedStore
from bench.load.suite.goals import AgainstBest, Growth, Limit, Target
from tests.e2e.case import await_equal
from tests.support import page_cache, remote_backlog, tiered, tiered_plugin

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


def _store(folder: pathlib.Path, held: contextlib.ExitStack, delay_ms: int = DELAY_MS) -> DelayedStore:
    return held.enter_context(contextlib.closing(DelayedStore(folder / "bucket", delay_ms)))


def _node(
    kind: str, store: DelayedStore, folder: pathlib.Path, held: contextlib.ExitStack, cache_bytes: int | None
) -> Any:
    if kind == "kafka" and cache_bytes:
        settings = _plugin_settings(store, folder / "cache", cache_bytes)
    else:
        cache = {"pelton.remote.cache.bytes": cache_bytes} if cache_bytes else {}
        settings = tiered.settings() | store.settings() | cache
    broker = held.enter_context(contextlib.closing(pair.make(kind, folder / kind)))
    broker.start(settings | _INTERVALS)
    return broker


def _with_history(store: DelayedStore, broker: Any, held: contextlib.ExitStack, segments: int, mib: int) -> _Setup:
    pair.create_topic(broker, _HISTORY, tiered.TOPIC | pair.PAGE_CACHE | {"segment.bytes": mib * MIB})
    setup = _Setup(store, broker, _fill(broker, _HISTORY, mib, segments, 1))
    held.enter_context(page_cache.held(tiered.objects(store.bucket, _HISTORY, ".log")))
    return setup


def _single_node(context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str) -> _Setup:
    """The remote data is twice the size of the cache, so every pass downloads all of it."""
    segment_mib, store = context.pick(256, 48), _store(folder, held)
    setup = _with_history(store, _node(kind, store, folder, held, 4 * segment_mib * MIB), held, 8, segment_mib)
    if not context.quick:
        (_tail if kind == "kafka" else _read)(context, setup, kind)  # Apache Kafka needs the longer warm-up.
    return setup


def _default_cache(context: Context, folder: pathlib.Path, held: contextlib.ExitStack) -> _Setup:
    store = _store(folder, held, _SHARDS_DELAY_MS)
    return _with_history(store, _node("pelton", store, folder, held, None), held, 6, context.pick(256, 64))


def _backlog(
    context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str, partitions: int, segment_mib: int
) -> tuple[_Setup, Any]:
    store = _store(folder, held)
    broker = _node(kind, store, folder, held, context.pick(256, 64) * MIB)
    segment_bytes = context.pick(segment_mib, max(segment_mib // 4, 1)) * MIB
    return _Setup(store, broker), remote_backlog.Backlog(broker, "partitions", partitions, segment_bytes=segment_bytes)


def _cluster(context: Context, folder: pathlib.Path, held: contextlib.ExitStack, kind: str, factor: int) -> Any:
    """Broker 1 has the only replica of a partition with `factor` times 16 remote segments."""
    settings = tiered.settings() | _store(folder, held).settings() | _INTERVALS
    settings |= {"rlmm.config.remote.log.metadata.topic.replication.factor": 2, "log.segment.delete.delay.ms": 100}
    switch = {"remote.log.storage.system.enable": "true"}
    cluster = held.enter_context(contextlib.closing(servers.cluster(folder, 60_000, switch)))
    leader, _ = (servers.add_member(cluster, kind, settings) for _ in range(2))
    segment_mib = context.pick(8, 1)
    sizes = {"segment.bytes": segment_mib * MIB, "local.retention.bytes": 8 * segment_mib * MIB}
    cluster.start().create_topic(_HISTORY, [[1]], tiered.TOPIC | pair.PAGE_CACHE | sizes)
    _fill(leader, _HISTORY, segment_mib, 16 * factor, 9)
    return cluster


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


def _read(_context: Context, setup: _Setup, kind: str) -> Sample:
    os.sync()
    time.sleep(_KAFKA_CACHE_SECONDS)
    clocks = {"cpu_s_per_gb": time.process_time if kind == "raw" else setup.server.cpu_seconds}
    if kind != "kafka":
        clocks["cpu_of_store_s_per_gb"] = setup.store.cpu_seconds
    before = {name: clock() for name, clock in clocks.items()}
    host.begin()
    size, seconds = _read_history(setup, kind)
    costs = {name: (clock() - before[name]) * 1e9 / size for name, clock in clocks.items()}
    return {"mb_per_s": size / 1e6 / seconds, **costs}


def _read_on_shards(context: Context, kind: str) -> Sample:
    """The kind is "N-shards". The restart empties the cache. Longer intervals keep idle shards asleep."""
    setup = context.site(_default_cache)
    setup.server.stop()
    setup.server.start(dict.fromkeys(_INTERVALS, 30_000) | {"pelton.shards": kind.removesuffix("-shards")})
    return _read(context, setup, "pelton")


def _read_partitions(partitions: int, segment_mib: int, context: Context, kind: str) -> Sample:
    """One consumer with a session and the default sizes reads them all. The store's bytes include the indexes."""
    setup, backlog = context.site(_backlog, kind, partitions, segment_mib)
    setup.server.stop()  # The restart empties the cache.
    setup.server.start()
    os.sync()
    host.begin()
    sent, started = setup.store.sent_bytes(), time.monotonic()
    with remote_backlog.Consumer(backlog, session=True) as consumer:
        consumer.read_all()
    size, seconds = backlog.remote_bytes, time.monotonic() - started
    return {"downloads_per_byte": (setup.store.sent_bytes() - sent) / size, "mb_per_s": size / 1e6 / seconds}


def _tail(context: Context, setup: _Setup, kind: str) -> Sample:
    """The uploads are those of the tail's own topic. Beside the raw download, its segments roll but stay local."""
    topic = f"tail-{time.monotonic_ns()}"
    configs = pair.PAGE_CACHE | {"segment.bytes": 4 * MIB, "remote.storage.enable": str(kind != "raw").lower()}
    options = ["--port", setup.server.port, "--topic", topic, "--records", 15, "--seconds", context.pick(8, 3)]
    uploads: set[pathlib.Path] = set()
    os.sync()
    host.begin()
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


def _new_replica(factor: int, context: Context, kind: str) -> Sample:
    cluster, topic = context.site(_cluster, kind, factor), _HISTORY
    leader, follower = cluster.brokers.values()
    times = []
    for _ in range(context.pick(5, 1)):
        time.sleep(random.uniform(0.5, 1))  # The reassignment comes at any time in the follower's long poll.
        started = time.monotonic()
        cluster.reassign(topic, [1, 2])
        await_equal(lambda: len(cluster.partitions(topic, leader)[0]["IsrNodes"]), 2, "the size of the ISR")
        times.append((time.monotonic() - started) * 1e3)
        cluster.reassign(topic, [1])
        await_equal(lambda: follower.partition_dirs(topic), [], "the directories of the removed replica")
    return {"in_sync_ms": statistics.median(times)}


def _reader_case(name: str, label: str, read: Callable[[Context, _Setup, str], Sample], goal: Target) -> Case:
    def sample(context: Context, kind: str) -> Sample:
        return read(context, context.site(_single_node, "pelton" if kind == "raw" else kind), kind)

    return Case(f"tiered-{name}", label, (*BROKERS, "raw"), sample, [goal], shares=(_single_node,))


def _cases() -> Iterator[Case]:
    speed = Target("", "mb_per_s", 0.8, "raw", "at least 0.8 of the raw download", ">=")
    yield _reader_case("read", "a remote read", _read, speed)
    delay = Target("", "p99_us", 2, "raw", "p99 at most 2 times that beside the raw download")
    yield _reader_case("tail", "a tail consumer beside a remote read", _tail, delay)
    once = Limit("", "downloads_per_byte", 1.3, "times", text="each byte downloaded at most 1.3 times")
    for count, segment_mib, limits in ((100, 16, [once]), (1000, 3, [])):
        label, read = f"one consumer of {count:,} partitions", functools.partial(_read_partitions, count, segment_mib)
        yield Case(f"tiered-partitions-{count}", label, PELTONS, read, limits, extra=True)
    growth = Growth("", "tiered-replica-1x", "in_sync_ms", 1.5, "at most 1.5 times that with 1/10 of the remote data")
    for factor, goals in ((1, []), (10, [growth])):
        label, add = f"a new replica, {16 * factor} remote segments", functools.partial(_new_replica, factor)
        yield Case(f"tiered-replica-{factor}x", label, PELTONS, add, goals, extra=True)
    text, kinds = "on 192 shards, at least 0.8 of the rate on 8", ("8-shards", "64-shards", "192-shards")
    goal = AgainstBest("", "mb_per_s", ">=", 0.8, text, kinds[:1], ours=kinds[-1])
    yield Case("tiered-shards", "a remote read with 50 ms per request", kinds, _read_on_shards, [goal], extra=True)


CASES = list(_cases())
