"""Log directories that take no new partitions (cordoned.log.dirs, KIP-1066)."""

from tests.e2e.case import await_equal, case, expect_equal
from tests.e2e.cases.disk.log_dirs import with_second_directory
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_KEY = "cordoned.log.dirs"
_INVALID_REPLICATION_FACTOR, _INVALID_REPLICA_ASSIGNMENT, _INVALID_REQUEST = 38, 39, 42


def _alter(connection, key, text, name="1"):
    (answer,) = connection.call("IncrementalAlterConfigs", 1, {"Resources": [
        {"ResourceType": 4, "ResourceName": name, "Configs": [
            {"Name": key, "ConfigOperation": 0, "Value": text}]}]})["Responses"]
    return answer["ErrorCode"]


def _directories(connection, name=None):
    """{path: (whether it is cordoned, how many partitions of the topic it has)}."""
    return {row["LogDir"]: (row["IsCordoned"], sum(len(topic["Partitions"]) for topic in row["Topics"]
                                                   if topic["Name"] == name))
            for row in connection.call("DescribeLogDirs", 5, {"Topics": None})["Results"]}


def _would_create(connection, **how):
    topic = {"Name": "new", "NumPartitions": -1, "ReplicationFactor": -1} | how
    answer = connection.call("CreateTopics", 7, {"Topics": [topic], "validateOnly": True, "timeoutMs": 9000})
    return answer["Topics"][0]["ErrorCode"]


def _would_grow(connection, name, count, assignments):
    (answer,) = connection.call("CreatePartitions", 3, {"ValidateOnly": True, "TimeoutMs": 9000, "Topics": [
        {"Name": name, "Count": count, "Assignments": assignments}]})["Results"]
    return answer["ErrorCode"]


@case()
def of_the_file_and_at_run_time(context):
    """New partitions go to the other directory; with all cordoned there are none, and the old ones are served."""
    broker, second = with_second_directory(context, context.folder("second") / "data")
    first, second = str(broker.data_dir), str(second)
    broker.start(context.overrides | {"log.dirs": f"{first},{second}", _KEY: first})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("a", 4)
        expect_equal(_directories(connection, "a"), {first: (True, 0), second: (False, 4)}, "by the file")

        expect_equal(_alter(connection, _KEY, second), 0, "the other one")
        await_equal(lambda: _directories(connection), {first: (False, 0), second: (True, 0)}, "cordons")
        connection.create_topic("b", 6)
        expect_equal(_directories(connection, "b"), {first: (False, 6), second: (True, 0)}, "by the change")

        for text in ("/nowhere", f"*,{first}"):
            expect_equal(_alter(connection, _KEY, text), _INVALID_REQUEST, text)
        expect_equal(_alter(connection, _KEY, first, name=""), _INVALID_REQUEST, "for all brokers")

        expect_equal(_alter(connection, _KEY, "*"), 0, "all")
        await_equal(lambda: _would_create(connection), _INVALID_REPLICATION_FACTOR, "a new topic")
        expect_equal(_would_grow(connection, "a", 5, None), _INVALID_REPLICATION_FACTOR, "a new partition")
        expect_equal(_would_create(connection, Assignments=[{"PartitionIndex": 0, "BrokerIds": [1]}]),
                     _INVALID_REPLICA_ASSIGNMENT, "a new topic by hand")
        expect_equal(_would_grow(connection, "a", 5, [{"BrokerIds": [1]}]), _INVALID_REPLICA_ASSIGNMENT,
                     "a new partition by hand")
        expect_equal(connection.produce(topic_id, 0, batch([(b"k", b"v")]))["ErrorCode"], 0, "produced")

        expect_equal(_alter(connection, _KEY, ""), 0, "none")
        await_equal(lambda: _would_create(connection), 0, "a new topic")
        expect_equal(_directories(connection), {first: (False, 0), second: (False, 0)}, "cordons")


@case(brokers=("pelton",))
def outlives_its_directory(context):
    """A cordoned directory is taken out of log.dirs: another cordon holds, and other keys can still be changed."""
    broker = context.own_unstarted()
    first, second, third = (str(context.folder("data")) for _ in range(3))
    broker.start(context.overrides | {"log.dirs": f"{first},{second},{third}"})
    with Connection(broker.port) as connection:
        expect_equal(_alter(connection, _KEY, f"{first},{third}"), 0, "cordoned")
    broker.stop()
    broker.start(context.overrides | {"log.dirs": f"{first},{second}"})
    with Connection(broker.port) as connection:
        connection.create_topic("a", 2)
        expect_equal(_directories(connection, "a"), {first: (True, 0), second: (False, 2)}, "after the start")
        for name in ("1", ""):
            expect_equal(_alter(connection, "log.retention.ms", "1000000", name), 0, f"another key of broker '{name}'")
