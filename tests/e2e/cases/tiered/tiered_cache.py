"""How readers share the remote cache, counted in downloaded bytes."""

import concurrent.futures
import contextlib
import time

from tests.e2e.case import case, expect
from tests.support import metrics, tiered
from tests.support.remote_backlog import Backlog, Consumer

_PELTON = ("pelton",)
# This is 1/16 of a cache of 256 MiB and of a consumer's default sizes. A chunk then takes several fetches.
_CACHE_BYTES = 16 << 20
_SIZES = {"partition_bytes": 64 << 10, "max_bytes": 3 << 20}


def _backlog(context, shards=2, cache_bytes=_CACHE_BYTES, partitions=100, **sizes):
    broker = tiered.own_broker(context, {"pelton.shards": shards, "pelton.remote.cache.bytes": cache_bytes})
    return Backlog(broker, "backlog", partitions, **sizes)


@contextlib.contextmanager
def _downloads_at_most(backlog, factor):
    def downloaded():
        return metrics.value(backlog.topic.broker, "pelton_remote_download_bytes_total")

    before = downloaded()
    yield
    found = (downloaded() - before) / backlog.remote_bytes
    expect(found <= factor, f"each byte was downloaded {found:.2f} times, and the limit is {factor}")


@case(brokers=_PELTON)
def partitions_exceed_the_cache(context):
    """A slow consumer downloads no more than a fast one. Its pauses exceed the protection of a new chunk."""
    backlog = _backlog(context, shards=1, partitions=24)
    with _downloads_at_most(backlog, 1), Consumer(backlog, session=True, **_SIZES) as consumer:
        for _ in range(2):
            consumer.fetch()
            time.sleep(1.2)
        consumer.read_all()


@case(long=True, brokers=_PELTON)
def partitions_take_turns(context):
    """Every fetch has the same order, so the first partitions are always the first to ask for free space.

    A partition is longer than the read-ahead that it can get before the others have asked."""
    backlog = _backlog(context, shards=1, partitions=20, segments=7)
    with _downloads_at_most(backlog, 1), Consumer(backlog, partition_bytes=256 << 10) as consumer:
        consumer.read_until(lambda: all(consumer.offsets.values()) or len(consumer.unfinished()) < 20)
        expect(all(consumer.offsets.values()), f"a partition has finished before another began: {consumer.offsets}")
        consumer.read_all()


@case(long=True, brokers=_PELTON)
def slices_left_out_of_the_response(context):
    """The shards together read much more than a response can hold."""
    backlog = _backlog(context, shards=8)
    sizes = {"partition_bytes": 512 << 10, "max_bytes": 1 << 20}
    with _downloads_at_most(backlog, 1.1), Consumer(backlog, session=True, **sizes) as consumer:
        consumer.read_all()


@case(long=True, brokers=_PELTON)
def chunks_shrink_for_many_consumers(context):
    """The consumers fetch in rounds, so the cache would have to keep 40 chunks of 2 MiB."""
    backlog = _backlog(context, shards=1, cache_bytes=64 << 20, partitions=40, segment_bytes=8 << 20)
    with _downloads_at_most(backlog, 1.1), contextlib.ExitStack() as stack:
        consumers = [stack.enter_context(Consumer(backlog, [each], partition_bytes=1 << 19)) for each in range(40)]
        while unfinished := [consumer for consumer in consumers if consumer.unfinished()]:
            for consumer in unfinished:
                consumer.fetch()


@case(long=True, brokers=_PELTON)
def several_consumers(context):
    backlog = _backlog(context)

    def read(first):
        with Consumer(backlog, backlog.partitions[first::4], session=first % 2 == 0, **_SIZES) as consumer:
            consumer.read_all()

    with _downloads_at_most(backlog, 1.1), concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(read, range(4)))


@case(long=True, brokers=_PELTON)
def stopped_consumer(context):
    """A consumer stops with a full share. Another one finishes, and then the first continues."""
    backlog = _backlog(context)
    with _downloads_at_most(backlog, 1.1), Consumer(backlog, range(50), **_SIZES) as stopped:
        stopped.read_until(lambda: any(stopped.offsets.values()))
        with Consumer(backlog, range(50, 100), **_SIZES) as other:
            other.read_all()
        stopped.read_all()


@case(long=True, brokers=_PELTON)
def paused_partitions(context):
    """A consumer pauses the partitions whose chunks fill its share, and waits for the others."""
    backlog = _backlog(context, shards=1)
    with _downloads_at_most(backlog, 1.1), Consumer(backlog, **_SIZES) as consumer:
        consumer.fetch(range(50))
        others = range(50, 100)
        consumer.read_until(lambda: set(others).isdisjoint(consumer.unfinished()), others)
        consumer.read_all()
