"""The library's consumer as a member of a group with the classic protocol."""

import concurrent.futures
import contextlib
import struct
import subprocess

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.client_consumer_group import _add_records, _filled, _Member, _records
from tests.e2e.cases.library.client_transactions import _Producer
from tests.support import kafka_tools, processes
from tests.support.connection import Connection
from tests.support.consumer_driver import Driver
from tests.support.transactional import call_when_ready

_CLASSIC = {"group.protocol": "classic", "heartbeat.interval.ms": 50, "metadata.max.age.ms": 200}
_JOIN = {"SessionTimeoutMs": 60_000, "RebalanceTimeoutMs": 60_000, "ProtocolType": "consumer"}
_STRATEGY = "partition.assignment.strategy"
_JAVA_CLASSES = {
    "range": "org.apache.kafka.clients.consumer.RangeAssignor",
    "roundrobin": "org.apache.kafka.clients.consumer.RoundRobinAssignor",
    "cooperative-sticky": "org.apache.kafka.clients.consumer.CooperativeStickyAssignor",
}


@contextlib.contextmanager
def _drivers(context):
    broker = context.shared()
    with Driver(context, broker.bootstrap) as one, Driver(context, broker.bootstrap) as two:
        yield broker, one, two


def _subscribed(driver, group, topic, properties=None):
    member = _Member(driver, group, _CLASSIC | (properties or {}))
    driver.open(client="admin")
    driver("subscribe", topic.name)
    return member


def _await_halves(first, second):
    await_equal(lambda: (len(first.poll()), len(second.poll())), (2, 2), "partitions per member")


@case()
def rebalances(context):
    """Partitions move with their positions. Only a cooperative member keeps partitions during a rebalance."""
    with _drivers(context) as (broker, one, two):
        for strategy, java_class in _JAVA_CLASSES.items():
            topic, group = _filled(context, broker, 4), context.topic("group")
            first = _subscribed(one, group, topic, {_STRATEGY: strategy})
            expect_equal(first.take(8), _records(topic.all, 0), "the records of the only member")
            first.events()
            second = _subscribed(two, group, topic, {_STRATEGY: java_class})
            _await_halves(first, second)
            kept, moved = one("assignment"), two("assignment")
            if strategy == "cooperative-sticky":
                expect_equal(first.events(), [("revoked", moved, None)], "the cooperative callbacks")
            else:
                expect_equal(first.events(), [("revoked", topic.all, None), ("assigned", kept, None)], "the callbacks")
                expect_equal(min(kept, moved), [topic[0], topic[1 if strategy == "range" else 2]], strategy)
            _add_records(topic)
            expect_equal((first.take(4), second.take(4)), (_records(kept, 2), _records(moved, 2)), "later records")
            expect([group, "Stable", "classic"] in one("admin.groups"), "the group is not listed")
            two("close")
            expect_equal(len(one("admin.group", group)[2]), 1, "members after close()")
            await_equal(first.poll, topic.all, "the partitions of the remaining member")
            one("unsubscribe")
            expect_equal(one("admin.group_offsets", group), {name: [4, ""] for name in topic.all}, "the offsets")


@case()
def topics_and_patterns(context):
    with _drivers(context) as (broker, driver, _), Connection(broker.port) as connection:
        named, prefix = _filled(context, broker, 1), context.topic("matched")
        member = _subscribed(driver, context.topic("group"), named, {_STRATEGY: "cooperative-sticky"})
        await_equal(member.poll, named.all, "the partitions of the named topic")
        connection.call(
            "CreatePartitions",
            1,
            {"Topics": [{"Name": named.name, "Count": 2, "Assignments": None}], "TimeoutMs": 60_000},
        )
        await_equal(member.poll, [named[0], named[1]], "the partitions of the grown topic")
        driver("subscribe_pattern", rf"{prefix}-\d|__consumer_offsets")
        await_equal(member.poll, [], "the partitions of a pattern that matches only an internal topic")
        connection.create_topic(f"{prefix}-1x")
        connection.create_topic(f"{prefix}-1")
        await_equal(member.poll, [f"{prefix}-1:0"], "the partitions of a new matching topic")
        driver("subscribe_pattern", "(")
        expect_equal(driver.read_until_error()[1], "INVALID_REGULAR_EXPRESSION", "a bad pattern")
        created = context.topic("created")
        driver("subscribe", created)
        await_that(lambda: f"{created}:0" in member.poll(), "the subscription did not create its topic")

        for protocol in ("classic", "consumer"):
            member = _Member(driver, context.topic("group"), {"group.protocol": protocol})
            driver("subscribe", named.name, rf"^{prefix}-\d", f"^{created[1:]}")
            wanted = sorted([named[0], named[1], f"{prefix}-1:0", f"{prefix}-1x:0"])
            await_equal(lambda member=member: sorted(member.poll()), wanted, f"^ names with the {protocol} protocol")


@case()
def static_members(context):
    with _drivers(context) as (broker, one, two):
        topic, group, static = _filled(context, broker, 2), context.topic("group"), {"group.instance.id": "instance"}
        _subscribed(one, group, topic, static).take(4)
        generation = one("group_metadata")[2]
        one("close")
        _add_records(topic)
        expect_equal(_subscribed(two, group, topic, static).take(4), _records(topic.all, 2), "the successor's records")
        expect_equal(two("group_metadata")[2:], [generation, "instance"], "its generation and instance id")
        await_equal(_subscribed(one, group, topic, static).poll, topic.all, "the partitions of a duplicate")
        for _ in range(2):
            expect_equal(two.read_until_error(), ([], "FENCED_INSTANCE_ID"), "the replaced member")
        one("commit", f"{topic[0]}=1")
        other = _filled(context, broker, 1)
        await_equal(_subscribed(one, group, other, static).poll, other.all, "a successor with another subscription")


@case()
def lost_membership(context):
    with _drivers(context) as (broker, driver, _), Connection(broker.port) as connection:
        topic, group = _filled(context, broker, 1), context.topic("group")
        driver("on_lost", "commit")

        def remove():
            connection.call("LeaveGroup", 1, {"GroupId": group, "MemberId": driver("group_metadata")[1]})

        def stall():
            await_equal(lambda: driver("admin.group", group)[1], "Empty", "the group of a member that does not poll")

        for end, limit in ((remove, 300_000), (stall, 1500)):
            member = _subscribed(driver, group, topic, {"max.poll.interval.ms": limit, "enable.auto.commit": "false"})
            member.take(2)
            member.events()
            end()
            expect_equal(member.take(2), _records(topic.all, 0), "the uncommitted records")
            lost = member.events()[0]
            expect_equal((lost[:2], lost[2]["error"]), (("lost", topic.all), "UNKNOWN_MEMBER_ID"), "the callback")


@case()
def slow_rebalance(context):
    """While the coordinator holds its JoinGroup request, a cooperative member reads, commits and leaves."""
    with _drivers(context) as (broker, one, two):
        topic, group = _filled(context, broker, 4), context.topic("group")
        first = _subscribed(one, group, topic, {_STRATEGY: "cooperative-sticky"})
        first.take(8)
        # The second member is eager, so it cannot join again until it polls.
        second = _subscribed(two, group, topic)
        _await_halves(first, second)
        kept = one("assignment")
        one("subscribe", topic.name, _filled(context, broker, 1).name)
        await_equal(lambda: one("admin.group", group)[1], "PreparingRebalance", "the state")
        _add_records(topic)
        expect_equal(first.take(4), _records(kept, 2), "the records during the rebalance")
        one("commit")
        expect_equal(one("committed", *kept), {name: [4, ""] for name in kept}, "the offsets")
        one("close")
        expect_equal(len(one("admin.group", group)[2]), 1, "members after close()")
        await_equal(second.poll, topic.all, "the partitions of the remaining member")


@case()
def bad_settings_and_members(context):
    with _drivers(context) as (broker, one, two), Connection(broker.port) as connection:
        topic, group = _filled(context, broker, 2), context.topic("group")
        for bad in ({_STRATEGY: "absent"}, {_STRATEGY: ","}, {"session.timeout.ms": 50}):
            _Member(one, group, _CLASSIC | bad)
            expect_equal(one.error_of("subscribe", topic.name), "INVALID_PROPERTY", str(bad))
        _subscribed(one, group, topic, {"session.timeout.ms": 2_000_000_000})
        expect_equal(one.read_until_error()[1], "INVALID_SESSION_TIMEOUT", "a session beyond the broker's limit")
        leader = _subscribed(one, group, topic, {_STRATEGY: "range"})
        leader.take(4)
        _subscribed(two, group, topic, {_STRATEGY: "roundrobin"})
        expect_equal(two.read_until_error()[1], "INCONSISTENT_GROUP_PROTOCOL", "a member without a common assignor")

        generation = one("group_metadata")[2]
        join = _JOIN | {"GroupId": group}
        connection.send("JoinGroup", 3, join | {"Protocols": [{"Name": "range", "Metadata": struct.pack(">hi", 0, 9)}]})
        await_equal(
            lambda: (one("group_metadata")[2], leader.poll()),
            (generation + 1, topic.all),
            "the leader beside a malformed member",
        )


@case()
def group_that_cannot_be_converted(context):
    """An assignment with user data keeps a group classic, so a consumer without group.protocol falls back."""
    with _drivers(context) as (broker, driver, _), Connection(broker.port) as connection:
        topic, group = _filled(context, broker, 1), context.topic("group")
        call_when_ready(connection, "FindCoordinator", 1, {"Key": group})
        data = struct.pack(">hiib", 0, 0, 1, 7)
        join = _JOIN | {"GroupId": group}
        joined = call_when_ready(
            connection, "JoinGroup", 3, join | {"Protocols": [{"Name": "range", "Metadata": data}]}
        )
        other = {"GroupId": group, "MemberId": joined["MemberId"]}
        assignments = [{"MemberId": joined["MemberId"], "Assignment": data}]
        connection.call("SyncGroup", 1, other | {"GenerationId": joined["GenerationId"], "Assignments": assignments})
        member = _Member(driver, group)
        driver.open(client="admin")
        driver("subscribe", topic.name)
        member.poll()
        await_equal(lambda: driver("admin.group", group)[1], "PreparingRebalance", "the state")
        connection.call("LeaveGroup", 1, other)
        expect_equal(member.take(2), _records(topic.all, 0), "the records")


@case()
def scripted_leader(context):
    """A commit waits for the leader's assignment, and an invalid assignment is an error."""
    with _drivers(context) as (broker, driver, _), Connection(broker.port) as connection:
        topic, group = _filled(context, broker, 1), context.topic("group")
        call_when_ready(connection, "FindCoordinator", 1, {"Key": group})
        leader = {"GroupId": group}

        def join():
            protocols = [{"Name": "cooperative-sticky", "Metadata": struct.pack(">hii", 0, 0, -1)}]
            return call_when_ready(connection, "JoinGroup", 3, leader | _JOIN | {"Protocols": protocols})

        def sync(joined, partition):
            data = (
                struct.pack(">hih", 0, 1, len(topic.name)) + topic.name.encode() + struct.pack(">iii", 1, partition, -1)
            )
            assignments = [{"MemberId": one["MemberId"], "Assignment": data} for one in joined["Members"]]
            connection.call(
                "SyncGroup", 1, leader | {"GenerationId": joined["GenerationId"], "Assignments": assignments}
            )

        leader["MemberId"] = join()["MemberId"]
        member = _subscribed(driver, group, topic, {_STRATEGY: "cooperative-sticky"})
        member.poll()
        await_equal(lambda: driver("admin.group", group)[1], "PreparingRebalance", "the state")
        sync(join(), 0)
        member.take(2)
        joined = join()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            commit = pool.submit(driver, "commit")
            expect(not concurrent.futures.wait([commit], 0.3).done, "the commit ended before the assignment")
            sync(joined, 0)
            commit.result()
        expect_equal(driver("committed", topic[0]), {topic[0]: [2, ""]}, "the offset")
        expect_equal(driver("group_metadata")[2], joined["GenerationId"], "the generation for transactions")
        sync(join(), -1)
        expect_equal(driver.read_until_error(), ([], "MALFORMED_RESPONSE"), "a negative partition")


@case()
def transactions(context):
    """The offsets of an earlier generation are refused, and the producer continues after an abort."""
    with _drivers(context) as (broker, one, two):
        topic, manual = _filled(context, broker, 4), {"enable.auto.commit": "false"}
        first = _subscribed(one, topic.name, topic, manual)
        first.take(8)
        _, member, generation, _ = one("group_metadata")
        with _Producer(broker, topic.name) as producer:
            producer.do(f"init member={member} generation={generation} begin offset=1 commit begin")
            _await_halves(first, _subscribed(two, topic.name, topic, manual))
            producer.do("offset=2", "TRANSACTION_ABORTABLE")
            producer.do("abort")
            expect_equal(one("committed", topic[0]), {topic[0]: [1, ""]}, "the offset after the abort")
            producer.do(f"generation={one('group_metadata')[2]} begin offset=2 commit")
        expect_equal(one("committed", topic[0]), {topic[0]: [2, ""]}, "the offset of the new generation")


def _kcat(broker, topic, group, strategy):
    settings = ("heartbeat.interval.ms=100", "auto.offset.reset=earliest", f"{_STRATEGY}={strategy}")
    options = (word for setting in settings for word in ("-X", setting))
    return ["kcat", "-b", broker.bootstrap, "-G", group, "-qu", "-f", "Partition:%p\tOffset:%o\n", *options, topic]


def _java(broker, topic, group, strategy):
    settings = ("group.protocol=classic", "heartbeat.interval.ms=100", f"{_STRATEGY}={_JAVA_CLASSES[strategy]}")
    shown = ("print.partition=true", "print.offset=true", "print.value=false")
    return kafka_tools.command(
        "kafka-console-consumer",
        *("--bootstrap-server", broker.bootstrap, "--topic", topic, "--group", group, "--from-beginning"),
        *(word for setting in settings for word in ("--command-property", setting)),
        *(word for setting in shown for word in ("--formatter-property", setting)),
    )


def _share(context, driver, strategy, clients):
    """The clients join in order, so the first is the leader. None stands for the library."""
    broker = context.shared()
    topic, group = _filled(context, broker, 6), context.topic("group")
    member, outputs, joined = _subscribed(driver, group, topic, {_STRATEGY: strategy}), [], []
    driver("commit", *(f"{name}=2" for name in topic.all))

    def shares():
        if None in joined:
            member.poll()
        _, state, members = driver("admin.group", group)
        return state, [len(one[2]) for one in members]

    def read():
        member.poll()
        lines = (line.split() for path in outputs for line in path.read_text().split("\n")[:-1])
        return sorted(member.records + [(topic[one.split(":")[1]], int(at.split(":")[1])) for one, at in lines])

    with contextlib.ExitStack() as stack:
        for client in clients:
            joined.append(client)
            if client:
                outputs.append(context.folder("member") / "stdout")
                command, output = (
                    client(broker, topic.name, group, strategy),
                    stack.enter_context(outputs[-1].open("w")),
                )
                child = stack.enter_context(processes.spawn(command, stdout=output, stderr=subprocess.DEVNULL))
                stack.callback(child.kill)
            await_equal(shares, ("Stable", [6 // len(joined)] * len(joined)), f"the shares with {strategy}", 120)
        _add_records(topic)
        await_equal(read, _records(topic.all, 2), f"the records of all members with {strategy}")
        driver("close")


@case()
def shared_with_librdkafka(context):
    with _drivers(context) as (_, driver, _):
        for strategy in _JAVA_CLASSES:
            _share(context, driver, strategy, (None, _kcat))
            _share(context, driver, strategy, (_kcat, None))


@case(long=True)
def shared_with_java_and_librdkafka(context):
    with _drivers(context) as (_, driver, _):
        for clients in ((None, _java, _kcat), (_java, None, _kcat), (_kcat, None, _java)):
            _share(context, driver, "cooperative-sticky", clients)
        _share(context, driver, "range", (_java, _kcat, None))
        _share(context, driver, "roundrobin", (None, _kcat, _java))
