"""A partition whose every byte is known, and clients that read it slowly: whatever reaches a client must be what
the log holds from the asked offset on, byte by byte, however the connection ends."""

import functools
import random
import socket
import ssl
import struct
import time

from tests.support import kafka_codec, wire
from tests.support.connection import Connection

VALUE_BYTES = 99_000
_HEADER_BYTES = 61


@functools.cache
def _batch(seed, number, value_bytes):
    value = random.Random(seed * 1_000_003 + number).randbytes(value_bytes)
    return kafka_codec.batch([(b"%d/%d" % (seed, number), value)], timestamp=int(time.time() * 1000))


class KnownLog:
    """Writes `count` batches of one record each (about 100 kB unless told, no two alike) to a partition that is empty.
    `stored` is what any reader from offset 0 must get."""

    def __init__(self, connection, topic_id, count, partition=0, seed=1, value_bytes=VALUE_BYTES):
        self.topic_id, self.partition, self.count = topic_id, partition, count
        written = [_batch(seed, number, value_bytes) for number in range(count)]
        for number, records in enumerate(written):
            answer = connection.produce(topic_id, partition, records)
            if (answer["ErrorCode"], answer["BaseOffset"]) != (0, number):
                raise AssertionError(f"batch {number}: {answer}")
        # The base offset and, behind the length, the leader's epoch are the broker's.
        self.stored = b"".join(struct.pack(">q", number) + records[8:12] + struct.pack(">i", 0) + records[16:]
                               for number, records in enumerate(written))
        self.batch_start = [0]
        for records in written:
            self.batch_start.append(self.batch_start[-1] + len(records))

    def request(self, offset=0, max_bytes=1 << 26, correlation=1):
        return kafka_codec.encode_request("Fetch", 17, correlation, {
            "MaxWaitMs": 0, "MinBytes": 1, "MaxBytes": max_bytes, "SessionEpoch": -1, "Topics": [
                {"TopicId": self.topic_id, "Partitions": [
                    {"Partition": self.partition, "FetchOffset": offset, "PartitionMaxBytes": max_bytes}]}]})

    def check(self, payload, whole, offset=0):
        """The answer, or the part of it that came, holds the log's bytes from `offset` on; how many there are.
        An answer without records (an error) is 0 of them."""
        wanted = self.stored[self.batch_start[offset]:]
        if whole:
            _, answer = kafka_codec.decode_response("Fetch", 17, payload)
            (topic,) = answer["Responses"] or [None]
            records = topic["Partitions"][0]["Records"] or b"" if topic else b""
        else:
            start = payload.find(wanted[:_HEADER_BYTES]) if len(payload) > 200 else -1
            if start < 0:
                if len(payload) > 200:
                    raise AssertionError("a part of an answer does not begin with the asked batch")
                return 0
            records = payload[start:]
            rest = len(records) - len(wanted)  # the few fields behind the last record
            records = records[:len(wanted)] if 0 < rest <= 8 else records
        records = records[:len(wanted)]  # what somebody wrote behind the log is not looked at
        if not wanted.startswith(records):
            position = next(n for n, pair in enumerate(zip(records, wanted)) if pair[0] != pair[1])
            raise AssertionError(f"foreign bytes {position} bytes behind offset {offset}'s begin: "
                                 f"{records[position:position + 32].hex()}, wanted "
                                 f"{wanted[position:position + 32].hex()}")
        return len(records)


class SlowReader:
    """Asks for the whole log with a small receive buffer, and reads when it is told to."""

    def __init__(self, port, log, offset=0, max_bytes=1 << 26, receive_buffer=16384, tls=False):
        self.log, self.offset = log, offset
        self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.socket.settimeout(20)
        self.socket.connect(("127.0.0.1", port))
        if tls:
            settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            settings.check_hostname, settings.verify_mode = False, ssl.CERT_NONE
            self.socket = settings.wrap_socket(self.socket)
        self.socket.sendall(log.request(offset, max_bytes))
        self.data = bytearray()

    def size(self):
        """Bytes that the answer has, without its size; None before that came."""
        return struct.unpack_from(">i", self.data)[0] if len(self.data) >= 4 else None

    def read(self, upto):
        """Reads until so many bytes are here, or the answer is, or the connection ends; False: it ended."""
        while len(self.data) < upto and (self.size() is None or len(self.data) < self.size() + 4):
            end = 4 if self.size() is None else min(upto, self.size() + 4)
            try:
                got = self.socket.recv(min(65536, end - len(self.data)))
            except ConnectionResetError:
                return False
            if not got:
                return False
            self.data += got
        return True

    def finish(self):
        """Reads to the end and checks each byte: (records' bytes, whether the answer came whole)."""
        whole = self.read(1 << 30)
        return self.log.check(bytes(self.data[4:]), whole, self.offset), whole

    def reset(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.close()

    def close(self):
        self.socket.close()


def read_whole(port, log, offset=0, max_bytes=1 << 20):
    """A client of its own that reads the log to its end and checks each byte; the answers it took."""
    answers = 0
    with Connection(port) as connection:
        while offset < log.count:
            connection.socket.sendall(log.request(offset, max_bytes))
            got = log.check(wire.receive(connection.socket), True, offset)
            end = log.batch_start[offset] + got
            if got == 0:
                raise AssertionError(f"nothing at offset {offset}")
            offset = next(n for n in range(log.count, -1, -1) if log.batch_start[n] <= end)
            answers += 1
    return answers
