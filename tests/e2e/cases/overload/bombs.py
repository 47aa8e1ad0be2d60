"""Batches that decompress to far more than they are: refused, in bounded memory and time,
while others are served."""

import contextlib
import select
import socket
import struct
import threading
import time
import zlib
from concurrent import futures

from tests.e2e.case import case, expect, expect_equal
from tests.e2e.cases.security.tls import _hello
from tests.e2e.cases.security.tls_certificates import Served
from tests.support import compression, kafka_codec, processes, wire
from tests.support.certificates import Authority
from tests.support.connection import Connection

_MIB = 1 << 20
_PLAIN = 256 * _MIB
_INVALID_RECORD = 87
_TRIES = 20
_UNSYNCED = {"flush.messages": 2**63 - 1}  # for who is to wait for the broker alone, and not for the disk


def _head(size):
    """The bytes of a record before its value of `size` bytes, and those behind it."""
    fields = b"\0\0\0" + kafka_codec.signed_varint(-1) + kafka_codec.signed_varint(size)
    return kafka_codec.signed_varint(len(fields) + size + 1) + fields, b"\0"


def _gzip_bomb():
    head, tail = _head(_PLAIN)
    squeeze = zlib.compressobj(9, wbits=31)
    parts = [squeeze.compress(head)]
    parts += [squeeze.compress(bytes(_MIB)) for _ in range(_PLAIN // _MIB)]
    return b"".join(parts) + squeeze.compress(tail) + squeeze.flush()


def _zstd_bomb():
    head, tail = _head(_PLAIN)
    return compression.compress("zstd", head + bytes(_PLAIN) + tail)


def _zstd_window():
    """A frame of one block that asks for 128 MiB of history."""
    head, tail = _head(10)
    block = head + bytes(10) + tail
    window = bytes([(27 - 10) << 3])
    return b"\x28\xb5\x2f\xfd\x00" + window + (len(block) << 3 | 1).to_bytes(3, "little") + block


def _zstd_wider():
    """More history than any reader gives."""
    return b"\x28\xb5\x2f\xfd\x00" + bytes([(31 - 10) << 3]) + b"\x01\0\0"


def _lz4_bomb():
    head, tail = _head(100 * _MIB)
    return compression.compress("lz4", head + bytes(100 * _MIB) + tail)


def _snappy_bomb():
    head, tail = _head(24 * _MIB)
    return compression.compress("snappy", head + bytes(24 * _MIB) + tail)


def _snappy_announces():
    """A few bytes that say they are gigabytes."""
    return b"\xff\xff\xff\xff\x0f\x00\x61"


def _snappy_announces_framed():
    return b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1) + struct.pack(">i", 7) + _snappy_announces()


_BOMBS = {
    "gzip": ("gzip", _gzip_bomb, _INVALID_RECORD),
    "zstd": ("zstd", _zstd_bomb, _INVALID_RECORD),
    "zstd with the widest window": ("zstd", _zstd_window, 0),
    "zstd with a wider window": ("zstd", _zstd_wider, _INVALID_RECORD),
    "lz4": ("lz4", _lz4_bomb, _INVALID_RECORD),
    "snappy, framed": ("snappy", _snappy_bomb, _INVALID_RECORD),
    "snappy that announces": ("snappy", _snappy_announces, _INVALID_RECORD),
    "snappy that announces, framed": ("snappy", _snappy_announces_framed, _INVALID_RECORD),
}


@case(brokers=("pelton",))
def decompression_bombs(context):
    """Every codec's worst batch below message.max.bytes: refused, below 50 ms of CPU each (the least of some
    tries: other tests run beside), below 64 MiB of memory; a producer beside it does not notice. On a machine where
    zlib alone takes longer for what a batch may be and a quarter more, that is gzip's limit."""
    # Before anybody is timed: while Python copies hundreds of MB, no other thread of it runs.
    batches = {name: (kafka_codec.batch([b""], codec=codec, payload=make()), wanted)
               for name, (codec, make, wanted) in _BOMBS.items()}
    broker = context.own({"message.max.bytes": 2 * _MIB})
    with Connection(broker.port) as connection, futures.ThreadPoolExecutor(1) as pool:
        topic_id = connection.create_topic(context.topic("bombs"))
        waited, stop = [], threading.Event()
        beside_id = connection.create_topic(context.topic("beside"), 1, _UNSYNCED)
        beside = pool.submit(_produce_beside, broker, beside_id, waited, stop)
        try:
            for name, (batch, wanted) in batches.items():
                expect(len(batch) < 2 * _MIB, f"{name}: {len(batch)} bytes")
                broker.forget_peak()
                rss = broker.rss_bytes()
                each = min(_cpu_for(broker, connection, topic_id, batch, wanted) for _ in range(_TRIES))
                grown = (broker.peak_rss_bytes() - rss) / _MIB
                context.note(f"{name}: {each * 1000:.0f} ms of CPU, +{grown:.0f} MiB at the most")
                limit = max(0.05, _inflating_seconds(25 * _MIB)) if name == "gzip" else 0.05
                expect(each < limit, f"{name}: {each * 1000:.0f} ms of CPU each")
                expect(grown < 64, f"{name}: resident memory grew by {grown:.0f} MiB")
        finally:
            stop.set()
        beside.result()
    expect(max(waited) < 1, f"a batch beside the bombs waited for {max(waited):.2f} s of the broker's CPU time")


@case(brokers=("pelton",))
def bombs_of_small_records(context):
    """No record announces a large size, so only the count of decompressed bytes can refuse these batches."""
    broker = context.own({"socket.request.max.bytes": 4 * _MIB})
    with Connection(broker.port, timeout=60) as connection:
        topic_id = connection.create_topic(context.topic("bombs"))
        for codec in ("gzip", "zstd", "lz4"):
            for mebibytes, wanted in ((19, 0), (21, _INVALID_RECORD)):
                batch = kafka_codec.batch([(None, bytes(_MIB // 16))] * 16 * mebibytes, codec=codec)
                expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], wanted, f"{mebibytes} MiB of {codec}")


def _inflating_seconds(size):
    zeros, left = zlib.decompressobj(), zlib.compress(bytes(size))
    began = time.thread_time()
    while zeros.decompress(left, 1 << 16):
        left = zeros.unconsumed_tail
    return time.thread_time() - began


def _cpu_for(broker, connection, topic_id, batch, wanted):
    before = broker.cpu_seconds()
    expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], wanted, f"a batch of {len(batch)} bytes")
    return broker.cpu_seconds() - before


def _produce_beside(broker, topic_id, waited, stop):
    with Connection(broker.port) as connection:
        while not stop.is_set() or len(waited) <= 20:
            before = broker.cpu_seconds()
            expect_equal(connection.produce(topic_id, 0, kafka_codec.batch([(b"k", b"v")]))["ErrorCode"], 0, "beside")
            waited.append(broker.cpu_seconds() - before)
            time.sleep(0.01)


def _mebibyte_of_records(codec="gzip"):
    """A valid batch of a few KiB, a MB when it is decompressed."""
    return kafka_codec.batch([(None, b"x" * 1000)] * 1000, codec=codec, timestamp=int(time.time() * 1000))


@case(smoke=True)
def more_than_the_helpers_keep(context):
    """One request whose batches, written anew without compression, take more memory than is kept for all such
    batches: it is answered, and whoever comes behind it too."""
    broker = context.own()
    with Connection(broker.port, timeout=60) as many, Connection(broker.port, timeout=60) as other:
        topic = many.create_topic(context.topic("anew"), 100, {"compression.type": "uncompressed"})
        batch = _mebibyte_of_records()
        many.send("Produce", 13, _request(topic, [batch] * 100))
        expect_equal(other.produce(topic, 0, batch)["ErrorCode"], 0, "another client's batch")
        rows = many.receive()["Responses"][0]["PartitionResponses"]
        taken = [row["Index"] for row in rows if row["ErrorCode"] == 0]
        expect_equal({row["ErrorCode"] for row in rows if row["ErrorCode"] != 0} - {10}, set(), "errors")
        expect(len(taken) >= 60, f"{len(taken)} of 100 batches were taken")
        expect_equal(many.produce(topic, 99, batch)["ErrorCode"], 0, "the next batch")
        for index in taken:
            stored = many.fetch(topic, index, 0, max_wait=0)["Records"]
            expect(len(stored) > 900_000, f"partition {index}: {len(stored)} bytes")


@case(brokers=("pelton",))
def repeated_job_before_later_requests(context):
    """A batch that is checked again as a long job needs none of the memory that the connection's later requests hold
    until it has been appended."""
    broker = context.own()
    with Connection(broker.port, timeout=60) as connection:
        topic = connection.create_topic(context.topic("repeated"), 100, {"compression.type": "uncompressed"})
        large = kafka_codec.batch([(None, b"x" * 1000)] * 30_000, codec="gzip", timestamp=int(time.time() * 1000))
        usual = _mebibyte_of_records()
        for batches in ([large], [usual] * 100, [usual] * 10):
            connection.send("Produce", 13, _request(topic, batches))
        first, second, third = (
            [row["ErrorCode"] for row in connection.receive()["Responses"][0]["PartitionResponses"]] for _ in range(3))
        expect_equal(first, [10], "the batch that exceeds max.message.bytes once it is decompressed")
        expect(second.count(0) >= 60, f"{second.count(0)} of 100 batches were taken")
        expect_equal(third, [0] * 10, "the batches of the third request")


def _request(topic, batches):
    return {"Acks": -1, "TimeoutMs": 60000, "TopicData": [
        {"TopicId": topic, "PartitionData": [{"Index": i, "Records": b} for i, b in enumerate(batches)]}]}


@contextlib.contextmanager
def _just_after(broker, greedy, request):
    """The broker gets what the block sends together with the request's last byte, however slow this client is."""
    frame = kafka_codec.encode_request("Produce", 13, 1, request)
    greedy.socket.sendall(frame[:-1])
    with processes.paused(broker.pid, await_stop=True):
        greedy.socket.sendall(frame[-1:])
        yield


def _accepted_rows(greedy):
    rows = kafka_codec.decode_response("Produce", 13, wire.receive(greedy.socket))[1]["Responses"][0]
    expect_equal({row["ErrorCode"] for row in rows["PartitionResponses"]}, {0}, "the large batches")
    return rows["PartitionResponses"]


@case(brokers=("pelton",))
def helpers_in_turns(context):
    """A client that has hundreds of large batches decompressed, by Produce and by lookups of times, makes others wait
    for the one at hand, not for all of its own. The broker takes the other client's requests one after the other."""
    broker = context.own({"pelton.shards": 1, "pelton.max.in.flight.requests.per.connection": 1})
    with Connection(broker.port, timeout=120) as greedy, Connection(broker.port, timeout=60) as other:
        topic = greedy.create_topic(context.topic("turns"), 200, _UNSYNCED)
        batch = kafka_codec.batch([(None, b"x" * 1000)] * 10_000, codec="gzip", timestamp=int(time.time() * 1000))
        small = kafka_codec.batch([(None, b"y" * 1000)] * 500, codec="gzip", timestamp=int(time.time() * 1000))
        with _just_after(broker, greedy, _request(topic, [batch] * 200)):
            for _ in range(20):
                other.send("Produce", 13, _request(topic, [small]))
        expect_equal(_accepted_rows(greedy)[0]["BaseOffset"] // 500, 20, "small batches before the large ones")


@case(brokers=("pelton",))
def handshakes_beside_expanding_batches(context):
    """Valid batches of 3 KiB that decompress to 90 MiB are long jobs, so TLS handshakes do not queue behind them. As
    short jobs, 8 of them would run for each ClientHello. With more than 32 of those, the shard would compute some."""
    served = Served(context, Authority(context.folder("certificates")).issue("broker").pem, {"pelton.shards": 1})
    head, tail = _head(90 * _MIB)
    batch = kafka_codec.batch([b""], codec="zstd", timestamp=int(time.time() * 1000),
                              payload=compression.compress("zstd", head + bytes(90 * _MIB) + tail))
    with Connection(served.broker.port, timeout=120) as greedy, contextlib.ExitStack() as stack:
        ready = stack.enter_context(select.epoll())
        topic = greedy.create_topic(context.topic("expanding"), 100, _UNSYNCED)
        with _just_after(served.broker, greedy, _request(topic, [batch] * 100)):
            clients = [stack.enter_context(wire.connect(served.port)) for _ in range(32)]
            for client in clients:
                client.sendall(_hello())
            for each in [greedy.socket, *clients]:
                ready.register(each, select.EPOLLIN)
        greedy.socket.recv(1, socket.MSG_PEEK)
        # epoll lists the sockets in the order in which they became readable.
        order = [descriptor for descriptor, _ in ready.poll(0)]
        expect_equal(order.index(greedy.socket.fileno()), 32, "handshakes before the response")
        expect_equal({client.recv(6)[::5] for client in clients}, {b"\x16\x02"}, "the types of a ServerHello")
        _accepted_rows(greedy)


@case(brokers=("pelton",))
def highest_level(context):
    """Any client may create a topic that is written at zstd's highest level, whose tables take 640 MiB: what is taken
    is made for the batch, for a record of 100 bytes and for one of nearly a MiB."""
    broker = context.own()
    with Connection(broker.port) as connection:
        ids = [connection.create_topic(f"level-{level}", 1, {
            "compression.type": "zstd", "compression.zstd.level": level}) for level in (3, 22)]

        def grown(topic_id, size):
            broker.forget_peak()
            before = broker.rss_bytes()
            record = kafka_codec.batch([(None, bytes(number * number % 251 for number in range(size)))])
            expect_equal(connection.produce(topic_id, 0, record)["ErrorCode"], 0, "produce")
            return (broker.peak_rss_bytes() - before) / _MIB

        for size, most in ((100, 4), (900_000, 40)):
            usual, highest = (grown(topic_id, size) for topic_id in ids)
            context.note(f"{size} bytes: +{usual:.1f} MiB at level 3, +{highest:.1f} MiB at level 22")
            expect(highest < most, f"a record of {size} bytes takes {highest:.1f} MiB")
