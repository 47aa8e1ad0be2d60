"""The library's share consumer, and the commands of pelton-cli for share groups and streams groups."""

import json
import os
import signal
import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.client_consumer import _Topic
from tests.support import hand_made
from tests.support.cluster import own_cluster
from tests.support.connection import Connection
from tests.support.consumer_driver import Driver

_ACCEPT, _RELEASE, _REJECT, _RENEW = 1, 2, 3, 4
_EXPLICIT = {"share.acknowledgement.mode": "explicit"}


def _group(context, tool):
    """Returns the name of a new group that starts at the oldest record."""
    group = context.topic("workers")
    tool.run(f"config set --group {group} share.auto.offset.reset=earliest")
    await_that(lambda: "earliest" in tool.text(f"config get --group {group}"), "the setting does not apply")
    return group


def _site(context, broker=None):
    topic = _Topic(context, broker=broker)
    tool = _Tool("--bootstrap-server", topic.broker.bootstrap)
    return topic, tool, _group(context, tool)


def _join(driver, group, topic, properties=None):
    driver.open({"group.id": group, "fetch.max.wait.ms": 20} | (properties or {}), client="share")
    driver("share.subscribe", topic)


def _poll(driver):
    """Returns the partition, offset and delivery count of each record of the next poll() that has records."""
    end = time.monotonic() + 60
    while not (rows := driver("share.poll", 100)):
        expect(time.monotonic() < end, "no record arrived")
    return [tuple(row[:3]) for row in rows]


def _deliveries(driver):
    return [row[1:] for row in _poll(driver)]


def _lags(tool, group):
    return [row["lag"] for row in tool.json(f"group describe {group}")[0]["partitions"]]


def _await_progress(context, tool, group, start_offset, lag):
    await_equal(lambda: _lags(tool, group), [lag], "the lag", seconds=20)
    # Apache Kafka stores the start offset from before the latest acknowledgements.
    if context.kind == "pelton":
        (row,) = tool.json(f"group describe {group}")[0]["partitions"]
        expect_equal(row["start_offset"], start_offset, "the start offset")


def _listed_groups(tool):
    return [(row["group"], row["type"], row["state"], row["lag"]) for row in tool.json("group list")]


@case()
def acknowledgements(context):
    """Only released records and those of a closed consumer are delivered again."""
    topic, tool, group = _site(context)
    topic.fill(0, 1, 5)
    with Driver(context, topic.broker.bootstrap) as driver:
        _join(driver, group, topic.name, _EXPLICIT)
        expect_equal(_deliveries(driver), [(offset, 1) for offset in range(5)], "the first deliveries")
        driver("share.acknowledge", _RENEW, topic[0], 0)
        expect_equal(driver("share.commit"), {topic[0]: "NONE"}, "the result of the renewal")
        for offset, kind in enumerate((_ACCEPT, _RELEASE, _REJECT, _ACCEPT)):
            driver("share.acknowledge", kind, topic[0], offset)
        expect_equal(driver.error_of("share.poll", 0), "INVALID_ARGUMENT", "poll() with a record left")
        expect_equal(driver.error_of("share.acknowledge", _ACCEPT, topic[0], 5), "INVALID_ARGUMENT", "a foreign record")
        driver("share.unsubscribe")
        _await_progress(context, tool, group, 1, 2)

        _join(driver, group, topic.name, {"share.acquire.mode": "record_limit", "max.poll.records": 1})
        expect_equal(_deliveries(driver), [(1, 2)], "the released record")
        expect_equal(_deliveries(driver), [(4, 2)], "the record that was not acknowledged")
        driver("share.close")

        _join(driver, group, topic.name)
        expect_equal(_deliveries(driver), [(4, 3)], "the record that close() did not accept")
        expect_equal(driver("share.commit"), {topic[0]: "NONE"}, "the result of the implicit acceptance")
        _await_progress(context, tool, group, 5, 0)


@case()
def gaps_and_restart(context):
    """A restart ends the session but keeps what was committed. Markers and compacted offsets do not stall the group."""
    broker = context.own()
    topic, tool, group = _site(context, broker)
    other, log = _Topic(context, broker=broker), hand_made.Log(int(time.time() * 1000))
    log.data(1_000_001, count=2, codec="zstd")
    log.marker(1_000_001, hand_made.COMMIT)
    log.gap(5)
    log.emptied(3)
    log.data(1_000_001)
    last = log.next - 1
    log.marker(1_000_001, hand_made.COMMIT)
    with Driver(context, broker.bootstrap) as driver:
        _join(driver, group, topic.name)
        topic.fill(0, 1, 2)
        expect_equal(_deliveries(driver), [(0, 1), (1, 1)], "the first records")
        expect_equal(driver("share.commit"), {topic[0]: "NONE"}, "the first commit")
        topic.fill(0, 1, 1)
        expect_equal(_deliveries(driver), [(2, 1)], "the record that is held during the restart")
        broker.plant({(other.name, 0): log.segments})
        expect(driver("share.commit")[topic[0]] != "NONE", "a commit succeeded without its session")
        expect_equal([offset for offset, _ in _deliveries(driver)], [2], "the offsets after the restart")

        driver("share.subscribe", topic.name, other.name)
        offsets = []

        def finished():
            offsets.extend(row[1] for row in driver("share.poll", 100))
            return _lags(tool, group) == [0, 0]

        await_that(finished, "the group has not finished both logs")
        expect_equal(offsets, [0, 1, last], "the records between the gaps")


@case()
def consume_command(context):
    """The count limit locks no further record, and a record that was not written is not accepted."""
    topic, tool, group = _site(context)
    topic.fill(0, 1, 8)
    consume = f"consume {topic.name} --share-group {group} --command-property fetch.max.wait.ms=20"

    def take(count):
        return [(row["offset"], row["delivery_count"]) for row in tool.json(f"{consume} --max-messages {count}")]

    expect_equal(take(1) + take(2), [(0, 1), (1, 1), (2, 1)], "the records of two runs")
    with open("/dev/full", "wb") as full, tool.started(f"{consume} --max-messages 1", stdout=full) as child:
        expect_equal(child.wait(60), 1, "the exit code if the output fails")
    expect_equal(take(2), [(3, 2), (4, 1)], "the records after the failure")
    _await_progress(context, tool, group, 5, 3)

    with tool.started(f"{consume} --json") as child:
        expect_equal([json.loads(child.stdout.readline())["offset"] for _ in range(3)], [5, 6, 7], "the last records")
        (described,) = tool.json(f"group describe {group}")
        expect_equal(described["partitions"][0]["members"], [described["members"][0]["id"]], "the partition's members")
        expect("START-OFFSET" in tool.text(f"group describe {group}"), "the table lacks the start offset")
        tool.fails(f"group delete {group}", "has members")
        tool.fails(f"group reset-offsets {group} --all-topics --to-earliest --execute", "is active")
        os.kill(child.pid, signal.SIGINT)
        expect_equal(child.wait(60), 0, "the exit code after Ctrl-C")
    _await_progress(context, tool, group, 8, 0)
    expect(
        (group, "share", "Empty", 0) in _listed_groups(tool),
        "the group is not listed",
    )

    tool.run(f"group reset-offsets {group} --all-topics --to-offset 6 --execute")
    expect_equal(take(1), [(6, 1)], "the record after the reset")
    tool.run(f"group delete {group}")
    tool.fails(f"group describe {group}", "does not exist")
    tool.fails(f"group delete {group}", "does not exist")
    tool.run(f"group delete {group} --if-exists")


@case()
def new_groups_and_bad_usage(context):
    topic, group = _Topic(context), context.topic("workers")
    tool, consume = _Tool("--bootstrap-server", topic.broker.bootstrap), f"consume {topic.name} --share-group {group}"
    topic.fill(0, 1, 3)
    tool.fails(f"{consume} --from-beginning", f"config set --group {group} share.auto.offset.reset=earliest", code=2)
    for option in ("--group g", "--partition 0", "--offset 1", "--exit-at-end", "--isolation-level read_committed"):
        tool.fails(f"{consume} {option}", "cannot be used together", code=2)
    tool.fails(f"{consume} --command-property enable.auto.commit=false", "cannot be used together", code=2)
    tool.fails(f"consume {topic.name} --share-group a&b --from-beginning", "config set --group GROUP ", code=2)
    tool.fails(f"consume missing-{topic.name} --share-group {group}", "does not exist")
    tool.fails(f"{consume} --max-messages 0", "starts at the end of the topic", code=0)
    tool.run(f"group reset-offsets {group} --share --topic {topic.name} --to-offset 1 --execute")
    printed = tool.run(f"{consume} --max-messages 1 --formatter-property print.delivery=true")
    expect_equal(printed, (b"Delivery:1\tv\n", ""), "the output")
    _await_progress(context, tool, group, 2, 1)


@case(brokers=("pelton",))
def feature_is_off(context):
    topic = _Topic(context, broker=context.own())
    tool = _Tool("--bootstrap-server", topic.broker.bootstrap)
    update = {"Feature": "share.version", "MaxVersionLevel": 0, "UpgradeType": 2}
    with Connection(topic.broker.port) as connection:
        response = connection.call("UpdateFeatures", 1, {"FeatureUpdates": [update]})
    expect_equal(response["ErrorCode"], 0, "error of UpdateFeatures")
    tool.fails(f"consume {topic.name} --share-group workers", "share groups turned off")
    tool.fails("group describe workers", "does not exist")
    tool.fails(f"group reset-offsets z --share --topic {topic.name} --to-earliest", "share groups turned off")


@case()
def streams_group(context):
    """The partitions of a member are the inputs of its active tasks."""
    topic, group = _Topic(context), context.topic("streams")
    tool = _Tool("--bootstrap-server", topic.broker.bootstrap)
    topic.fill(0, 1, 5)
    tool.run(f"config set --group {group} streams.initial.rebalance.delay.ms=0")
    member = {"GroupId": group, "MemberId": "m"}
    join = member | {"RebalanceTimeoutMs": 60_000, "ProcessId": "p"}
    join |= {"Topology": {"Epoch": 0, "Subtopologies": [{"SubtopologyId": "0", "SourceTopics": [topic.name]}]}}
    join |= {tasks: [] for tasks in ("ActiveTasks", "StandbyTasks", "WarmupTasks")}
    with Connection(topic.broker.port) as connection:
        tool.fails(f"group describe {group}", "does not exist")

        def heartbeat(body):
            return connection.call("StreamsGroupHeartbeat", 0, body)

        await_that(lambda: heartbeat(join)["ActiveTasks"], "the member got no task")
        (described,) = tool.json(f"group describe {group}")
        owners = [(row["topic"], row["partition"], row["member"]) for row in described["partitions"]]
        expect_equal((described["type"], owners), ("streams", [(topic.name, 0, "m")]), "type and assignment")
        tool.fails(f"group reset-offsets {group} --topic {topic.name} --to-earliest", "is active")
        expect_equal(heartbeat(member | {"MemberEpoch": -1})["ErrorCode"], 0, "error of leaving")
    tool.fails(f"group reset-offsets {group} --share --topic {topic.name} --to-earliest", "is a streams group")
    tool.run(f"group reset-offsets {group} --topic {topic.name} --to-offset 2 --execute")
    expect_equal([row["lag"] for row in tool.json(f"group describe {group}")[0]["partitions"]], [3], "lag")
    expect(
        (group, "streams", "Empty", 3) in _listed_groups(tool),
        "the group is not listed",
    )
    tool.run(f"group delete {group}")
    tool.fails(f"group describe {group}", "does not exist")


@case(long=True)
def leaders_change(context):
    """A leader moves, and then the coordinator is killed, each while records are held. Every record arrives, and none
    arrives again after its commit has succeeded."""
    cluster, topic = own_cluster(context, overrides={"share.coordinator.state.topic.num.partitions": 3}), "jobs"
    cluster.create_topic(topic, 3)
    tool = _Tool("--bootstrap-server", cluster.bootstrap)
    group = _group(context, tool)
    written, seen, committed = set(), set(), set()

    def write():
        for partition in range(3):
            cluster.await_leader(topic, partition=partition)
            first = cluster.produce(topic, [b"v"] * 5, partition)
            written.update((f"{topic}:{partition}", first + index) for index in range(5))

    def take(rows, fault=None):
        held = {tuple(row[:2]) for row in rows}
        expect_equal(held & committed, set(), "records that arrived after their commit")
        seen.update(held)
        if fault:
            fault()
        results = driver("share.commit")
        committed.update(record for record in held if results[record[0]] == "NONE")

    def drained():
        take(driver("share.poll", 100))
        # A commit that has failed may still have taken effect, so only the broker knows what is left.
        return seen == written and _lags(tool, group) == [0, 0, 0]

    def move_leaders():
        for partition, leader in enumerate(cluster.leaders(topic)):
            cluster.move_leader(topic, leader % 3 + 1, partition)

    def kill_coordinator():
        node = cluster.coordinator(group)
        node.kill9()
        await_that(lambda: node.id not in cluster.leaders(topic), "the killed broker still leads")

    with Driver(context, cluster.bootstrap) as driver:
        _join(driver, group, topic, {"share.acquire.mode": "record_limit", "max.poll.records": 4})
        for fault in (None, move_leaders, kill_coordinator):
            write()
            take(_poll(driver), fault)
            await_that(drained, "the group has not finished all records", seconds=120)
        driver("share.close")
