"""Fetch under the broker's own limits: fetch.max.bytes caps what a client asks for, its minimum too; and without
slots there are no sessions."""

import time

from tests.e2e.compare.session import ENDLESS_MS, fetch_body, produce_body
from tests.support.kafka_codec import batch

_LIMIT = 3000
OVERRIDES = {"fetch.max.bytes": _LIMIT, "max.incremental.fetch.session.cache.slots": 0}


def run(s):
    topic = s.topic("broker-limit", 3)
    for partition in (0, 1):
        for _ in range(4):
            s.main.call("Produce", 13, produce_body([(topic, [(partition, batch([(None, b"x" * 1000)]))])]))
    s.main.call("Produce", 13, produce_body([(topic, [(2, batch([(None, b"y" * 9000)]))])]))

    def fetch(label, partitions, **more):
        return s.call(label, "Fetch", 17, fetch_body([(topic, partitions)], **more))

    for asked in (_LIMIT - 1, _LIMIT, _LIMIT + 1, 1 << 24, (1 << 31) - 1):
        fetch(f"asked for {asked}", [(0, 0, {"PartitionMaxBytes": asked}), (1, 0, {})], max_bytes=asked)
    fetch("one batch larger than all", [(2, 0, {}), (0, 0, {})])
    fetch("one batch larger than what is left", [(0, 3, {}), (2, 0, {}), (1, 3, {})])
    fetch("the minimum is lowered", [(0, 0, {})], max_wait=ENDLESS_MS, min_bytes=1 << 20)
    started = time.monotonic()
    fetch("the minimum is not there", [(0, 2, {})], max_wait=400, min_bytes=1 << 20)
    s.waited("the minimum is not there: time", started, 0.39)
    fetch("no slot for a session", [(0, 0, {})], epoch=0)
    fetch("nor later", [], session=1, epoch=1)
