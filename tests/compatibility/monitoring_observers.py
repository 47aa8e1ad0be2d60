"""Observes the metrics and the HTTP routes of a running broker, which may be a single node or a cluster's member."""

import re
import time

from tests.compatibility.interface import json_fields
from tests.compatibility.stored_state import RecordingClient, StoredState
from tests.support import metrics, status, transactional

# Dashboards and alerts select on the values of these labels, and the broker defines those values.
_ENUMERATED_LABELS = ("covers", "operation", "reason", "result", "stage", "state", "type")


def create_samples(connection):
    """Labels show only on samples, and fields only on items. This gives each family and each list at least one."""
    client = RecordingClient(connection, StoredState(cluster_id="", settings={}))
    client.create_topic("topic", 2, {"retention.ms": -1})  # The record is dated 2020.
    client.produce("topic", 0, [(b"key", b"value", ())])
    connection.fetch(client.state.topic_id("topic"), 0, offset=100, max_wait=0)  # This causes an error response.
    client.join_consumer_group("group", "topic")
    for group_id in ("group", "other group"):
        for partition in range(2):
            client.commit(group_id, "topic", partition, 0)
    # This creates a share group whose partitions have start offsets, and therefore lag.
    topics = [{"TopicName": "topic", "Partitions": [{"PartitionIndex": index, "StartOffset": 0} for index in range(2)]}]
    transactional.checked_calls(connection)("AlterShareGroupOffsets", 0, {"GroupId": "share group", "Topics": topics})


def create_lag_samples(connection, broker):
    """Adds a group that has lost 2 offsets, and whose next record has 2 of its 10 hours of retention left."""
    client = RecordingClient(connection, StoredState(cluster_id="", settings={}))
    client.create_topic("expiring", 1, {"retention.ms": 36_000_000})
    metrics.text(broker)  # An age has an upper bound only if a scrape precedes the record.
    client.produce("expiring", 0, [(b"key", b"value", ())] * 3, timestamp=int(time.time() * 1000) - 28_800_000)
    client.commit("other group", "expiring", 0, 0)
    client.delete_records("expiring", 0, 2)


def metric_families(broker):
    """Yields the type and the labels of each family."""
    page = metrics.text(broker)
    types = dict(re.findall(r"^# TYPE (\S+) (\S+)$", page, re.MULTILINE))
    for name, labels in metrics.parse(page):
        family = name if name in types else name.rpartition("_")[0]
        yield f"metric {types[family]} {family}", [label for label, _ in labels]
        for label, value in labels:
            if label in _ENUMERATED_LABELS:
                yield f"metric {types[family]} {family} {label}", [value]


def routes(broker, topic="topic"):
    """Yields the methods that succeed on each route, and the parameters and fields of the JSON routes.

    The index page reveals routes that are added later, unless they have a required parameter."""
    queries = dict.fromkeys(re.findall(r"^/\S*$", metrics.get(broker, "/")[1], re.MULTILINE), "")
    queries |= dict.fromkeys(("/", "/metrics", "/health", "/ready"), "")
    queries |= {"/api/partitions": f"topic={topic}", "/api/members": "group=group", "/api/offsets": "group=group"}
    for path, query in queries.items():
        for method in ("GET", "HEAD"):
            # The probes respond with 503 when a busy machine delays a shard. The route exists nevertheless.
            if status.request(broker, f"{path}?{query}".rstrip("?"), method=method)[0] in (200, 503):
                yield f"http {path}", [method]
        if path.startswith("/api/"):
            yield from _json_route(broker, path.removeprefix("/api/"), dict(re.findall(r"(\w+)=(\w+)", query)))
    yield "http status for an unknown route", [status.call(broker, "no-such-route")[0]]
    yield "http status for an unknown topic", [status.call(broker, "partitions", topic="no-such-topic")[0]]
    yield "http status for an invalid parameter", [status.call(broker, "topics", limit="many")[0]]


def _json_route(broker, route, required):
    body = status.get(broker, route, **required)
    # Which warnings exist depends on the machine, and "incomplete" exists only while a coordinator is loading.
    fields = [name for name in json_fields(body) if not name.startswith(("warnings.", "incomplete"))]
    # Whether a request was slow, or a loop has stalled, depends on the machine too.
    lists_delays = route in ("slow_requests", "loop_stalls", "delays")
    fields = [name for name in fields if not (lists_delays and name.startswith("items."))]
    yield f"http /api/{route} fields", fields
    candidates = {"limit": 1, "filter": "o", "internal": "false", "defaults": "false", "sort": "requests"}
    # The number of connections varies, and with it the existence of a second page.
    if "next" in body and route != "connections" and not lists_delays:
        candidates["cursor"] = status.get(broker, route, limit=1, **required)["next"]
    accepted = list(required)
    for name, value in candidates.items():
        if value is not None and status.call(broker, route, **required, **{name: value})[0] == 200:
            accepted.append(name)
    if "group" in required:
        key = status.get(broker, "groups", limit=1)["items"][0]["key"]
        accepted += ["key"] if status.call(broker, route, key=key)[0] == 200 else []
    yield f"http /api/{route} parameters", accepted
