"""AlterReplicaLogDirs moves a log between the directories of a single node."""

import concurrent.futures
import json
import threading

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import kafka_tools
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.transactional import whole_batches

_NONE, _REPLICA_NOT_AVAILABLE, _INVALID_TOPIC, _INVALID_REPLICA_ASSIGNMENT, _LOG_DIR_NOT_FOUND = 0, 9, 17, 39, 57
_KEYS = 7
MOVE_RATE = "replica.alter.log.dirs.io.max.bytes.per.second"


def request_move(broker, topic, path, partition=0):
    """Returns the error code. `broker` is a connection or a node of a cluster."""
    request = {"Dirs": [{"Path": str(path), "Topics": [{"Name": topic, "Partitions": [partition]}]}]}
    return broker.call("AlterReplicaLogDirs", 2, request)["Results"][0]["Partitions"][0]["ErrorCode"]


def copies(broker, topic, partition=0):
    """Returns the partition's rows of DescribeLogDirs by directory."""
    response = broker.call("DescribeLogDirs", 4, {"Topics": [{"Topic": topic, "Partitions": [partition]}]})
    return {each["LogDir"]: row for each in response["Results"] for t in each["Topics"] for row in t["Partitions"]}


def await_home(broker, topic, path, partition=0):
    await_equal(
        lambda: {where: row["IsFutureKey"] for where, row in copies(broker, topic, partition).items()},
        {str(path): False},
        f"the directories of {topic}-{partition}",
    )


def move(broker, topic, path, partition=0):
    expect_equal(request_move(broker, topic, path, partition), _NONE, f"moving {topic}-{partition}")
    await_home(broker, topic, path, partition)


def _start(context, overrides=None, second=None):
    folders = [context.folder("first"), second or context.folder("second")]
    settings = {"log.dirs": ",".join(map(str, folders)), "log.segment.delete.delay.ms": 0}
    return context.own(settings | (overrides or {})), *folders


def configure(connection, key, value):
    change = {"Name": key, "ConfigOperation": int(value is None), "Value": value}
    resource = {"ResourceType": 4, "ResourceName": "1", "Configs": [change]}
    response = connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})
    expect_equal(response["Responses"][0]["ErrorCode"], _NONE, f"changing {key}")


def _append(connection, topic_id, values, size=10):
    value = str(len(values)).encode().ljust(size)
    result = connection.produce(topic_id, 0, batch([(b"%d" % (len(values) % _KEYS), value)], timestamp=len(values)))
    expect_equal((result["ErrorCode"], result["BaseOffset"]), (_NONE, len(values)), "an append")
    values.append(value)


def _expect_values(broker, topic_id, values, cleaned=False):
    with Connection(broker.port) as connection:
        for offset in range(len(values) - _KEYS if cleaned else 0, len(values)):
            found = next(iter(whole_batches(connection.fetch(topic_id, 0, offset)["Records"])))
            expect_equal((found["base"], found["records"][0][4]), (offset, values[offset]), "a record")


@case(brokers=("pelton",))
def errors_and_preferred_directory(context):
    broker, first, second = _start(context)
    with Connection(broker.port) as connection:
        expect_equal(request_move(connection, "t", second), _REPLICA_NOT_AVAILABLE, "a topic that does not exist")
        connection.create_topic("t")
        await_home(connection, "t", second)
        configure(connection, "cordoned.log.dirs", str(first))
        requests = [("t", second), ("t", first), ("t", second, -1), ("t", second / "below"), ("t" * 230, second)]
        expect_equal(
            [request_move(connection, *request) for request in requests],
            [_NONE, _INVALID_REPLICA_ASSIGNMENT, _REPLICA_NOT_AVAILABLE, _LOG_DIR_NOT_FOUND, _INVALID_TOPIC],
            "errors",
        )


@case(brokers=("pelton",))
def a_move_does_not_renew_an_accepted_loss(context):
    broker, first, second = _start(context)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t")
        await_home(connection, "t", first)
        (first / "t-0" / "accept-data-loss").touch()
        _append(connection, topic_id, [])
        move(connection, "t", second)
    await_that((second / "t-0").exists, "the copy has not been renamed")
    expect(not (second / "t-0" / "accept-data-loss").exists(), "the marker was copied")


def _move_under_load(context, moves, configs):
    eager = {"log.cleaner.backoff.ms": 10, "log.retention.check.interval.ms": 10}
    (broker, *folders), values, stop = _start(context, eager), [], threading.Event()

    def load():
        with Connection(broker.port) as client:
            while not stop.wait(0.002):
                _append(client, topic_id, values)
                expect(client.fetch(topic_id, 0, len(values) - 1)["Records"], "a fetch has failed")

    with Connection(broker.port) as connection, concurrent.futures.ThreadPoolExecutor() as pool:
        topic_id = connection.create_topic("t", 1, {"retention.ms": -1, "segment.ms": 15} | configs)
        loading = pool.submit(load)
        try:
            for number in range(1, moves + 1):
                wanted = len(values) + 20
                await_that(lambda wanted=wanted: len(values) >= wanted or loading.done(), "the producer is stalled")
                move(connection, "t", folders[number % 2])
        finally:
            stop.set()
        loading.result()
    await_equal(lambda: [path.name for top in folders for path in top.glob("t-0*")], ["t-0"], "directories")
    for end in (broker.kill9, broker.stop):
        end()
        _expect_values(broker.start(), topic_id, values, cleaned=bool(configs))


@case(brokers=("pelton",))
def clients_see_no_error(context):
    _move_under_load(context, 3, {})


@case(long=True, brokers=("pelton",))
def beside_retention_and_compaction(context):
    _move_under_load(context, 20, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0})
    _move_under_load(context, 20, {"retention.bytes": 3000, "flush.messages": 1000})


@case(long=True, brokers=("pelton",))
def throttle_cancellation_and_restart(context):
    (broker, first, second), values = _start(context), []

    def await_partial_copy(connection):
        await_that(lambda: copies(connection, "t").get(str(second), {}).get("PartitionSize"), "nothing is copied")
        row = copies(connection, "t")[str(second)]
        expect(row["IsFutureKey"] and row["OffsetLag"] > 0, f"the copy: {row}")
        await_equal(lambda: len(list(second.glob("t-0.*-future"))), 1, "future directories")

    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("t", 1, {"retention.ms": -1})
        for _ in range(10):
            _append(connection, topic_id, values, 100_000)
        configure(connection, MOVE_RATE, "1000")
        request_move(connection, "t", second)
        await_partial_copy(connection)
        move(connection, "t", first)
        await_equal(lambda: list(second.glob("t-0*")), [], "what a cancellation leaves")
        request_move(connection, "t", second)
        await_partial_copy(connection)
    for end in (broker.kill9, broker.stop):
        end()
        with Connection(broker.start().port) as connection:
            await_partial_copy(connection)
    with Connection(broker.port) as connection:
        configure(connection, MOVE_RATE, None)
        await_home(connection, "t", second)
        _expect_values(broker, topic_id, values)
        configure(connection, MOVE_RATE, "1000")
        request_move(connection, "t", first)
        connection.call("DeleteTopics", 5, {"TopicNames": ["t"], "TimeoutMs": 60_000})
    await_equal(lambda: [*first.glob("t-0*"), *second.glob("t-0*")], [], "what a deletion leaves")


@case(long=True, brokers=("pelton",))
def a_failing_target_leaves_the_log_in_place(context):
    """The leader epochs are copied last, while the log is frozen."""
    with mounted_disk(context) as disk:
        (broker, first, second), values = _start(context, second=disk.path / "data"), []
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic("t", 1, {"retention.ms": -1})
            _append(connection, topic_id, values)
            for fault, text in (("enospc-write=*.log", "No space"), ("eio-sync=*epoch-checkpoint", "Input/output")):
                disk.order(fault)
                request_move(connection, "t", second)
                await_log(broker, f"Cannot move t-0 to {second}: {text}")
                await_home(connection, "t", first)
                _append(connection, topic_id, values)
            disk.order()
            move(connection, "t", second)
        _expect_values(broker, topic_id, values)
        broker.stop()


@case(long=True, brokers=("pelton",))
def deletion_during_the_switch_is_durable(context):
    """The source's disk holds back the rename that commits the move."""
    with mounted_disk(context) as disk:
        (broker, first, second), values = _start(context, second=disk.path / "data"), []
        with Connection(broker.port) as connection, Connection(broker.port) as deleting:
            request_move(connection, "t", second)
            topic_id = connection.create_topic("t", 1, {"retention.ms": -1, "flush.messages": 1000})
            for _ in range(3):
                _append(connection, topic_id, values)
            await_that((disk.below / "data/t-0/leader-epoch-checkpoint").exists, "the epochs are not saved")
            disk.order("held-rename")
            request_move(connection, "t", first)
            points = first / "recovery-point-offset-checkpoint"
            await_that(lambda: points.exists() and "t 0 3" in points.read_text(), "the switch has not begun")
            trim = {"Name": "t", "Partitions": [{"PartitionIndex": 0, "Offset": 2}]}
            deleting.send("DeleteRecords", 2, {"Topics": [trim], "TimeoutMs": 60_000})
            await_equal(lambda: connection.fetch(topic_id, 0, 3, max_wait=0)["LogStartOffset"], 2, "the log start")
            disk.order()
            expect_equal(deleting.receive()["Topics"][0]["Partitions"][0]["ErrorCode"], _NONE, "DeleteRecords")
            await_home(connection, "t", first)
        broker.kill9()
        with Connection(broker.start().port) as connection:
            expect_equal(connection.fetch(topic_id, 0, 2)["LogStartOffset"], 2, "the log start after a crash")
        broker.stop()


@case(long=True, brokers=("pelton",))
def a_disk_is_retired_with_the_tool(context):
    (broker, first, second), values = _start(context), []
    plan = context.folder("plan") / "plan.json"
    row = {"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [str(first)]}
    plan.write_text(json.dumps({"version": 1, "partitions": [row]}))
    with Connection(broker.port) as connection:
        request_move(connection, "t", second)
        topic_id = connection.create_topic("t", 1, {"retention.ms": -1})
        _append(connection, topic_id, values)
        arguments = ("--execute", "--reassignment-json-file", plan, "--replica-alter-log-dirs-throttle", "100000")
        kafka_tools.run("kafka-reassign-partitions", "--bootstrap-server", broker.bootstrap, *arguments, timeout=180)
        await_home(connection, "t", first)
    broker.stop()
    _expect_values(broker.start({"log.dirs": first}), topic_id, values)
