"""Kafka Streams with group.protocol=streams (KIP-1071), where the broker assigns the tasks."""

import collections
import re

from tests.e2e.case import await_that, case, expect, expect_equal
from tests.e2e.cases.ecosystem import frameworks
from tests.e2e.cases.ecosystem.tools import tool
from tests.support import java_clients, sasl, secured, streams_member, transactional
from tests.support.cluster import shared_cluster
from tests.support.connection import Connection

_APPLICATION = "wordcount"
_SETTINGS = {
    "group.streams.heartbeat.interval.ms": 500,
    "group.streams.min.heartbeat.interval.ms": 500,
    "group.streams.session.timeout.ms": 10_000,
    "group.streams.min.session.timeout.ms": 10_000,
    "group.streams.initial.rebalance.delay.ms": 500,
    "group.streams.num.standby.replicas": 1,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 200,
}


def _instance(context, broker, number):
    arguments = (broker.bootstrap, _APPLICATION, "lines", "counts", context.folder("state"), "exactly_once_v2")
    # The endpoint is only advertised.
    settings = ("group.protocol=streams", f"application.server=127.0.0.1:{number}")
    return frameworks.Running(context, "WordCount", java_clients.command(*frameworks.STREAMS, *arguments, *settings))


def _await_stable(broker, members, standby_tasks):
    """Waits until the members have the 4 active tasks and the standby tasks."""

    def is_stable():
        with Connection(broker.port) as connection:
            group = connection.call("StreamsGroupDescribe", 1, {"GroupIds": [_APPLICATION]})["Groups"][0]
        tasks = [
            sum(len(ids["Partitions"]) for member in group["Members"] for ids in member["Assignment"][role])
            for role in ("ActiveTasks", "StandbyTasks")
        ]
        return (group["GroupState"], len(group["Members"]), tasks) == ("Stable", members, [4, standby_tasks])

    await_that(is_stable, f"the group is not stable with {members} members", 120)


def _check_tools(broker):
    def groups(*arguments):
        return tool(broker, "kafka-streams-groups", *arguments)

    listed = groups("--list", "--state")
    expect(re.search(rf"^{_APPLICATION}\s+Stable", listed, re.M), listed)
    members = groups("--describe", "--group", _APPLICATION, "--members")
    expect_equal(len(re.findall(r"ACTIVE: \d", members)), 4, members)
    expect_equal(len(re.findall(r"STANDBY: \d", members)), 2, members)
    offsets = groups("--describe", "--group", _APPLICATION, "--offsets")
    expect("lines" in offsets and f"{_APPLICATION}-words-repartition" in offsets, offsets)
    changelog = tool(broker, "kafka-topics", "--describe", "--topic", f"{_APPLICATION}-counts-changelog")
    expect("cleanup.policy=compact" in changelog and "PartitionCount: 2" in changelog, changelog)


@case(long=True)
def exactly_once(context):
    """Two instances count words exactly once. One is killed while they are counting, and then the broker is."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        connection.create_topic("lines", 2)
        counts_id = connection.create_topic("counts", 2)
    words, expected = frameworks.Words(context, broker, "lines"), collections.Counter()

    def open_partitions():
        with Connection(broker.port) as connection:
            return [part for part in (0, 1) if transactional.has_open_transaction(connection, counts_id, part)]

    def count_more():
        expected.update(words.write(50))
        frameworks.await_counts(broker, counts_id, expected)

    with _instance(context, broker, 1):
        count_more()
        with _instance(context, broker, 2) as second:
            _await_stable(broker, members=4, standby_tasks=2)
            count_more()
            _check_tools(broker)
            for _ in range(100):
                expected.update(words.write(20))
                if second.freeze_if(open_partitions):
                    break
            else:
                raise AssertionError("the instance was never stopped while a transaction was open")
            second.kill9()
        count_more()
        _await_stable(broker, members=2, standby_tasks=0)
        expected.update(words.write(50))
        broker.kill9()
        broker.start()
        count_more()
    await_that(lambda: not open_partitions(), "a transaction is still open")
    frameworks.expect_exact_counts(broker, counts_id, expected)


def _await_status(connection, group, source, changelogs, wanted):
    """Joins with a topology that has these changelog topics, until the status contains the wanted text."""
    body = streams_member.join_body(group, "member", [source])
    body["Topology"]["Subtopologies"][0]["StateChangelogTopics"] = changelogs
    response = transactional.retry(
        lambda: connection.call("StreamsGroupHeartbeat", 1, body), lambda response: wanted in str(response["Status"])
    )
    expect(wanted in str(response["Status"]), f"no status has '{wanted}': {response}")


@case(long=True)
def internal_topics_need_permission(context):
    """Internal topics are created with the client's principal, and the status names the topics that have failed."""
    site = secured.Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN], authorizer=True)
    site.start({"group.streams.heartbeat.interval.ms": 500, "group.streams.min.heartbeat.interval.ms": 500})
    changelogs = [{"Name": "app-good"}, {"Name": "app-bad", "TopicConfigs": [{"Key": "unknown", "Value": "1"}]}]
    with site.admin() as admin, site.connect("alice") as alice:
        admin.create_topic("input", 2)
        admin.call("FindCoordinator", 4, {"CoordinatorKeys": ["app"]})
        reading = [secured.acl("alice", "READ", "GROUP", "app"), secured.acl("alice", "DESCRIBE", "TOPIC", "*")]
        secured.create_acls(admin, reading)
        _await_status(alice, "app", "input", changelogs, "Unauthorized to CREATE on topics app-")
        topics = admin.call("Metadata", 12, {"Topics": None})["Topics"]
        expect_equal([topic["Name"] for topic in topics if topic["Name"].startswith("app-")], [], "created topics")
        secured.create_acls(admin, [secured.acl("alice", "CREATE", "TOPIC", "app-", pattern="PREFIXED")])
        _await_status(alice, "app", "input", changelogs, "missing: app-bad; Creation failed: app-bad (")


@case(long=True)
def internal_topics_in_a_cluster(context):
    """The controller creates internal topics with the topology's settings, and its errors reach the members."""
    cluster, group, source = shared_cluster(context), context.topic("app"), context.topic("input")
    good, bad = f"{group}-good", f"{group}-bad"
    cluster.create_topic(source, 2)
    changelogs = [{"Name": good, "ReplicationFactor": 2}, {"Name": bad, "ReplicationFactor": 9}]
    node = cluster.coordinator(group)
    with node.connect() as connection:
        _await_status(connection, group, source, changelogs, f"missing: {bad}; Creation failed: {bad} (")
        partitions = connection.call("Metadata", 12, {"Topics": [{"Name": good}]})["Topics"][0]["Partitions"]
    expect_equal([len(row["ReplicaNodes"]) for row in partitions], [2, 2], "replicas of the changelog topic")
