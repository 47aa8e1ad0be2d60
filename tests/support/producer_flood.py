"""Short-lived idempotent producers, each of which writes one batch to the first partitions of a topic."""

import collections
import os
import struct
import time

from tests.support import kafka_codec, wire

_PARTITION_RESPONSE = struct.Struct(">4xh24x")  # The only field that is read is the error code of Produce v7.
_IN_FLIGHT = 50


def first_batch(producer_id, timestamp=None):
    timestamp = int(time.time() * 1000) if timestamp is None else timestamp
    return kafka_codec.batch([(None, b"")], timestamp=timestamp, producer_id=producer_id, producer_epoch=0, sequence=0)


def flood(port, topic, producer_ids, partitions=1, timestamp=None):
    """Returns the number of batches for each error code. The requests are packed here because the codec is slow."""
    head = struct.pack(">hhihhhiih", 0, 7, 1, -1, -1, 1, 30_000, 1, len(topic)) + topic.encode()
    head += struct.pack(">i", partitions)
    prefixes = [struct.pack(">ii", index, len(first_batch(0))) for index in range(partitions)] + [b""]
    codes = collections.Counter()
    with wire.connect(port) as connection:
        for start in range(0, len(producer_ids), _IN_FLIGHT):
            ids = producer_ids[start : start + _IN_FLIGHT]
            requests = [head + first_batch(producer_id, timestamp).join(prefixes) for producer_id in ids]
            connection.sendall(b"".join(struct.pack(">i", len(request)) + request for request in requests))
            for _ in ids:
                rows = wire.receive(connection)[-4 - partitions * _PARTITION_RESPONSE.size : -4]
                codes.update(code for (code,) in _PARTITION_RESPONSE.iter_unpack(rows))
    return dict(codes)


def mark_idle(broker, topics):
    """Makes a stopped broker look as if it had run for 5 minutes after the last write to these topics."""
    lines = (broker.data_dir / "recovery-point-offset-checkpoint").read_text().splitlines()[2:]
    lines = [line for line in lines if line.split()[0] in topics]
    (broker.data_dir / "idle-offset-checkpoint").write_text("\n".join(["0", str(len(lines)), *lines, ""]))


def backdate(broker, topic, minutes):
    """Makes the segments of a stopped broker look as if their last write had been that long ago."""
    then = time.time() - 60 * minutes
    for path in broker.segments(topic):
        os.utime(path, (then, then))
