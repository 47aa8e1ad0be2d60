"""The activities of the section `stalls`. Each prepares, runs inside `measured()`, and then checks its result."""

import contextlib
import pathlib
import resource
import socket
import time
from collections.abc import Callable, Sequence

from bench.load.suite import stall_requests
from bench.load.suite.stall_requests import Request, Topics
from bench.load.suite.stall_subject import (
    MEMBERS,
    OFFSETS,
    PERIODIC_JOBS,
    PROBE,
    PRODUCERS,
    SUBSCRIBED_TOPICS,
    GrowingBroker,
)
from bench.load.suite.subject import wait_until
from tests.e2e.case import expect, expect_equal
from tests.support import metrics, wire

Measured = Callable[[], contextlib.AbstractContextManager[None]]
Activity = Callable[[GrowingBroker, Measured], None]

# Repeatable requests are sent this often, because a single duration of a few milliseconds is mostly noise.
_REPEATS = 3
_POLL_S = 0.005
_BROKER_RESOURCE = 4
_LARGE_TOPIC_PARTITIONS = 4000
_CLASSIC_MEMBERS = 5000


def _repeat(subject: GrowingBroker, measured: Measured, request: Request) -> bytes:
    """Returns the shortest response, which is the one that lacks entries if any does."""
    with measured():
        responses = [request.send(subject.port) for _ in range(_REPEATS)]
    return min(responses, key=len)


def _expect_rows(subject: GrowingBroker, measured: Measured, request: Request, count: int, *path: str) -> None:
    """The broker may have further topics or groups of other cases."""
    rows = request.rows(_repeat(subject, measured, request), *path)
    expect(len(rows) >= count, f"{request.api} returned {len(rows)} {path[-1]} instead of {count}")


def _allow_many_connections() -> None:
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))


def idle(_subject: GrowingBroker, measured: Measured) -> None:
    """These figures are the machine's noise."""
    with measured():
        time.sleep(1)


def connections(subject: GrowingBroker, measured: Measured) -> None:
    """5,000 clients connect to a broker that has just started, in bursts that fit into its listen backlog."""
    request = Request.of("ApiVersions", 0, {})
    _allow_many_connections()
    subject.broker.stop()
    subject.start()
    responses: set[bytes] = set()
    with contextlib.ExitStack() as opened, measured():
        for _ in range(50):
            burst = [opened.enter_context(wire.connect(subject.port)) for _ in range(100)]
            for connection in burst:
                connection.sendall(request.frame)
            responses.update(wire.receive(connection) for connection in burst)
    for response in responses:
        request.rows(response)


def create_topic(subject: GrowingBroker, measured: Measured) -> None:
    """CreateTopics responds before the logs exist, so the duration includes a first record for each partition."""
    topic = Topics((subject.new_name("spare"),), _LARGE_TOPIC_PARTITIONS)
    create, write = stall_requests.create_topics(topic.names, topic.partitions), stall_requests.produce(topic)
    with measured():
        created, written = create.send(subject.port), write.send(subject.port)
    create.rows(created, "Topics")
    write.rows(written, "Responses", "PartitionResponses")
    subject.spare_topics.append(topic)


def delete_topic(subject: GrowingBroker, measured: Measured) -> None:
    """The duration ends when the directories are gone."""
    if subject.spare_topics:
        topic = subject.spare_topics.pop()
    else:
        topic = subject.fill(subject.create(Topics((subject.new_name("spare"),), _LARGE_TOPIC_PARTITIONS)))
    request = stall_requests.delete_topic(topic.names[0])
    with measured():
        response = request.send(subject.port)
        _await_removal(subject.broker.data_dir, topic.names[0])
    request.rows(response, "Responses")


def _await_removal(log_dir: pathlib.Path, topic: str) -> None:
    """The directories are renamed before they are removed. Listing them is too expensive to repeat for each poll."""

    def await_absence(path: pathlib.Path) -> None:
        wait_until(lambda: not path.exists(), f"{path} remains", _POLL_S)

    while paths := list(log_dir.glob(f"{topic}-*")):
        for path in paths:
            await_absence(path)


def delete_consumed_topic(subject: GrowingBroker, measured: Measured) -> None:
    """The duration ends when the offsets of all groups have their tombstones."""
    topic = subject.create(Topics((subject.new_name("consumed"),), 500))
    groups = [subject.new_name("consumers") for _ in range(400)]
    subject.commit(groups, topic)
    end = subject.end_offsets(OFFSETS) + len(groups) * topic.total
    request = stall_requests.delete_topic(topic.names[0])
    with measured():
        response = request.send(subject.port)
        wait_until(lambda: subject.end_offsets(OFFSETS) >= end, "offsets of the deleted topic remain", 4 * _POLL_S)
    request.rows(response, "Responses")
    left = stall_requests.fetch_offsets(groups).call(subject.port, "Groups", "Topics")
    expect_equal(len(left), 0, "the groups that still have offsets")
    _await_removal(subject.broker.data_dir, topic.names[0])


def delete_records(partitions: int) -> Activity:
    def run(subject: GrowingBroker, measured: Measured) -> None:
        topic, offset = Topics(subject.wide.names, partitions), next(subject.log_starts)
        request = stall_requests.delete_records(topic, offset)
        with measured():
            response = request.send(subject.port)
        starts = [row["LowWatermark"] for row in request.rows(response, "Topics", "Partitions")]
        expect(starts == [offset] * partitions, f"the log starts are {set(starts)} instead of {offset}")

    return run


def produce(subject: GrowingBroker, measured: Measured) -> None:
    topic = Topics(subject.wide.names, 2300)
    request, before = stall_requests.produce(topic), subject.end_offsets(topic)
    with contextlib.ExitStack() as opened:
        producers = [opened.enter_context(wire.connect(subject.port, stall_requests.TIMEOUT_S)) for _ in range(10)]
        with measured():
            for _ in range(_REPEATS):
                for producer in producers:
                    producer.sendall(request.frame)
                responses = [wire.receive(producer) for producer in producers]
    request.rows(responses[-1], "Responses", "PartitionResponses")
    expect_equal(subject.end_offsets(topic) - before, _REPEATS * len(producers) * topic.total, "the new records")


def describe_producers(subject: GrowingBroker, measured: Measured) -> None:
    topics = [{"Name": subject.topic_of_producers.names[0], "PartitionIndexes": [0]}]
    response = _repeat(subject, measured, Request.of("DescribeProducers", 0, {"Topics": topics}))
    expect_equal(len(response) // 37, PRODUCERS, "the size of the response, in producers of 37 bytes")


def roll_segment(subject: GrowingBroker, measured: Measured) -> None:
    """Two of these batches do not fit into a segment. The duration ends when the producer snapshot exists."""
    topic = subject.topic_of_producers
    request = stall_requests.produce(topic, 1, 600_000)
    request.call(subject.port, "Responses", "PartitionResponses")
    snapshot = subject.broker.data_dir / f"{topic.names[0]}-0" / f"{subject.end_offsets(topic):020}.snapshot"
    with measured():
        response = request.send(subject.port)
        wait_until(snapshot.exists, f"{snapshot} is missing", _POLL_S)
    request.rows(response, "Responses", "PartitionResponses")


def list_groups(subject: GrowingBroker, measured: Measured) -> None:
    _expect_rows(subject, measured, Request.of("ListGroups", 5, {}), len(subject.groups), "Groups")


def describe_groups(subject: GrowingBroker, measured: Measured) -> None:
    request = Request.of("DescribeGroups", 6, {"Groups": subject.groups})
    _expect_rows(subject, measured, request, len(subject.groups), "Groups")


def describe_configs(subject: GrowingBroker, measured: Measured) -> None:
    response = _repeat(subject, measured, stall_requests.describe_configs(subject.many))
    expect_equal(response.count(b"cleanup.policy"), len(subject.many.names), "the described topics")


def list_offsets(subject: GrowingBroker, measured: Measured) -> None:
    request = stall_requests.list_offsets(subject.many)
    _expect_rows(subject, measured, request, subject.many.total, "Topics", "Partitions")


def metadata(subject: GrowingBroker, measured: Measured) -> None:
    request = Request.of("Metadata", 12, {"Topics": None})
    _expect_rows(subject, measured, request, subject.many.total + subject.wide.total, "Topics", "Partitions")


def fetch(subject: GrowingBroker, measured: Measured) -> None:
    """The limit on pinned files lets a response carry the records of only some partitions."""
    request = stall_requests.fetch(subject.many)
    rows = request.rows(_repeat(subject, measured, request), "Responses", "Partitions")
    expect_equal(sum(row["HighWatermark"] for row in rows), subject.many.total, "the sum of the high watermarks")
    expect(any(row["Records"] for row in rows), "the response has no records")


def describe_log_dirs(subject: GrowingBroker, measured: Measured) -> None:
    request, count = Request.of("DescribeLogDirs", 1, {"Topics": None}), subject.many.total + subject.wide.total
    _expect_rows(subject, measured, request, count, "Results", "Topics", "Partitions")


def commit_offsets(subject: GrowingBroker, measured: Measured) -> None:
    request = stall_requests.commit_offsets(subject.group_of_all_partitions, subject.many)
    _expect_rows(subject, measured, request, subject.many.total, "Topics", "Partitions")


def fetch_offsets(subject: GrowingBroker, measured: Measured) -> None:
    request = stall_requests.fetch_offsets([subject.group_of_all_partitions])
    _expect_rows(subject, measured, request, subject.many.total, "Groups", "Topics", "Partitions")


def describe_consumer_group(subject: GrowingBroker, measured: Measured) -> None:
    response = _repeat(subject, measured, Request.of("ConsumerGroupDescribe", 0, {"GroupIds": [subject.large_group]}))
    expect(response.count(b"member-") >= MEMBERS, "the response lacks members")
    expect(response.count(b"many-") >= MEMBERS * SUBSCRIBED_TOPICS, "the response lacks subscriptions")


def join_consumer_group(subject: GrowingBroker, measured: Measured) -> None:
    """The join causes an assignment, because the previous one is older than group.consumer.assignment.interval.ms."""
    topics = subject.many.names[:SUBSCRIBED_TOPICS]
    request = stall_requests.join(subject.large_group, subject.new_name("member"), topics)
    time.sleep(1)
    with measured():
        response = request.send(subject.port)
    request.rows(response)


def _exchange(clients: Sequence[socket.socket], requests: Sequence[Request]) -> list[bytes]:
    """Each client sends its request before any response is read."""
    for client, request in zip(clients, requests, strict=True):
        client.sendall(request.frame)
    return [wire.receive(client) for client in clients]


def _form_classic_group(port: int, group: str, opened: contextlib.ExitStack) -> tuple[dict[str, socket.socket], int]:
    """Returns the connections by member id, with the leader first, and the generation."""
    join = stall_requests.join_classic(group, "", PROBE, b"")
    leader = join.call(port)[0]["MemberId"]
    clients = []
    for _ in range(_CLASSIC_MEMBERS - 1):
        clients.append(opened.enter_context(wire.connect(port, stall_requests.TIMEOUT_S)))
        clients[-1].sendall(join.frame)
    describe = Request.of("DescribeGroups", 4, {"Groups": [group]})
    wait_until(lambda: len(describe.call(port, "Groups", "Members")) == _CLASSIC_MEMBERS, "members have not joined")
    # The rebalance waits for the leader.
    members = {leader: opened.enter_context(wire.connect(port, stall_requests.TIMEOUT_S))}
    [joined] = _exchange([members[leader]], [stall_requests.join_classic(group, leader, PROBE, b"")])
    members |= {join.rows(wire.receive(client))[0]["MemberId"]: client for client in clients}
    return members, join.rows(joined)[0]["GenerationId"]


def rebalance_classic_group(subject: GrowingBroker, measured: Measured) -> None:
    """Each member changes its user data, so the rebalance waits for all of them. They leave afterwards."""
    _allow_many_connections()
    subject.await_coordinators()
    group = subject.new_name("classic")
    with contextlib.ExitStack() as opened:
        members, generation = _form_classic_group(subject.port, group, opened)
        clients, leader = list(members.values()), next(iter(members))
        assignments = {member: member.encode() for member in members}
        joins = [stall_requests.join_classic(group, member, PROBE, b"changed") for member in members]
        syncs = [
            stall_requests.sync_classic(group, member, generation + 1, assignments if member == leader else {})
            for member in members
        ]
        with measured():
            _exchange(clients, joins)
            responses = _exchange(clients, syncs)
    received = [syncs[0].rows(response)[0]["Assignment"] for response in responses]
    expect(received == list(assignments.values()), "members did not get their assignments")
    leaving = {"GroupId": group, "Members": [{"MemberId": member} for member in members]}
    Request.of("LeaveGroup", 3, leaving).call(subject.port, "Members")


def scrape(subject: GrowingBroker, measured: Measured) -> None:
    topics = subject.many
    with measured():
        page = metrics.text(subject.broker)
    expect(f'topic="{topics.names[-1]}"' in page, "the metrics page lacks the topics")


def change_broker_config(subject: GrowingBroker, measured: Measured) -> None:
    _ = subject.many
    configs = [{"Name": "log.retention.ms", "Value": str(10**9 + next(subject.numbers))}]
    resources = [{"ResourceType": _BROKER_RESOURCE, "ResourceName": "", "Configs": configs}]
    request = Request.of("IncrementalAlterConfigs", 1, {"Resources": resources})
    with measured():
        response = request.send(subject.port)
    request.rows(response, "Responses")


def periodic_jobs(subject: GrowingBroker, measured: Measured) -> None:
    """The intervals need a restart. The broker is killed afterwards, so that its jobs do not disturb the other one."""
    _ = subject.large_group, subject.groups, subject.group_of_all_partitions, subject.topic_of_producers
    subject.broker.stop()
    subject.start(dict.fromkeys(PERIODIC_JOBS, 2000))
    subject.await_coordinators()
    for topics in (subject.many, subject.wide, subject.topic_of_producers):
        stall_requests.list_offsets(topics).send(subject.port)  # This opens the logs.
    checkpoint = subject.broker.data_dir / "recovery-point-offset-checkpoint"
    with measured():
        before = checkpoint.stat().st_mtime_ns
        time.sleep(4.5)
    expect(checkpoint.stat().st_mtime_ns > before, "the broker wrote no checkpoint")
    subject.broker.kill9()


# The broker grows from case to case.
ACTIVITIES: dict[str, Activity] = {
    "idle": idle,
    "connections": connections,
    "topic-create": create_topic,
    "topic-delete": delete_topic,
    "consumed-topic-delete": delete_consumed_topic,
    "delete-records-64": delete_records(64),
    "delete-records-1000": delete_records(1000),
    "produce": produce,
    "describe-producers": describe_producers,
    "segment-roll": roll_segment,
    "list-groups": list_groups,
    "describe-groups": describe_groups,
    "describe-configs": describe_configs,
    "list-offsets": list_offsets,
    "metadata": metadata,
    "fetch": fetch,
    "describe-log-dirs": describe_log_dirs,
    "offset-commit": commit_offsets,
    "offset-fetch": fetch_offsets,
    "large-group-describe": describe_consumer_group,
    "large-group-join": join_consumer_group,
    "classic-rebalance": rebalance_classic_group,
    "scrape": scrape,
    "broker-config": change_broker_config,
    "periodic-jobs": periodic_jobs,
}
