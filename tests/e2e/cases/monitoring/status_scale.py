"""The status page's routes on a large broker. The case checks completeness, and prints response times as notes."""

import contextlib
import resource
import statistics
import time

from tests.e2e.case import Impossible, await_equal, case, expect, expect_equal
from tests.support import status
from tests.support.connection import Connection

_TOPIC_PARTITIONS = 10
_BATCH = 100


def _median_ms(broker, target):
    times = []
    for _ in range(21):
        start = time.perf_counter()
        expect_equal(status.request(broker, f"/api/{target}")[0], 200, target)
        times.append(time.perf_counter() - start)
    return statistics.median(times) * 1000


def _grow(connection, first, last):
    """Adds topics, and for each one a group that has committed all its partitions."""
    for start in range(first, last, _BATCH):
        names = [f"t{number:05}" for number in range(start, start + _BATCH)]
        topics = [{"Name": name, "NumPartitions": _TOPIC_PARTITIONS, "ReplicationFactor": 1} for name in names]
        created = connection.call("CreateTopics", 7, {"timeoutMs": 300_000, "Topics": topics})["Topics"]
        expect_equal({topic["ErrorCode"] for topic in created}, {0}, "errors of CreateTopics")
        offsets = dict.fromkeys(range(_TOPIC_PARTITIONS), 0)
        for name in names:
            if start == 0:  # These calls wait until the coordinators have loaded.
                status.commit(connection, f"g-{name}", name, offsets)
            else:
                connection.send("OffsetCommit", 9, status.commit_request(name, offsets) | {"GroupId": f"g-{name}"})
        while connection.unanswered:
            expect_equal(connection.receive()["Topics"][0]["Partitions"][0]["ErrorCode"], 0, "OffsetCommit")


@case(heavy="creates 50,000 partitions", brokers=("pelton",))
def fifty_thousand_partitions(context):
    """Lists everything at 5,000 and at 50,000 partitions, with a group per 10 and a connection per 5 partitions."""
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if hard_limit < 20_000:
        raise Impossible(f"10,000 connections need an open file limit of 20,000, and it is {hard_limit}")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    broker = context.measured({"pelton.shards": 2})
    with contextlib.ExitStack() as stack:
        connection = stack.enter_context(Connection(broker.port, timeout=300))
        topics = clients = 0
        for partitions in (5_000, 50_000):
            _grow(connection, topics, partitions // _TOPIC_PARTITIONS)
            topics = partitions // _TOPIC_PARTITIONS
            while clients < partitions // 5:
                status.introduce(stack.enter_context(Connection(broker.port, client_id=f"c{clients}")), "scale", "1")
                clients += 1
            names = [f"t{number:05}" for number in range(topics)]
            listed = status.items(broker, "topics", 500, internal="false")
            expect([each["name"] for each in listed] == names, "the topics are not listed exactly once")
            listed = [(each["id"], each["lag"]) for each in status.items(broker, "groups", 500)]
            expect(listed == [(f"g-{name}", 0) for name in names], "the groups are not listed exactly once")
            expect_equal(len(status.items(broker, "connections", 500, filter="scale")), clients, "connections")
            await_equal(lambda: status.get(broker, "overview")["groups"], topics, "groups in the overview")
            pages = ["overview", "topics", "partitions?topic=t00001", "groups", "offsets?group=g-t00001", "connections"]
            searches = [f"{route}?filter=absent" for route in ("topics", "groups", "connections")]
            for target in [*pages, "disks", "config", *searches]:
                context.note(f"{partitions} partitions: {_median_ms(broker, target):.1f} ms for {target}")
