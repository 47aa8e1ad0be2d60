"""Requests the status page's routes, and creates the groups that they list."""

import contextlib
import http.client
import json
import struct
import time
import urllib.parse

from tests.e2e.case import await_that
from tests.support import metrics, processes

_COORDINATOR_NOT_READY = (14, 15, 16)


def request(broker, target, headers=None, method="GET"):
    """Returns the status, headers and body of the response."""
    with contextlib.closing(http.client.HTTPConnection(processes.LOOPBACK, metrics.port(broker), 60)) as connection:
        connection.request(method, target, headers=headers or {})
        response = connection.getresponse()
        return response.status, response.headers, response.read()


def call(broker, route, **parameters):
    """Returns the status and the JSON body. Parameters that are None are omitted."""
    given = {name: value for name, value in parameters.items() if value is not None}
    code, headers, body = request(broker, f"/api/{route}?{urllib.parse.urlencode(given, errors='surrogateescape')}")
    if headers["Content-Type"] != "application/json":
        raise AssertionError(f"{route}: {code} {headers['Content-Type']} {body[:200]}")
    return code, json.loads(body.decode("ascii"))


def get(broker, route, **parameters):
    code, body = call(broker, route, **parameters)
    if code != 200:
        raise AssertionError(f"{route} {parameters}: {code} {body}")
    return body


def items(broker, route, limit=100, **parameters):
    """Returns the items of all pages."""
    found, cursor, cursors = [], None, set()
    while True:
        page = get(broker, route, limit=limit, cursor=cursor, **parameters)
        found += page["items"]
        cursor = page["next"]
        if len(page["items"]) > limit or cursor in cursors:
            raise AssertionError(f"{route}: a page has {len(page['items'])} items and the cursor {cursor}")
        if cursor is None:
            return found
        cursors.add(cursor)


def matching(rows, fields):
    return [item for item in rows if fields.items() <= item.items()]


def logged_events(broker, name):
    """Returns the events with that name from the complete lines of a JSON log."""
    return matching(map(json.loads, broker.log_file.read_bytes().split(b"\n")[:-1]), {"event": name})


def provoke(broker, action, route="slow_requests", **fields):
    """Returns an item of the route with these fields. The action is repeated, because a busy machine can add a longer
    wait of another kind."""
    found = []

    def listed():
        action()
        found.extend(matching(items(broker, route), fields))
        return found

    await_that(listed, f"/api/{route} has no item with {fields}")
    return found[0]


def _call_coordinator(connection, group, api, version, body, error_of=lambda response: response["ErrorCode"]):
    deadline = time.monotonic() + 60
    while True:
        response = connection.call(api, version, body | {"GroupId": group})
        if error_of(response) == 0:
            return response
        if error_of(response) not in _COORDINATOR_NOT_READY or time.monotonic() > deadline:
            raise AssertionError(f"{api}: error {error_of(response)}")
        connection.call("FindCoordinator", 4, {"KeyType": 0, "CoordinatorKeys": [group]})
        time.sleep(0.02)


def commit_request(topic, offsets):
    partitions = [{"PartitionIndex": index, "CommittedOffset": offset} for index, offset in offsets.items()]
    return {"GenerationIdOrMemberEpoch": -1, "MemberId": "", "Topics": [{"Name": topic, "Partitions": partitions}]}


def commit(connection, group, topic, offsets):
    """Commits {partition: offset} for a group without members."""
    body = commit_request(topic, offsets)
    _call_coordinator(
        connection, group, "OffsetCommit", 9, body, lambda response: response["Topics"][0]["Partitions"][0]["ErrorCode"]
    )


def join_consumer_group(connection, group, member, topic):
    body = {"MemberId": member, "RebalanceTimeoutMs": 60_000, "SubscribedTopicNames": [topic], "TopicPartitions": []}
    return _call_coordinator(connection, group, "ConsumerGroupHeartbeat", 1, body)


def join_classic_group(connection, group, topic, partitions):
    """Makes the connection the only member, with these partitions. Returns its member id."""
    topics = struct.pack(">hih", 0, 1, len(topic)) + topic.encode()
    protocols = [{"Name": "range", "Metadata": topics + struct.pack(">i", -1)}]
    join = {
        "SessionTimeoutMs": 600_000,
        "RebalanceTimeoutMs": 60_000,
        "ProtocolType": "consumer",
        "Protocols": protocols,
    }
    joined = _call_coordinator(connection, group, "JoinGroup", 3, join)
    assignment = topics + struct.pack(f">i{len(partitions)}ii", len(partitions), *partitions, -1)
    sync = {
        "MemberId": joined["MemberId"],
        "GenerationId": joined["GenerationId"],
        "Assignments": [{"MemberId": joined["MemberId"], "Assignment": assignment}],
    }
    _call_coordinator(connection, group, "SyncGroup", 3, sync)
    return joined["MemberId"]


def introduce(connection, software, version):
    body = {"ClientSoftwareName": software, "ClientSoftwareVersion": version}
    return connection.call("ApiVersions", 3, body)["ErrorCode"]
