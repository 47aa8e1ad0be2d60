"""A thousand consumers that read 1 KiB a second and a thousand that never read, from a large backlog: threads, memory
and others' answers stay as they are. Some that never read, and few buffers: others are answered."""

import contextlib
import os
import pathlib
import resource
import socket
import threading
import time

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.support import brokers
from tests.support.connection import Connection
from tests.support.known_log import KnownLog, SlowReader, read_whole

_MIB = 1 << 20
_BATCHES = 80
_MEASURED = 400


@case(brokers=("pelton",))
def a_thousand_of_each(context):
    """The consumers that read get correct bytes; another client's fetches are answered beside them."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 10_000), hard))
    broker = context.own({"pelton.shards": 2})
    with Connection(broker.port) as connection, contextlib.ExitStack() as there:
        log = KnownLog(connection, connection.create_topic(context.topic("backlog"), 1), _BATCHES)
        small = KnownLog(connection, connection.create_topic(context.topic("small"), 1), 1, seed=2)
        read_whole(broker.port, log)
        alone = _latencies(broker, small)
        threads, resident = _threads(broker), broker.rss_bytes()
        slow, never = ([there.enter_context(contextlib.closing(
            SlowReader(broker.port, log, receive_buffer=4096))) for _ in range(1000)] for _ in range(2))
        done = threading.Event()
        reading = threading.Thread(target=_read_slowly, args=(slow, done))
        reading.start()
        try:
            await_that(lambda: all(len(reader.data) > 1024 for reader in slow), "a slow consumer gets nothing")
            beside = _latencies(broker, small)
            whole_log = read_whole(broker.port, log)
            grown = (broker.rss_bytes() - resident) / _MIB
            expect_equal(_threads(broker), threads, "threads")
            kept = _most_in_kernel(broker)
            expect(0 < kept <= _MIB // 4, f"the kernel keeps {kept} bytes for one consumer")
        finally:
            done.set()
            reading.join()
        for reader in slow:
            expect(log.check(bytes(reader.data[4:]), False) > 0, "a slow consumer got nothing")
        expect(all(reader.socket.recv(1) for reader in never), "a consumer that never reads was sent nothing")
        # Two thousand connections, each at most a few buffers of the broker's own.
        expect(grown < 128, f"resident memory grew by {grown:.0f} MiB")
        context.note(f"a fetch of 100 kB alone: p50 {_ms(alone, 50)}, p99 {_ms(alone, 99)} ms; beside 2,000 "
                     f"slow ones: p50 {_ms(beside, 50)}, p99 {_ms(beside, 99)} ms, ratio of p99 "
                     f"{_at(beside, 99) / _at(alone, 99):.2f}; memory grew by {grown:.1f} MiB; "
                     f"{threads} threads; a whole read of 8 MB in {whole_log} answers")
    opened = time.monotonic() + 15
    while len(os.listdir(f"/proc/{broker.pid}/fd")) > 100:
        expect(time.monotonic() < opened, "the descriptors of slow consumers stay")
        time.sleep(0.1)


@case(smoke=True, brokers=("pelton",))
def few_buffers(context):
    """There are six buffers for what is read from files to be sent. Eight consumers that never read do not keep them
    from another, which gets its answers."""
    broker = context.own({"pelton.shards": 1, "pelton.fetch.send.path": "copy", "socket.send.buffer.bytes": 65536,
                          "socket.request.max.bytes": _MIB, "queued.max.request.bytes": _MIB})
    with Connection(broker.port) as connection, contextlib.ExitStack() as there:
        log = KnownLog(connection, connection.create_topic(context.topic("backlog"), 1), 20)
        for _ in range(8):
            never = there.enter_context(contextlib.closing(SlowReader(broker.port, log)))
            never.socket.recv(1, socket.MSG_PEEK)  # its answer has begun
        read_whole(broker.port, log)


def _read_slowly(readers, done):
    """1 KiB a second each, until done: ten of them every 10 ms, so that this thread never holds up the one
    that measures."""
    for reader in readers:
        reader.socket.setblocking(False)
    at = 0
    while not done.wait(0.01):
        for reader in readers[at:at + 10]:
            with contextlib.suppress(BlockingIOError):
                reader.data += reader.socket.recv(1024)
        at = (at + 10) % len(readers)


def _latencies(broker, log):
    found = []
    with Connection(broker.port) as connection:
        for _ in range(_MEASURED):
            started = time.monotonic()
            answer = connection.fetch(log.topic_id, 0, 0, max_wait=0)
            found.append(time.monotonic() - started)
            expect_equal(answer["Records"], log.stored, "a fetch beside slow consumers")
            time.sleep(0.002)
    return sorted(found)


def _at(latencies, percent):
    return latencies[min(len(latencies) - 1, len(latencies) * percent // 100)]


def _ms(latencies, percent):
    return f"{_at(latencies, percent) * 1000:.2f}"


def _most_in_kernel(broker):
    """The longest send queue of the broker's connections, in bytes."""
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return max(int(row[4].partition(":")[0], 16) for row in rows if row[1].endswith(f":{broker.port:04X}"))


def _threads(broker):
    """Counts the threads other than file workers, of which the readers of one disk need at most 12 + 2 per shard."""
    names = broker.thread_names()
    workers = [name for name in names if name.startswith(brokers.FILE_WORKERS)]
    expect(len(workers) <= 2 * (12 + 2), f"{len(workers)} kernel workers")
    return len(names) - len(workers)
