"""Measures how a former leader truncates many replicas, each of which has records that the new leader lacks."""

import functools
import os
import pathlib
import time
from typing import Any

from bench.load.suite import pair
from tests.support import kafka_codec
from tests.support.transactional import error_codes

_TOPIC_PARTITIONS = 500
_FETCH_WAIT_S = 0.5  # This is the default of replica.fetch.wait.max.ms.
_LIMIT_S = 600


def sample(cluster: Any, replicas: int) -> dict[str, float]:
    """Leadership moves from broker 1 to broker 2. Broker 3 has no replicas, and serves the polls for metadata."""
    old, new = cluster.brokers[1], cluster.brokers[2]
    topics = [f"diverged{number}" for number in range(replicas // _TOPIC_PARTITIONS)]
    for topic in topics:
        cluster.create_topic(topic, [[1, 2]] * _TOPIC_PARTITIONS, pair.PAGE_CACHE, wait=False)
        cluster.until(functools.partial(_produce, old, topic, -1), lambda errors: not errors, topic, _LIMIT_S, 0.2)
    _await_state(cluster, topics, 1, {1, 2})
    segments = [old.data_dir / f"{name}-{at}" / f"{0:020}.log" for name in topics for at in range(_TOPIC_PARTITIONS)]
    os.sync()

    new.pause()
    time.sleep(2 * _FETCH_WAIT_S)  # A fetch that still waited would deliver the records to the follower's socket.
    for topic in topics:
        if errors := _produce(old, topic, 1):
            raise AssertionError(f"producing to {topic} failed with the error codes {errors}")
    old.pause()
    if len(cluster.metadata([], cluster.brokers[3])["Brokers"]) < len(cluster.brokers):
        raise AssertionError("the paused follower was fenced before the leader had accepted all records")
    new.resume()
    diverged = [(segment, segment.stat().st_size) for segment in segments]
    _await_state(cluster, topics, 2, {2})
    cluster.await_leader(topics[-1], 2, _TOPIC_PARTITIONS - 1)
    os.sync()

    began, cpu_before = time.monotonic(), old.cpu_seconds()
    old.resume()
    cluster.until(lambda: _drop_truncated(diverged), lambda left: left == 0, "the truncations", _LIMIT_S, 0.01)
    truncated = time.monotonic()
    _await_state(cluster, topics, 2, {1, 2})
    return {
        "truncated_ms": (truncated - began) * 1e3,
        "in_sync_ms": (time.monotonic() - began) * 1e3,
        "cpu_us_per_replica": (old.cpu_seconds() - cpu_before) * 1e6 / replicas,
    }


def _produce(node: Any, topic: str, acks: int) -> set[int]:
    """Sends one record to every partition, and returns the error codes."""
    batch = kafka_codec.batch([(None, bytes(100))], timestamp=int(time.time() * 1000))
    partitions = [{"Index": index, "Records": batch} for index in range(_TOPIC_PARTITIONS)]
    body = {"Acks": acks, "TimeoutMs": 50_000, "TopicData": [{"Name": topic, "PartitionData": partitions}]}
    return set(error_codes(node.call("Produce", 12, body)))


def _await_state(cluster: Any, topics: list[str], leader: int, isr: set[int]) -> None:
    def reached(rows: list[Any]) -> bool:
        return bool(rows) and all(row["LeaderId"] == leader and set(row["IsrNodes"]) == isr for row in rows)

    for topic in topics:
        look = functools.partial(cluster.partitions, topic, cluster.brokers[3])
        cluster.until(look, reached, f"leader {leader} and the ISR {isr} in {topic}", _LIMIT_S, 0.1)


def _drop_truncated(segments: list[tuple[pathlib.Path, int]]) -> int:
    """Removes the segments that have shrunk from the end of the list, and returns how many remain."""
    while segments and segments[-1][0].stat().st_size < segments[-1][1]:
        segments.pop()
    return len(segments)
