"""The share consumers of Java and franz-go, and Apache Kafka's tools for share groups."""

import json

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.e2e.cases.ecosystem.tools import tool
from tests.support import clients, kafka_codec
from tests.support.connection import Connection
from tests.support.share_member import FROM_THE_START, QUICK_ASSIGNMENT, configure_group, dead_letters, lag

_TOPIC, _GROUP, _QUEUE = "jobs", "workers", "dlq.jobs"
# A member gets its first assignment with its second heartbeat.
_SETTINGS = QUICK_ASSIGNMENT | {"group.share.min.heartbeat.interval.ms": 200, "group.share.heartbeat.interval.ms": 200}


def _prepare(connection, values):
    """Writes the values in batches of 10, and gives the group a dead-letter queue. Returns the queue's topic id."""
    topic_id = connection.create_topic(_TOPIC)
    for start in range(0, len(values), 10):
        connection.produce(topic_id, 0, kafka_codec.batch([(None, value) for value in values[start : start + 10]]))
    queue = connection.create_topic(_QUEUE, configs={"errors.deadletterqueue.group.enable": "true"})
    configs = {"errors.deadletterqueue.topic.name": _QUEUE, "errors.deadletterqueue.copy.record.enable": "true"}
    configure_group(connection, _GROUP, FROM_THE_START | configs)
    return queue


def _share_groups(broker, *arguments):
    """Returns the rows of the tool's table as dictionaries."""
    header, *rows = (line.split() for line in tool(broker, "kafka-share-groups", *arguments).splitlines() if line)
    return [dict(zip(header, row, strict=False)) for row in rows]


@case(long=True)
def java_tools(context):
    """The console consumer drains the topic. After a reset, the verifiable consumer rejects every fifth record."""
    broker, values = context.own(_SETTINGS), [b"job-%d" % number for number in range(50)]
    group = ("--group", _GROUP)
    with Connection(broker.port) as connection:
        queue = _prepare(connection, values)
        printed = tool(broker, "kafka-console-share-consumer", *group, "--topic", _TOPIC, "--max-messages", 50)
        expect_equal(printed.encode().split(), values, "the output of the console consumer")
        await_equal(lambda: lag(connection, _GROUP, _TOPIC), 0, "lag")
        expect_equal(tool(broker, "kafka-share-groups", "--list").split(), [_GROUP], "listed groups")
        expect_equal(_share_groups(broker, "--list", "--state"), [{"GROUP": _GROUP, "STATE": "Empty"}], "group states")

        tool(broker, "kafka-share-groups", "--reset-offsets", *group, "--topic", _TOPIC, "--to-earliest", "--execute")
        (described,) = _share_groups(broker, "--describe", *group)
        expect_equal((described["START-OFFSET"], described["LAG"]), ("0", "50"), "start offset and lag after the reset")
        options = ("--group-id", _GROUP, "--topic", _TOPIC, "--max-messages", 50, "--acknowledgement-mode", "sync")
        pattern = "accept,accept,accept,accept,reject"
        printed = tool(broker, "kafka-verifiable-share-consumer", *options, "--ack-pattern", pattern)
        confirmed = [
            event for event in map(json.loads, printed.splitlines()) if event["name"] == "offsets_acknowledged"
        ]
        expect(confirmed and all(event["success"] for event in confirmed), printed)
        await_equal(lambda: lag(connection, _GROUP, _TOPIC), 0, "lag")
        rejected = list(enumerate(values))[4::5]
        await_equal(lambda: sorted(dead_letters(connection, queue)), rejected, "dead letters")

    deleted = tool(broker, "kafka-share-groups", "--delete-offsets", *group, "--topic", _TOPIC)
    expect("Successful" in deleted, deleted)
    tool(broker, "kafka-share-groups", "--delete", *group)
    expect_equal(tool(broker, "kafka-share-groups", "--list").split(), [], "groups after the deletion")


@case(long=True)
def franz(context):
    """In record limit mode, the client accepts, releases and rejects parts of each batch."""
    broker, values = context.own(_SETTINGS), [b"accept", b"release", b"accept", b"reject"] * 25
    with Connection(broker.port) as connection:
        queue = _prepare(connection, values)
        job = {"op": "share", "group": _GROUP, "topics": [_TOPIC], "count": len(values)}
        expect_equal(clients.ALL["franz"].run(broker.bootstrap, [job]), [125], "deliveries")
        await_equal(lambda: lag(connection, _GROUP, _TOPIC), 0, "lag")
        await_equal(lambda: sorted(dead_letters(connection, queue)), list(enumerate(values))[3::4], "dead letters")
