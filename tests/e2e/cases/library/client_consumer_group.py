"""The library's consumer and `pelton-cli consume --group` as members of a group with the protocol of KIP-848."""

import signal
import subprocess

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.client_consumer import _Topic
from tests.support import kafka_tools, processes
from tests.support.consumer_driver import Driver

# A member learns of a change with its next heartbeat, which takes 5 s by default.
_FAST = {
    "group.consumer.heartbeat.interval.ms": 50,
    "group.consumer.min.heartbeat.interval.ms": 50,
    "group.consumer.assignment.interval.ms": 0,
}


class _Member:
    """A consumer with a listener, and the records that it has read as pairs of partition and offset."""

    def __init__(self, driver, group, properties=None):
        self.driver, self.records = driver, []
        driver.open({"group.id": group, "auto.commit.interval.ms": 3_600_000} | (properties or {}))
        driver("events")

    def poll(self):
        """Polls once, and returns the assignment."""
        self.records += [(one.partition, one.offset) for one in self.driver.poll(10)]
        return self.driver("assignment")

    def take(self, count):
        await_that(lambda: (self.poll(), len(self.records) >= count)[1], f"fewer than {count} records arrived")
        taken, self.records = self.records, []
        return sorted(taken)

    def events(self):
        return [tuple(event) for event in self.driver("events")]


def _filled(context, broker, partitions):
    topic = _Topic(context, partitions, broker=broker)
    _add_records(topic)
    return topic


def _add_records(topic):
    for partition in range(len(topic.all)):
        topic.fill(partition, 1, 2)


def _records(partitions, first):
    """Returns the two records from offset `first` on of each partition."""
    return sorted((partition, offset) for partition in partitions for offset in (first, first + 1))


def _two_members(context, broker, one, two):
    """A partition moves with its position, and the partitions that stay are not interrupted."""
    topic, group = _filled(context, broker, 4), context.topic("group")
    first = _Member(one, group)
    one("subscribe", topic.name)
    expect_equal(first.take(8), _records(topic.all, 0), "the records of the only member")
    expect_equal(first.events(), [("assigned", topic.all, None)], "its callbacks")

    second = _Member(two, group, {"enable.auto.commit": "false"})
    two("on_revoked", "commit")
    two("subscribe", topic.name)
    await_equal(lambda: (len(first.poll()), len(second.poll())), (2, 2), "partitions per member")
    kept, moved = one("assignment"), two("assignment")
    expect_equal(first.events(), [("revoked", moved, None)], "the callbacks of the first member")
    _add_records(topic)
    expect_equal((first.take(4), second.take(4)), (_records(kept, 2), _records(moved, 2)), "the later records")

    one.open(client="admin")
    members = sorted([driver("group_metadata")[1], driver("assignment")] for driver in (one, two))
    described = one("admin.group", group)
    expect_equal(sorted([member[0], sorted(member[2])] for member in described[2]), members, "the described members")
    expect([group, "Stable", "consumer"] in one("admin.groups"), "the group is not listed")

    two("close")
    expect_equal(second.events(), [("assigned", moved, None), ("revoked", moved, None)], "the second's callbacks")
    expect_equal(len(one("admin.group", group)[2]), 1, "members after close()")
    await_equal(first.poll, topic.all, "the partitions of the remaining member")
    _add_records(topic)
    expect_equal(first.take(8), _records(topic.all, 4), "the records after the second member's commit")
    one("unsubscribe")
    expect_equal(one("admin.group", group), [group, "Empty", []], "the group after unsubscribe()")
    expect_equal(one("admin.group_offsets", group), {name: [6, ""] for name in topic.all}, "its offsets")
    two("on_revoked")


def _changing_subscription(context, broker, driver):
    named, matched = _filled(context, broker, 1), _filled(context, broker, 2)
    member = _Member(driver, context.topic("group"))
    driver("subscribe", named.name)
    expect_equal(member.take(2), _records(named.all, 0), "the records of the named topic")
    driver("subscribe_pattern", f"{matched.name}|no-such-.*")
    expect_equal(driver("subscription"), [[], f"{matched.name}|no-such-.*"], "the subscription")
    expect_equal(member.take(4), _records(matched.all, 0), "the records of the matching topic")
    await_equal(member.poll, matched.all, "the partitions of the pattern")

    driver("on_assigned", "seek", named[0], 1)
    driver("subscribe", named.name)
    expect_equal(member.take(1), [(named[0], 1)], "the records after a seek in the callback")
    await_equal(member.poll, named.all, "the partitions without the pattern")
    driver("on_assigned")

    driver("subscribe_pattern", "(")
    expect_equal(driver.read_until_error(), ([], "INVALID_REGULAR_EXPRESSION"), "a bad pattern")
    created = context.topic("created")
    driver("subscribe", created)
    await_that(lambda: f"{created}:0" in member.poll(), "the subscription did not create its topic")
    _Member(driver, context.topic("group"), {"group.remote.assignor": "absent"})
    driver("subscribe", named.name)
    expect_equal(driver.read_until_error(), ([], "UNSUPPORTED_ASSIGNOR"), "an unknown assignor")


def _static_member(context, broker, one, two):
    topic, group = _filled(context, broker, 2), context.topic("group")
    properties = {"group.instance.id": "instance", "group.remote.assignor": "range", "client.rack": "rack"}
    first, second = _Member(one, group, properties), _Member(two, group, properties)
    one("subscribe", topic.name)
    first.take(4)
    epoch = one("group_metadata")[2]
    two("subscribe", topic.name)
    expect_equal(two.read_until_error(), ([], "UNRELEASED_INSTANCE_ID"), "a second member with the instance id")
    one("close")
    _add_records(topic)
    expect_equal(second.take(4), _records(topic.all, 2), "the records of the successor")
    expect_equal(two("group_metadata")[2:], [epoch, "instance"], "its epoch and instance id")


def _slow_member(context, broker, one, two):
    topic, group = _filled(context, broker, 1), context.topic("group")
    slow, other = _Member(one, group, {"max.poll.interval.ms": 1500}), _Member(two, group)
    one("on_lost", "commit")
    one("subscribe", topic.name)
    slow.take(2)
    slow.events()
    two("subscribe", topic.name)
    expect_equal(other.take(2), _records(topic.all, 0), "the records that the slow member did not commit")
    two("close")
    await_equal(slow.poll, topic.all, "the partitions after the new join")
    lost, assigned = slow.events()
    expect_equal((lost[:2], lost[2]["error"]), (("lost", topic.all), "UNKNOWN_MEMBER_ID"), "the first callback")
    expect_equal((assigned[0], one("position", topic[0])), ("assigned", 2), "the second callback and the position")


def _restart(context, broker, driver):
    topic = _filled(context, broker, 2)
    member = _Member(driver, context.topic("group"))
    driver("subscribe", topic.name)
    member.take(4)
    member.events()
    identity = driver("group_metadata")
    broker.stop()
    broker.start()
    driver("commit")
    expect_equal(driver("end_offsets", *topic.all), dict.fromkeys(topic.all, 2), "the ends after the restart")
    _add_records(topic)
    expect_equal(member.take(4), _records(topic.all, 2), "the records after the restart")
    expect_equal((member.events(), driver("group_metadata")[1]), ([], identity[1]), "callbacks and member id")
    driver("close")


def _command_line(context, broker):
    topic, group, tool = (
        _Topic(context, broker=broker),
        context.topic("group"),
        _Tool("--bootstrap-server", broker.bootstrap),
    )
    topic.fill(0, 1, 5)
    consume = f"consume {topic.name} --group {group} --from-beginning"

    def offsets(count, *more):
        return [record["offset"] for record in tool.json(f"{consume} --max-messages {count}", *more)]

    expect_equal(offsets(2), [0, 1], "the first run")
    expect_equal(offsets(1, "--command-property", "enable.auto.commit=false"), [2], "a run without commits")
    expect_equal(offsets(1), [2], "the next run")
    with tool.started(consume, "--formatter-property", "print.offset=true") as child:
        expect_equal(processes.read_line(child, 60), b"Offset:3\tv\n", "the first line")
        (described,) = tool.json("group describe", group)
        (member,) = described["members"]
        expect_equal((described["state"], described["partitions"][0]["member"]), ("Stable", member["id"]), "the owner")
        listed = [(row["type"], row["state"]) for row in tool.json("group list") if row["group"] == group]
        expect_equal(listed, [("consumer", "Stable")], "the listing")
        child.send_signal(signal.SIGINT)
        expect_equal(child.wait(60), 0, "the exit code after Ctrl-C")
    (described,) = tool.json("group describe", group)
    expect_equal((described["state"], described["partitions"][0]["lag"]), ("Empty", 0), "the group after Ctrl-C")
    tool.fails(f"consume {topic.name} --group {group} --exit-at-end", "--exit-at-end", code=2)
    tool.fails(f"consume no-such-topic --group {group}", "does not exist")
    tool.fails(f"produce {topic.name} --command-property transactional.id=id", "does not write transactions", code=2)
    unused = ("transactional.id=id", "transaction.timeout.ms=1000", "group.remote.assignor=range")
    tool.run(f"consume {topic.name} --exit-at-end", *(word for one in unused for word in ("--command-property", one)))


def _share_with(context, broker, driver, command):
    """The other client prints a line with the partition's number for each record. `command` takes topic and group."""
    topic, group = _filled(context, broker, 2), context.topic("group")
    member = _Member(driver, group)
    driver("subscribe", topic.name)
    member.take(4)
    with processes.spawn(command(topic.name, group), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as child:
        try:
            await_equal(lambda: len(member.poll()), 1, "the partitions that the library keeps")
            kept = driver("assignment")
            _add_records(topic)
            expect_equal(member.take(2), _records(kept, 2), "the library's records")
            printed = child.communicate(timeout=60)[0].decode()
        finally:
            child.kill()
    moved = 1 - topic.all.index(kept[0])
    expect_equal(
        printed.split(), f"Partition:{moved} Offset:2 Partition:{moved} Offset:3".split(), "the other's records"
    )
    await_equal(member.poll, topic.all, "the partitions after the other client has left")
    expect_equal(driver("position", topic[moved]), 4, "the position that the other client committed")


@case()
def membership(context):
    """The scenarios share one broker, because Apache Kafka is slow to start."""
    broker = context.own(_FAST)
    with Driver(context, broker.bootstrap) as one, Driver(context, broker.bootstrap) as two:
        _two_members(context, broker, one, two)
        _changing_subscription(context, broker, one)
        _static_member(context, broker, one, two)
        _slow_member(context, broker, one, two)
        _command_line(context, broker)
        _restart(context, broker, one)


@case()
def shared_with_other_clients(context):
    """The other member is librdkafka with the classic protocol, and then Java with the new one."""
    broker = context.own(_FAST)

    def kcat(topic, group):
        options = [
            "-X",
            "heartbeat.interval.ms=100",
            "-X",
            "auto.offset.reset=earliest",
            "-f",
            "Partition:%p Offset:%o\n",
        ]
        return ["kcat", "-b", broker.bootstrap, "-G", group, "-c", "2", "-q", *options, topic]

    def java(topic, group):
        shown = ("print.partition=true", "print.offset=true", "print.value=false")
        return kafka_tools.command(
            "kafka-console-consumer",
            *("--bootstrap-server", broker.bootstrap, "--topic", topic, "--group", group, "--from-beginning"),
            *("--max-messages", "2", "--command-property", "group.protocol=consumer"),
            *(word for setting in shown for word in ("--formatter-property", setting)),
        )

    with Driver(context, broker.bootstrap) as driver:
        _share_with(context, broker, driver, kcat)
        _share_with(context, broker, driver, java)


@case(brokers=("pelton",))
def protocol_is_disabled(context):
    """Without group.protocol, the consumer falls back to the classic protocol."""
    broker = context.own({"pelton.format.features": "group.version=0"})
    with Driver(context, broker.bootstrap) as driver:
        _Member(driver, "group", {"group.protocol": "consumer"})
        driver("subscribe", "topic")
        expect_equal(driver.read_until_error(), ([], "UNSUPPORTED_VERSION"), "a member that demands the protocol")
        _Member(driver, "group", {"partition.assignment.strategy": "absent"})
        driver("subscribe", "topic")
        expect_equal(driver.read_until_error(), ([], "INVALID_PROPERTY"), "a bad setting of the classic protocol")
        _restart(context, broker, driver)
