"""Fetch: what is answered at once, and what ends the wait of one that is not: enough bytes, a log that has rolled, a
topic that goes, the time. After the wait, the log is read again."""

import time

from tests.e2e.compare.session import ENDLESS_MS, fetch_body, produce_body
from tests.support.kafka_codec import batch

_SEGMENT = 1 << 20


def run(s):
    _at_once(s)
    _bytes(s)
    _segments(s)
    _deleted(s)
    _records_deleted(s)
    _grown(s)
    _made_again(s)
    _same_connection(s)


def _produce(s, topic, partition=0, size=1000):
    s.main.call("Produce", 13, produce_body([(topic, [(partition, batch([(None, b"x" * size)]))])]))


def _fetch(s, label, topics, at_once=True, **more):
    """One fetch, and whether it was answered before its wait was over."""
    started = time.monotonic()
    answer = s.call(label, "Fetch", 17, fetch_body(topics, **{"max_wait": ENDLESS_MS if at_once else 300, **more}))
    if not at_once:
        s.waited(label, started, 0.29)
    return answer


def _at_once(s):
    """The cases in which nothing waits, and their nearest neighbours, which do."""
    topic = s.topic("waits", 2)
    _produce(s, topic)
    end = (topic, [(0, 1, {}), (1, 0, {})])
    _fetch(s, "no wait", [end], max_wait=0)
    _fetch(s, "a negative wait", [end], max_wait=-1)
    _fetch(s, "nothing asked", [])
    _fetch(s, "nothing asked, in a session", [], epoch=0)
    _fetch(s, "only what is refused", [(b"\x44" * 16, [(0, 0, {})])])
    _fetch(s, "what is refused, and the end", [(b"\x44" * 16, [(0, 0, {})]), end], at_once=False)
    _fetch(s, "enough", [(topic, [(0, 0, {}), (1, 0, {})])])
    _fetch(s, "no byte is enough", [end], min_bytes=0)
    _fetch(s, "a negative minimum", [end], min_bytes=-1)
    _fetch(s, "below the start", [(topic, [(0, -5, {}), (1, 0, {})])])
    _fetch(s, "beyond the end", [(topic, [(0, 2, {}), (1, 0, {})])])
    _fetch(s, "a future epoch", [(topic, [(0, 1, {"CurrentLeaderEpoch": 7})])])
    _fetch(s, "a diverging epoch", [(topic, [(0, 5, {"LastFetchedEpoch": 0})])])
    _fetch(s, "an epoch that does not diverge", [(topic, [(0, 1, {"LastFetchedEpoch": 0})])], at_once=False)
    _fetch(s, "the minimum is more than the most", [(topic, [(0, 0, {})])], min_bytes=1 << 20, max_bytes=500)
    _fetch(s, "the minimum is more than the partition's most", [(topic, [(0, 0, {"PartitionMaxBytes": 500})])],
           at_once=False, min_bytes=2000)
    session = _fetch(s, "a session's first turn", [end], min_bytes=0, epoch=0)["SessionId"]
    _fetch(s, "a session without news waits", [], at_once=False, session=session, epoch=1)
    _fetch(s, "an unknown session does not", [], session=session, epoch=9)


def _bytes(s):
    """Enough is counted over all partitions, no further in each than its limit; and what is there comes whole."""
    topic = s.topic("waits-bytes", 3)
    waiting = s.connect()
    size = len(batch([(None, b"x" * 1000)]))
    waiting.send("Fetch", 17, fetch_body([(topic, [(n, 0, {"PartitionMaxBytes": size}) for n in range(3)])],
                                         max_wait=ENDLESS_MS, min_bytes=2 * size + 1))
    time.sleep(0.2)
    for _ in range(4):
        _produce(s, topic, 0)  # of these only the first counts
    _produce(s, topic, 1)
    time.sleep(0.3)
    _produce(s, topic, 2)
    s.record("three partitions together", "Fetch", 17, waiting.receive())
    started = time.monotonic()
    waiting.send("Fetch", 17, fetch_body([(topic, [(0, 4, {}), (1, 1, {})])], max_wait=3000, min_bytes=9 * size))
    time.sleep(0.2)
    _produce(s, topic, 0)
    _produce(s, topic, 1)
    s.record("the time is over: what there is", "Fetch", 17, waiting.receive())
    s.waited("the time is over: what there is", started, 2.99)
    waiting.send("Fetch", 17, fetch_body([(topic, [(0, 5, {})])], max_wait=ENDLESS_MS, min_bytes=size + 1))
    time.sleep(0.2)
    _produce(s, topic, 0)
    time.sleep(0.2)
    _produce(s, topic, 0, size=1)
    s.record("the last few bytes", "Fetch", 17, waiting.receive())


def _segments(s):
    """A fetch that would have to read more than one segment does not wait for more: an answer has bytes of one."""
    topic = s.topic("waits-segments", 1, {"segment.bytes": _SEGMENT})
    for _ in range(5):
        _produce(s, topic, size=400_000)
    most = {"PartitionMaxBytes": 1 << 24}
    _fetch(s, "in an older segment", [(topic, [(0, 0, most)])], min_bytes=1 << 23)
    _fetch(s, "in an older segment, its last batch", [(topic, [(0, 1, most)])], min_bytes=1 << 23)
    _fetch(s, "in the newest segment", [(topic, [(0, 4, most)])], at_once=False, min_bytes=1 << 23)
    waiting = s.connect()
    waiting.send("Fetch", 17, fetch_body([(topic, [(0, 4, most)])], max_wait=ENDLESS_MS, min_bytes=1 << 23))
    time.sleep(0.2)
    _produce(s, topic, size=400_000)
    time.sleep(0.2)
    _produce(s, topic, size=400_000)
    s.record("the log rolls", "Fetch", 17, waiting.receive())
    waiting.send("Fetch", 17, fetch_body([(topic, [(0, 7, most)])], max_wait=ENDLESS_MS, min_bytes=1 << 23))
    time.sleep(0.2)
    _produce(s, topic, size=400_000)
    time.sleep(0.2)  # Apache Kafka checks its waiting fetches after it has responded, which must precede the roll.
    _produce(s, topic, size=400_000)
    s.record("the log rolls ahead of one that waits at its end", "Fetch", 17, waiting.receive())
    other = s.topic("waits-beside-segments", 4)
    _fetch(s, "in an older segment, beside others", [(topic, [(0, 0, most)]), (other, [(n, 0, {}) for n in range(4)])],
           min_bytes=1 << 23)


def _deleted(s):
    topic, other = s.topic("waits-deleted", 1), s.topic("waits-kept", 1)
    waiting = s.connect()
    waiting.send("Fetch", 17, fetch_body([(topic, [(0, 0, {})]), (other, [(0, 0, {})])], max_wait=ENDLESS_MS))
    time.sleep(0.3)
    s.main.call("DeleteTopics", 5, {"TopicNames": ["waits-deleted"], "TimeoutMs": 10000})
    answer = waiting.receive()
    errors = {each["TopicId"] == topic: part["ErrorCode"]
              for each in answer["Responses"] for part in each["Partitions"]}
    s.note("a topic that goes: errors of it and of the other", [errors[True], errors[False]])


def _records_deleted(s):
    """Records that go while a fetch waits at them."""
    topic, size = s.topic("waits-cut", 1), len(batch([(None, b"x" * 1000)]))
    for _ in range(4):
        _produce(s, topic)
    waiting = s.connect()
    for offset in (1, 4):
        waiting.send("Fetch", 17, fetch_body([(topic, [(0, offset, {})])], max_wait=3000, min_bytes=9 * size))
        time.sleep(0.2)
        s.main.call("DeleteRecords", 2, {"TimeoutMs": 10000, "Topics": [
            {"Name": "waits-cut", "Partitions": [{"PartitionIndex": 0, "Offset": offset + 2 if offset < 2 else 4}]}]})
        s.record(f"records deleted, waits at {offset}", "Fetch", 17, waiting.receive())


def _grown(s):
    """Partitions that a topic gets while a session waits are not in it; to name them ends no other's wait."""
    topic = s.topic("waits-grown", 1)
    session = s.main.call("Fetch", 17, fetch_body([(topic, [(0, 0, {}), (1, 0, {})])], epoch=0))["SessionId"]
    _fetch(s, "a partition that is not there yet", [], at_once=False, session=session, epoch=1)
    s.main.call("CreatePartitions", 3, {"TimeoutMs": 10000, "ValidateOnly": False, "Topics": [
        {"Name": "waits-grown", "Count": 2, "Assignments": None}]})
    s.main.wait_for_leader(topic, 1)
    _fetch(s, "a partition that has come", [], at_once=False, session=session, epoch=2)
    _produce(s, topic, 1)
    _fetch(s, "a record in it", [], session=session, epoch=3)


def _made_again(s):
    """In a session by ids, that a topic was deleted and made again is told at once, beside others that wait."""
    topic, other = s.topic("waits-again", 1), s.topic("waits-beside", 4)
    others = (other, [(n, 0, {}) for n in range(4)])
    session = s.main.call("Fetch", 17, fetch_body([(topic, [(0, 0, {})]), others], epoch=0))["SessionId"]
    s.main.call("DeleteTopics", 5, {"TopicNames": ["waits-again"], "TimeoutMs": 10000})
    end = time.monotonic() + 10
    while s.main.fetch(topic, 0, 0, max_wait=0)["ErrorCode"] == 0 and time.monotonic() < end:
        time.sleep(0.05)
    again = s.topic("waits-again", 1)
    _fetch(s, "a topic that was made again", [], session=session, epoch=1)
    _fetch(s, "the old one forgotten", [], at_once=False, session=session, epoch=2, forgotten=[(topic, [0])])
    _fetch(s, "its new id", [(again, [(0, 0, {})])], at_once=False, session=session, epoch=3)


def _same_connection(s):
    """Behind a fetch that waits, requests of its connection keep their order."""
    topic = s.topic("waits-order", 1)
    pipeline = s.connect()
    started = time.monotonic()
    pipeline.send("Fetch", 17, fetch_body([(topic, [(0, 0, {})])], max_wait=900))
    pipeline.send("ApiVersions", 3, {"ClientSoftwareName": "script", "ClientSoftwareVersion": "1"})
    pipeline.send("Fetch", 17, fetch_body([(topic, [(0, 0, {})])], max_wait=0))
    s.record("first in a pipeline", "Fetch", 17, pipeline.receive())
    s.waited("first in a pipeline: time", started, 0.89)
    s.note("second in a pipeline", pipeline.receive()["ErrorCode"])
    s.record("third in a pipeline", "Fetch", 17, pipeline.receive())
    s.waited("third in a pipeline: time", started, 0.89)
