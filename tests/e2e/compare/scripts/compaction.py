"""Transactions in a topic that is compacted: which records and markers of the same log are left."""

import time

from tests.support.hand_made import ABORT, COMMIT, CONTROL, Log
from tests.support.kafka_codec import batch

OVERRIDES = {"log.cleaner.backoff.ms": 100, "log.initial.task.delay.ms": 100}
_CONFIG = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "50"}
_FILL = b"fill"  # written until all is clean: how often differs
_SECONDS = 60


def _log(now):
    log = Log(now)
    log.data(key=b"a", value=b"plain")                       # 0
    log.data(1, key=b"a", value=None)                        # 1: aborted, deletes nothing
    log.data(2, key=b"b", value=b"outdated")                 # 2
    log.data(3, key=b"c", value=b"aborted", codec="gzip")    # 3
    log.marker(1, ABORT)
    log.roll()
    log.marker(2, COMMIT)                                    # 5
    log.data(1, key=b"b", value=b"committed", codec="lz4")   # 6
    log.data(2, key=b"d", value=b"value", count=2)           # 7, 8
    log.marker(3, ABORT)                                     # 9: its producer writes nothing more
    log.roll()
    log.marker(1, COMMIT)                                    # 10
    log.marker(2, COMMIT)
    log.marker(4, COMMIT)                                    # 12: of a transaction that is not in this partition
    log.data(key=b"e", value=None)                           # 13
    log.roll()
    log.data(key=_FILL)
    return log


# What has to be left of it, by offset: how a marker ended its transaction, or key and value.
_RECORDS = {0: (b"a", b"plain"), 6: (b"b", b"committed"), 8: (b"d", b"value")}
_MARKERS = {4: ABORT, 5: COMMIT, 9: ABORT, 10: COMMIT, 11: COMMIT, 12: COMMIT}
# A marker stays while its producer is known by the batch that it ended.
_LEFT = {
    "86400000": _RECORDS | _MARKERS | {13: (b"e", None)},
    "0": _RECORDS | {offset: _MARKERS[offset] for offset in (9, 10, 11)},
}


def _left(connection, topic_id):
    found = {}
    for one in connection.read_log(topic_id):
        for offset, _, _, key, value, _ in one["records"]:
            if one["attributes"] & CONTROL:
                found[one["base"] + offset] = key[3]
            elif key != _FILL:
                found[one["base"] + offset] = key, value
    return found


def run(s):
    ids = {retention: s.topic(f"compacted-{retention}", configs=_CONFIG | {"delete.retention.ms": retention})
           for retention in _LEFT}
    now = int(time.time() * 1000) - 3_600_000  # With an old s.now, the producers would have expired.
    s.plant({(f"compacted-{retention}", 0): _log(now).segments for retention in ids})
    for retention, topic_id in ids.items():
        end = time.monotonic() + _SECONDS
        while (left := _left(s.main, topic_id)) != _LEFT[retention] and time.monotonic() < end:
            s.main.produce(topic_id, 0, batch([(_FILL, b"")], timestamp=int(time.time() * 1000)))
            time.sleep(0.3)
        s.note(f"left with delete.retention.ms={retention}", [f"{at}: {what}" for at, what in sorted(left.items())])
