"""Clients that reset, half close or stop reading while bytes are on their way to them, beside clients that
verify every byte: no foreign byte, no partition offline, nothing left over. With each send path."""

import contextlib
import os
import random
import threading
import time

from tests.e2e.case import case, expect, expect_equal, expect_growth_below
from tests.support import brokers
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.known_log import KnownLog, SlowReader, read_whole

_MIB = 1 << 20
_BATCHES = 60
_MOST_PIPES = 2 * 2 * 32  # two ends of 32 on each of two shards
_PATHS = ("auto", "sendfile", "splice", "copy")


@case(brokers=("pelton",), smoke=True)
def some(context):
    """100 rounds with each path."""
    for path in _PATHS:
        _rounds(context, path, 100)


@case(brokers=("pelton",), heavy="repeats a default case for 13,600 rounds")
def ten_thousand(context):
    """13,600 rounds, a quarter with each path."""
    for path in _PATHS:
        _rounds(context, path, 3_400)


def _play_beside_readers(broker, logs, count, seed):
    done, problems = threading.Event(), []
    verified = [0, 0]
    readers = [threading.Thread(target=_verify, args=(broker, logs, number, done, verified, problems))
               for number in (0, 1)]
    for reader in readers:
        reader.start()
    try:
        received = _play(broker, logs, count, seed)
    finally:
        done.set()
        for reader in readers:
            reader.join()
    expect_equal(problems, [], "clients that verify every byte")
    return received, verified


def _rounds(context, path, count):
    broker = context.own({"pelton.shards": 2, "pelton.fetch.send.path": path,
                          "socket.send.buffer.bytes": 65536})
    with Connection(broker.port) as connection:
        name = context.topic(path)
        topic_id = connection.create_topic(name, 2)
        logs = [KnownLog(connection, topic_id, _BATCHES, partition, seed=partition + 1) for partition in (0, 1)]
    # This fills the buffers and pools, including those of the verifier, which repeated offsets start.
    _play_beside_readers(broker, logs, 50, 0)
    _wait_for_descriptors(broker, 1 << 30)
    opened, resident = _descriptors(broker), broker.rss_bytes()
    received, verified = _play_beside_readers(broker, logs, count, 1)
    expect(received > 0, f"{path}: the clients that left have received no records to check")
    expect(min(verified) > 0, f"times the clients beside have read their log: {verified}")
    _wait_for_descriptors(broker, opened + 4)
    grown = (broker.rss_bytes() - resident) / _MIB
    if brokers.sanitized():
        context.note("the memory is not checked, because the sanitizer keeps freed buffers")
    else:
        expect_growth_below(grown, 24)
    with Connection(broker.port) as connection:
        for partition in (0, 1):
            answer = connection.produce(topic_id, partition, batch([(b"k", b"v")]))
            expect_equal((answer["ErrorCode"], answer["BaseOffset"]), (0, _BATCHES), "produced afterwards")
    expect("ffline" not in broker.log_file.read_text(), "a partition is offline")
    context.note(f"{path}: {count} clients went with {received / _MIB:.0f} MiB read of their answers, beside "
                 f"{sum(verified)} whole reads; memory grew by {grown:.1f} MiB")
    broker.stop()


def _play(broker, logs, count, seed):
    """Clients that go, up to ten of them there at once; how many bytes they read and checked."""
    draw = random.Random(seed)
    there, received = [], 0
    for _ in range(count):
        reader = SlowReader(broker.port, draw.choice(logs), receive_buffer=draw.choice((4096, 65536)))
        if draw.random() < 0.3:  # a second answer waits behind the first
            reader.socket.sendall(reader.log.request(_BATCHES // 2, correlation=2))
        reader.read(draw.choice((0, 1, 200, 30_000, 300_000, 1 << 30)) if draw.random() < 0.9 else 5_000_000)
        there.append(reader)
        if len(there) == 10:
            received += _go(there.pop(draw.randrange(10)), draw)
    while there:
        received += _go(there.pop(), draw)
    return received


def _go(reader, draw):
    end = draw.choice(("reset", "reset", "close", "half close"))
    if end == "half close":
        reader.socket.shutdown(1)
        reader.read(len(reader.data) + draw.choice((1, 100_000, 1 << 30)))
    whole = reader.size() is not None and len(reader.data) == reader.size() + 4
    got = reader.log.check(bytes(reader.data[4:]), whole)
    if end == "reset":
        reader.reset()
    else:
        reader.close()
    return got


def _verify(broker, logs, number, done, verified, problems):
    try:
        while not done.is_set():
            read_whole(broker.port, logs[number], max_bytes=(300_000, 3_000_000)[number])
            verified[number] += 1
            done.wait(0.05)
    except Exception as problem:  # whatever it is, it is the case's failure
        problems.append(repr(problem))


def _descriptors(broker):
    """Without the pipes of the pool, which come when splice needs them and stay."""
    opened = []
    for number in os.listdir(f"/proc/{broker.pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            opened.append(os.readlink(f"/proc/{broker.pid}/fd/{number}"))
    pipes = sum(1 for path in opened if path.startswith("pipe:"))
    expect(pipes <= _MOST_PIPES, f"{pipes} ends of pipes")
    return len(opened) - pipes


def _wait_for_descriptors(broker, most):
    """Until there are no more than that, and no more change."""
    end = time.monotonic() + 15
    last = -1
    while (now := _descriptors(broker)) > most or now != last:
        expect(time.monotonic() < end, f"{now} descriptors, wanted {most}")
        last = now
        time.sleep(0.2)
