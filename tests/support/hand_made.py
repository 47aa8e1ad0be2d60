"""Logs made by hand, batch by batch, for exact offsets and producer ids: open and ended transactions."""

import struct

from tests.support.kafka_codec import batch, record

TRANSACTIONAL, CONTROL = 0x10, 0x20
ABORT, COMMIT = 0, 1
_ONGOING = 1


class Log:
    """Batches one after another, in one or several segments. Record n is of time now + n."""

    def __init__(self, now):
        self.now, self.next, self.base = now, 0, 0
        self.segments, self.sequences = {0: b""}, {}

    def roll(self):
        self.base = self.next
        self.segments[self.base] = b""

    def gap(self, count):
        """Offsets that compaction has left out."""
        self.next += count

    def emptied(self, count):
        """A batch whose records compaction has removed: its head keeps the offsets."""
        self._add(count, [], last_delta=count - 1)

    def _add(self, count, records, **fields):
        self.segments[self.base] += batch(records, base_offset=self.next, timestamp=self.now + self.next,
                                          leader_epoch=0, **fields)
        self.next += count

    def data(self, producer=-1, epoch=0, count=1, transactional=True, codec="none", value=b"v" * 40,
             key=b"k"):
        """`count` records; producer -1: none."""
        attributes = TRANSACTIONAL if producer >= 0 and transactional else 0
        sequence = self.sequences.get((producer, epoch), 0)
        self.sequences[producer, epoch] = sequence + count
        if producer < 0:
            epoch = sequence = -1
        self._add(count, [(key, value)] * count, producer_id=producer, producer_epoch=epoch,
                  sequence=sequence, attributes=attributes, codec=codec)

    def marker(self, producer, kind, epoch=0, coordinator_epoch=0):
        key, value = struct.pack(">hh", 0, kind), struct.pack(">hi", 0, coordinator_epoch)
        self._add(1, [record(0, key, value)], producer_id=producer, producer_epoch=epoch,
                  attributes=TRANSACTIONAL | CONTROL)


def transaction_state(now, ongoing, epochs=None, partitions=4):
    """Returns logs of __transaction_state for Broker.plant(), because Pelton aborts transactions without a state.

    `ongoing` maps a producer id to the topic in whose partition 0 the producer has an open transaction. Its
    transactional id is "t-" followed by the producer id. Its epoch is 0, unless `epochs` has the producer id."""
    logs = {}
    for producer, topic in ongoing.items():
        name, java_hash = b"t-%d" % producer, 0
        for byte in name:
            java_hash = (31 * java_hash + byte) % 2**32
        key = struct.pack(">hh", 0, len(name)) + name
        epoch = (epochs or {}).get(producer, 0)
        value = struct.pack(">hqhibih", 0, producer, epoch, 2**31 - 1, _ONGOING, 1, len(topic)) + topic.encode()
        value += struct.pack(">iiqq", 1, 0, now, now)
        partition = min(java_hash, 2**32 - java_hash) % partitions
        logs.setdefault(("__transaction_state", partition), Log(now)).data(key=key, value=value)
    return {partition: log.segments for partition, log in logs.items()}
