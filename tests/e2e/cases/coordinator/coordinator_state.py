"""The state of transactions and groups moves between Apache Kafka and Pelton, and feature levels control both."""

import re
import tarfile

from tests.compatibility.stored_data import ARCHIVES
from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.ecosystem.tools import tool
from tests.e2e.compare.group_members import subscription, wait_for_coordinators
from tests.support import transactional
from tests.support.connection import Connection

_TOPIC = "moving"
_FEATURES = ("transaction.version", "group.version")
_UNSUPPORTED_VERSION = 35
_TIMEOUT_CHECK = "transaction.abort.timed.out.transaction.cleanup.interval.ms"
# Members must outlast the restarts.
_LONG_SESSIONS = {
    "group.consumer.max.session.timeout.ms": 600_000,
    "group.consumer.session.timeout.ms": 600_000,
    "group.consumer.assignment.interval.ms": 0,
    "group.consumer.assignor.offload.enable": "false",
}


def _join_body(group, member="member"):
    body = {"GroupId": group, "MemberId": member, "RebalanceTimeoutMs": 600_000, "TopicPartitions": []}
    return body | {"SubscribedTopicNames": [_TOPIC]}


class _Transaction:
    """A transaction with one record and one pending offset, which a later broker ends."""

    def __init__(self, connection, name, outcome, implicit):
        """`outcome` is "commit", "abort" or "fence". With `implicit`, the requests are those of KIP-890."""
        self.name, self.outcome, self.implicit = name, outcome, implicit
        self.topic_id = connection.create_topic(name)
        self.producer = transactional.Producer(transactional.checked_calls(connection), name)
        self.producer.init()
        if not implicit:
            self.producer.add_partitions({name: [0]})
            self.producer.add_offsets(name)
        self._produce(b"first")
        self.producer.commit_offsets(name, _TOPIC, {0: 7}, 5 if implicit else 4)
        self.described = self._describe(connection)

    def _produce(self, value):
        self.producer.produce(self.name, 0, value, 12 if self.implicit else 11)

    def _describe(self, connection):
        described = transactional.describe(connection, self.name)
        return described | {"Topics": sorted(described["Topics"], key=lambda topic: topic["Topic"])}

    def end(self, connection):
        connection.wait_for_leader(self.topic_id)
        expect_equal(self._describe(connection), self.described, f"the open transaction {self.name}")
        expect_equal(self._visible(connection), ([], [None]), f"records and offsets while {self.name} is open")
        self.producer.call = transactional.checked_calls(connection)
        self._produce(b"second")
        if self.outcome == "fence":
            self.producer.init()
        else:
            self.producer.end(self.outcome == "commit", 5 if self.implicit else 4)
        transactional.wait_until_ended(connection, self.name)
        self.described = self._describe(connection)

    def check_ended(self, connection):
        connection.wait_for_leader(self.topic_id)
        expect_equal(self._describe(connection), self.described, f"the ended transaction {self.name}")
        wanted = ([b"first", b"second"], [7]) if self.outcome == "commit" else ([], [-1])
        await_equal(lambda: self._visible(connection), wanted, f"records and offsets of {self.name}")
        expect(not transactional.has_open_transaction(connection, self.topic_id), f"{self.name} is still open")

    def _visible(self, connection):
        values = [value for _, value in transactional.read_committed(connection, self.topic_id)]
        return values, transactional.stable_offsets(connection, self.name, _TOPIC, [0])


class _Groups:
    """A stable classic group, and a group of the consumer protocol in which a member has yet to revoke a partition."""

    def __init__(self, connection, name):
        call = transactional.checked_calls(connection)
        self.classic, self.consumer = f"{name}-classic", f"{name}-consumer"
        join = {"GroupId": self.classic, "SessionTimeoutMs": 600_000, "RebalanceTimeoutMs": 600_000}
        join |= {"ProtocolType": "consumer", "Protocols": [{"Name": "range", "Metadata": subscription(_TOPIC)}]}
        joined = call("JoinGroup", 3, join)
        self.member = {"GroupId": self.classic, "MemberId": joined["MemberId"], "GenerationId": joined["GenerationId"]}
        call("SyncGroup", 3, self.member | {"Assignments": [{"MemberId": joined["MemberId"], "Assignment": b"all"}]})
        self.epochs = {}
        for member, fields in (("one", {"InstanceId": "static", "RackId": "rack"}), ("two", {})):
            joined = call("ConsumerGroupHeartbeat", 1, _join_body(self.consumer, member) | fields)
            self.epochs[member] = joined["MemberEpoch"]
        self.kept = self._heartbeat(call, "one")
        self.described = self._describe(call)

    def _heartbeat(self, call, member, **fields):
        body = {"GroupId": self.consumer, "MemberId": member, "MemberEpoch": self.epochs[member]}
        response = call("ConsumerGroupHeartbeat", 1, body | fields)
        self.epochs[member] = response["MemberEpoch"]
        return response["Assignment"] and response["Assignment"]["TopicPartitions"]

    def _describe(self, call):
        consumer = call("ConsumerGroupDescribe", 1, {"GroupIds": [self.consumer]})["Groups"][0]
        consumer["Members"].sort(key=lambda member: member["MemberId"])
        return consumer, call("DescribeGroups", 5, {"Groups": [self.classic]})["Groups"][0]

    def check(self, connection):
        call = transactional.checked_calls(connection)
        expect_equal(self._describe(call), self.described, "the groups")
        call("Heartbeat", 4, self.member)

    def reconcile(self, connection):
        call = transactional.checked_calls(connection)
        expect(not self._heartbeat(call, "two"), "a partition was assigned before its owner revoked it")
        self._heartbeat(call, "one", TopicPartitions=self.kept)
        received = self._heartbeat(call, "two")
        expect_equal(sorted(self.kept[0]["Partitions"] + received[0]["Partitions"]), [0, 1], "assigned partitions")
        self.described = self._describe(call)
        expect_equal(self.described[0]["GroupState"], "Stable", "state of the consumer group")


class _Work:
    """The transactions and groups that one broker begins and another finishes."""

    def __init__(self, connection, name):
        wait_for_coordinators(connection)
        transactional.wait_for_transaction_coordinators(connection)
        self.groups = _Groups(connection, name)
        self.transactions = [
            _Transaction(connection, f"{name}-{outcome}-{implicit}", outcome, implicit)
            for outcome in ("commit", "abort", "fence")
            for implicit in (False, True)
        ]

    def finish(self, connection):
        self.groups.check(connection)
        self.groups.reconcile(connection)
        for transaction in self.transactions:
            transaction.end(connection)
        self.check(connection)

    def check(self, connection):
        self.groups.check(connection)
        for transaction in self.transactions:
            transaction.check_ended(connection)


@case(brokers=("pelton",))
def to_apache_kafka_and_back(context):
    """Each broker ends the transactions and the rebalance that the other has begun, and sees what the other ended."""
    pelton = context.own(_LONG_SESSIONS | {_TIMEOUT_CHECK: 100})
    with Connection(pelton.port) as connection:
        connection.create_topic(_TOPIC, 2)
        of_pelton = _Work(connection, "pelton")
    pelton.stop()
    kafka = context.own_unstarted("kafka")
    kafka.start(_LONG_SESSIONS | {_TIMEOUT_CHECK: 3_600_000}, data_dir=pelton.data_dir)
    with Connection(kafka.port) as connection:
        of_pelton.finish(connection)
        of_kafka = _Work(connection, "kafka")
        abandoned = _abandon(connection)
    kafka.stop()
    with Connection(pelton.start().port) as connection:
        # No client has used a coordinator yet.
        await_that(lambda: not transactional.has_open_transaction(connection, abandoned), "the transaction hangs")
        expect_equal(transactional.read_committed(connection, abandoned), [], "records of the abandoned transaction")
        of_kafka.finish(connection)
        of_pelton.check(connection)


def _abandon(connection):
    """Opens a transaction whose producer never returns. Apache Kafka is configured not to check for timeouts."""
    topic_id = connection.create_topic("abandoned")
    producer = transactional.Producer(transactional.checked_calls(connection), "abandoned")
    producer.init(TransactionTimeoutMs=1)
    producer.produce("abandoned", 0)
    expect(transactional.has_open_transaction(connection, topic_id), "the abandoned transaction is not open")
    return topic_id


def _expect_levels(broker, transaction_version, group_version):
    """Checks the finalized levels, and that the broker behaves accordingly."""
    name = f"levels-{transaction_version}-{group_version}-{broker.pid}"
    with Connection(broker.port) as connection:

        def finalized():
            response = connection.call("ApiVersions", 4, {"ClientSoftwareName": "e2e", "ClientSoftwareVersion": "1"})
            levels = {row["Name"]: row["MaxVersionLevel"] for row in response["FinalizedFeatures"]}
            return tuple(levels.get(feature, 0) for feature in _FEATURES)

        await_equal(finalized, (transaction_version, group_version), "finalized levels")
        wait_for_coordinators(connection)
        joined = connection.call("ConsumerGroupHeartbeat", 1, _join_body(name))
        expect_equal(joined["ErrorCode"], 0 if group_version else _UNSUPPORTED_VERSION, "joining a consumer group")
        transactional.wait_for_transaction_coordinators(connection)
        topic_id = connection.create_topic(name)
        producer, implicit = (
            transactional.Producer(transactional.checked_calls(connection), name),
            transaction_version == 2,
        )
        producer.init()
        if not implicit:
            producer.add_partitions({name: [0]})
        producer.produce(name, 0, version=12 if implicit else 11)
        producer.end(True, 5 if implicit else 4)
        await_equal(lambda: transactional.read_committed(connection, topic_id), [(None, b"v")], "committed records")
        # Level 0 keeps the state readable for brokers that do not know flexible versions.
        versions = {version for key, version in _state_records(connection) if key.endswith(name.encode())}
        expect_equal(versions, {min(transaction_version, 1)}, "versions of the records in __transaction_state")


def _state_records(connection):
    topic = connection.call("Metadata", 12, {"Topics": [{"Name": "__transaction_state"}]})["Topics"][0]
    for partition in topic["Partitions"]:
        for batch in connection.read_log(topic["TopicId"], partition["PartitionIndex"]):
            yield from ((record[3], int.from_bytes(record[4][:2], "big")) for record in batch["records"])


@case(brokers=("pelton",))
def features_of_an_earlier_directory(context):
    """Both features are on in a directory without their records. Levels that kafka-features.sh sets are stored."""
    broker = context.own_unstarted()
    with tarfile.open(ARCHIVES / "0ab409d" / "clean.tar.xz") as files:
        files.extractall(broker.work_dir)
    broker.start(context.overrides)
    _expect_levels(broker, 2, 1)
    described = tool(broker, "kafka-features", "describe")
    for feature, level in zip(_FEATURES, (2, 1), strict=True):
        expect(re.search(rf"Feature: {feature}\s.*FinalizedVersionLevel: {level}\s", described), described)
    tool(broker, "kafka-features", "disable", "--feature", "transaction.version", "--feature", "group.version")
    _expect_levels(broker, 0, 0)
    broker.kill9()
    _expect_levels(broker.start(), 0, 0)
    tool(broker, "kafka-features", "upgrade", "--feature", "transaction.version=1", "--feature", "group.version=1")
    _expect_levels(broker, 1, 1)


@case(brokers=("pelton",))
def features_of_a_new_directory(context):
    """pelton.format.features applies when the directory is formatted, and not later."""
    broker = context.own({"pelton.format.features": "transaction.version=1,group.version=0"})
    _expect_levels(broker, 1, 0)
    broker.stop()
    _expect_levels(broker.start({"pelton.format.features": "transaction.version=2,group.version=1"}), 1, 0)
