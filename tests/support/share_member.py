"""A member of a share group on a raw connection.

configure_group(connection, "workers", {"share.auto.offset.reset": "earliest"})
member = ShareMember(connection, "workers").join("jobs")
first, *_ = member.receive(topic_id, 3)
expect_equal(member.acknowledge(topic_id, [(first.offset, first.offset, ACCEPT)]), 0, "error code")
"""

import base64
import uuid
from typing import NamedTuple

from tests.e2e.case import expect
from tests.support.hand_made import CONTROL
from tests.support.transactional import NOT_READY, call_when_ready, error_codes, retry, whole_batches

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
GROUP_RESOURCE = 32
# With these broker settings, the heartbeat after a change returns the new assignment.
QUICK_ASSIGNMENT = {"group.share.assignment.interval.ms": 0, "group.share.assignor.offload.enable": "false"}
FROM_THE_START = {"share.auto.offset.reset": "earliest"}


class Delivery(NamedTuple):
    offset: int
    delivery_count: int
    value: bytes


def configure_group(connection, group, configs):
    """Sets a group's configuration, and waits until the connection's broker shows it."""
    rows = [{"Name": key, "ConfigOperation": 0, "Value": str(value)} for key, value in configs.items()]
    resource = {"ResourceType": GROUP_RESOURCE, "ResourceName": group}
    response = connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource | {"Configs": rows}]})
    expect(not error_codes(response), f"configuring {group}: {response}")

    def shown():
        body = {"Resources": [resource | {"ConfigurationKeys": list(configs)}]}
        return {
            row["Name"]: row["Value"] for row in connection.call("DescribeConfigs", 4, body)["Results"][0]["Configs"]
        }

    wanted = {row["Name"]: row["Value"] for row in rows}
    expect(retry(shown, wanted.__eq__) == wanted, f"the broker does not show the configuration of {group}")


def progress(connection, group, topic, partition=0):
    """Returns the start offset and the lag of a share partition. The connection is to the group's coordinator."""
    body = {"Groups": [{"GroupId": group, "Topics": [{"TopicName": topic, "Partitions": [partition]}]}]}
    response = call_when_ready(connection, "DescribeShareGroupOffsets", 1, body)
    expect(not error_codes(response), f"the offsets of {group}: {response}")
    row = response["Groups"][0]["Topics"][0]["Partitions"][0]
    return row["StartOffset"], row["Lag"]


def lag(connection, group, topic, partition=0):
    """Returns the number of unfinished records. Unlike the stored start offset, it is exact after each write."""
    return progress(connection, group, topic, partition)[1]


def deliveries(response):
    """Returns the acquired records of a ShareFetch response, without transaction markers."""
    return [
        Delivery(batch["base"] + record[0], acquired["DeliveryCount"], record[4])
        for topic in response["Responses"]
        for row in topic["Partitions"]
        for batch in whole_batches(row["Records"] or b"")
        if not batch["attributes"] & CONTROL
        for record in batch["records"]
        for acquired in row["AcquiredRecords"]
        if acquired["FirstOffset"] <= batch["base"] + record[0] <= acquired["LastOffset"]
    ]


def dead_letters(connection, topic_id):
    """Returns the original offset and the value of each record in partition 0 of a dead-letter topic."""
    return [
        (int(dict(record[5])[b"__dlq.errors.offset"]), record[4])
        for batch in connection.read_log(topic_id)
        for record in batch["records"]
    ]


class ShareMember:
    """Tracks the member epoch and the epoch of one share session. It sends heartbeats only when asked to.

    Acknowledgements are (first offset, last offset, type or list of types). Keyword arguments replace request
    fields."""

    def __init__(self, connection, group):
        self.connection, self.group = connection, group
        self.id = base64.urlsafe_b64encode(uuid.uuid4().bytes).rstrip(b"=").decode()
        self.epoch = self.session_epoch = 0
        self.assignment = []

    def heartbeat(self, coordinator=None, **fields):
        """`coordinator` is a connection, if the group's coordinator is not the broker that the member fetches from."""
        body = {"GroupId": self.group, "MemberId": self.id, "MemberEpoch": self.epoch}
        response = call_when_ready(coordinator or self.connection, "ShareGroupHeartbeat", 1, body | fields)
        if response["ErrorCode"] == 0:
            self.epoch = response["MemberEpoch"]
        if response["Assignment"] is not None:
            self.assignment = response["Assignment"]["TopicPartitions"]
        return response

    def join(self, *topics, coordinator=None):
        """Subscribes to the topics, and waits until the member has partitions of each."""
        call_when_ready(coordinator or self.connection, "FindCoordinator", 6, {"CoordinatorKeys": [self.group]})
        response = retry(
            lambda: self.heartbeat(coordinator, SubscribedTopicNames=list(topics)),
            lambda response: response["ErrorCode"] or len(self.assignment) == len(topics),
        )
        expect(response["ErrorCode"] == 0 and self.assignment, f"joining {self.group}: {response}")
        return self

    def await_partition(self, partition, coordinator=None):
        """Sends heartbeats until the member has this partition of its only topic."""

        def assigned(_):
            return any(partition in topic["Partitions"] for topic in self.assignment)

        response = retry(lambda: self.heartbeat(coordinator), assigned)
        expect(assigned(response), f"{self.group} has not assigned partition {partition}: {response}")
        return self

    def reconnect(self, connection):
        """Continues on another connection, on which the next fetch opens a new session."""
        self.connection, self.session_epoch = connection, 0
        return self

    def fetch(self, topic_id, acknowledgements=(), partition=0, **fields):
        """Sends one ShareFetch, which does not wait unless MaxWaitMs is given. Returns the response."""
        limits = {"MaxWaitMs": 0, "MinBytes": 1, "MaxBytes": 1 << 24, "MaxRecords": 500, "BatchSize": 500}
        return self._call("ShareFetch", topic_id, partition, acknowledgements, limits | fields)

    def receive(self, topic_id, count, partition=0, **fields):
        """Fetches until at least `count` records have arrived. Returns them in the order of their offsets."""
        received = []

        def fetch():
            response = self.fetch(topic_id, (), partition, **{"MaxWaitMs": 200} | fields)
            expect(error_codes(response) <= NOT_READY, f"ShareFetch of {self.group}: {response!r:.1000}")
            received.extend(deliveries(response))

        retry(fetch, lambda _: len(received) >= count)
        expect(len(received) >= count, f"{self.group} received {len(received)} of {count} records: {received!r:.1000}")
        return sorted(received)

    def acknowledge(self, topic_id, acknowledgements, partition=0, **fields):
        """Returns the error code of the request, or else of the partition."""
        response = self._call("ShareAcknowledge", topic_id, partition, acknowledgements, fields)
        return response["ErrorCode"] or response["Responses"][0]["Partitions"][0]["ErrorCode"]

    def close_session(self):
        """Releases the records that the member holds. Returns the error code."""
        body = {"GroupId": self.group, "MemberId": self.id, "ShareSessionEpoch": -1}
        self.session_epoch = 0
        return self.connection.call("ShareAcknowledge", 2, body)["ErrorCode"]

    def _call(self, api, topic_id, partition, acknowledgements, fields):
        batches = [
            {
                "FirstOffset": first,
                "LastOffset": last,
                "AcknowledgeTypes": types if isinstance(types, list) else [types],
            }
            for first, last, types in acknowledgements
        ]
        rows = [{"PartitionIndex": partition, "AcknowledgementBatches": batches}]
        body = {"GroupId": self.group, "MemberId": self.id, "ShareSessionEpoch": self.session_epoch}
        response = self.connection.call(api, 2, body | {"Topics": [{"TopicId": topic_id, "Partitions": rows}]} | fields)
        if response["ErrorCode"] == 0:
            self.session_epoch += 1
        return response
