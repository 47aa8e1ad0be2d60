"""Fetch by who reads: consumers of all records and of committed ones up to their ends, and a reader that calls itself a
replica, which only a broker may be."""

import time

from tests.e2e.compare.session import ENDLESS_MS, fetch_body, produce_body, values_of
from tests.support import wire
from tests.support.hand_made import COMMIT, Log, transaction_state
from tests.support.kafka_codec import batch
from tests.support.transactional import wait_for_transaction_coordinators


def run(s):
    log = Log(s.now)
    log.data(count=2)
    log.data(1, count=2)
    log.marker(1, COMMIT)
    log.data(2)  # 5: stays open
    log.data(count=3)
    topic = s.topic("readers", 1)
    wait_for_transaction_coordinators(s.main)
    s.plant({("readers", 0): log.segments} | transaction_state(s.now, {2: "readers"}))
    for isolation in (0, 1):
        for offset in (0, 3, 4, 5, 6, 8, 9, 10):
            s.call(f"isolation {isolation} at {offset}", "Fetch", 17,
                   fetch_body([(topic, [(0, offset, {})])], isolation=isolation))
    for version in (4, 12, 13, 14, 15, 17):
        key = topic if version >= 13 else "readers"
        for replica in (-1, -2, -3, 0, 1, 7):
            who = {"ReplicaId": replica} if version < 15 else {
                "ReplicaState": {"ReplicaId": replica, "ReplicaEpoch": 3}}
            s.call(f"{'replica' if replica >= 0 else 'no replica'} {replica} v{version}", "Fetch", version,
                   fetch_body([(key, [(0, 6, {})])]) | who, fit=True)
    _waiting(s, topic)


def _waiting(s, topic):
    """A record behind an open transaction wakes who reads all, and not who reads what is committed."""
    readers = {"all": (0, 9), "committed": (1, 5), "committed, beyond the last stable offset": (1, 9)}
    waiting = {reader: s.connect() for reader in readers}
    started = time.monotonic()
    for reader, (isolation, offset) in readers.items():
        wait = ENDLESS_MS if reader == "all" else 4000
        waiting[reader].send("Fetch", 17, fetch_body([(topic, [(0, offset, {})])], max_wait=wait, isolation=isolation))
        wire.wait_until_peer_has_read(waiting[reader].socket)
    time.sleep(0.3)
    s.main.call("Produce", 13, produce_body([(topic, [(0, batch([(None, b"more")]))])]))
    for reader in readers:
        part = waiting[reader].receive()["Responses"][0]["Partitions"][0]
        s.waited(f"waiting for {reader}: time", started, 0.29 if reader == "all" else 3.99)
        s.note(f"waiting for {reader}", (part["ErrorCode"], part["HighWatermark"], part["LastStableOffset"],
                                         values_of(part["Records"] or b"")))
