"""The state that a data directory must hold, and a client that records it while writing it.

The state is derived from the requests that were sent and from the ids and offsets that were acknowledged. It is never
read back from the broker. It is saved as JSON beside each data directory, so the format must stay readable: add fields
with defaults, and do not change the existing ones. Bytes are stored as hexadecimal strings.
"""

import dataclasses
import struct

from tests.e2e.case import await_equal, expect_equal
from tests.support import kafka_codec, transactional

TOPIC_RESOURCE = 2
_SET, _DELETE = 0, 1
# Records are dated 2020, so any dependence of retention on the current date shows at once.
_FIRST_TIMESTAMP_MS = 1_577_836_800_000


@dataclasses.dataclass
class StoredState:
    cluster_id: str
    # The static configuration that the directory is opened with.
    settings: dict
    # Name -> {"id", "partitions": [{"start", "end", "timestamp", "batches"}]}. "timestamp" is that of the last record.
    # A partition with transactions also has "aborted", the base offsets of the aborted batches.
    # A tiered partition also has "local_start", below which the records are only in the object store.
    topics: dict = dataclasses.field(default_factory=dict)
    # "<resource type>/<resource name>" -> {key: value} of the dynamic configuration.
    configs: dict = dataclasses.field(default_factory=dict)
    # Group id -> {"protocol_type", "generation", "member", "offsets": {"<topic>/<partition>": [offset, epoch, text]}}.
    # A group of the consumer protocol also has "topic" and "subscription", and its "generation" is the member's epoch.
    # A streams group also has "topology", "tasks" and the member's "details", in the form of StreamsGroupHeartbeat.
    groups: dict = dataclasses.field(default_factory=dict)
    # [{"id", "epoch", "topic", "next_sequence", "batches": [[base offset, batch]]}]. Each writes to partition 0.
    producers: list = dataclasses.field(default_factory=list)
    # Transactional id -> {"id", "epoch", "version", "state", "sequences", "batches", "offsets"}. The open transaction
    # has [topic, base offset] in "batches" and [group, topic, offset] in "offsets". Only partition 0 is used.
    transactions: dict = dataclasses.field(default_factory=dict)
    # The elements of CreateAcls requests.
    acls: list = dataclasses.field(default_factory=list)
    # [{"name", "mechanism", "password", "iterations"}] of the SCRAM credentials.
    users: list = dataclasses.field(default_factory=list)
    # [[{entity type: name}, {key: value}]] of the client quotas.
    quotas: list = dataclasses.field(default_factory=list)
    # The path of a segment in the archive -> its synced size. A power loss leaves the other bytes only in a journal.
    synced_sizes: dict = dataclasses.field(default_factory=dict)
    # Group id -> {"topic", "member", "deliveries"}. That list has each offset's delivery count, or None once finished.
    share_groups: dict = dataclasses.field(default_factory=dict)
    # Token id -> fields of a DescribeDelegationToken response.
    tokens: dict = dataclasses.field(default_factory=dict)
    # The format version of the release that wrote the directory. Archives before version 4 do not record it.
    format_version: int = 0

    def topic_id(self, topic):
        return bytes.fromhex(self.topics[topic]["id"])

    def is_compacted(self, topic):
        return self.configs[f"{TOPIC_RESOURCE}/{topic}"].get("cleanup.policy") == "compact"


def expect_success(response, what):
    expect_equal(response["ErrorCode"], 0, f"error code of {what}")
    return response


def await_coordinator(connection, group_id):
    """Waits until the group's coordinator has loaded its partition. The first call creates __consumer_offsets."""

    def error_code():
        found = connection.call("FindCoordinator", 3, {"Key": group_id})
        return found["ErrorCode"] or connection.call("OffsetFetch", 7, {"GroupId": group_id})["ErrorCode"]

    await_equal(error_code, 0, f"error code of the coordinator of {group_id}")


class RecordingClient:
    """Each method changes the broker and makes the same change to the state.

    The broker of the connection must lead every partition. New partitions get the brokers in `replicas`."""

    def __init__(self, connection, state, replicas=(1,)):
        self.connection = connection
        self.state = state
        self._placement = {"BrokerIds": list(replicas)}

    def create_topic(self, topic, partitions=1, configs=None):
        request = {
            "Name": topic,
            "NumPartitions": -1,
            "ReplicationFactor": -1,
            "Assignments": [self._placement | {"PartitionIndex": index} for index in range(partitions)],
            "Configs": [{"Name": key, "Value": str(value)} for key, value in (configs or {}).items()],
        }
        response = self.connection.call("CreateTopics", 7, {"timeoutMs": 30_000, "Topics": [request]})
        topic_id = expect_success(response["Topics"][0], f"creating {topic}")["TopicId"]
        for partition in range(partitions):
            self.connection.wait_for_leader(topic_id, partition)
        self.state.topics[topic] = {"id": topic_id.hex(), "partitions": [_empty_log() for _ in range(partitions)]}
        self.state.configs[f"{TOPIC_RESOURCE}/{topic}"] = {key: str(value) for key, value in (configs or {}).items()}

    def add_partition(self, topic):
        partitions = self.state.topics[topic]["partitions"]
        topics = [{"Name": topic, "Count": len(partitions) + 1, "Assignments": [self._placement]}]
        request = {"Topics": topics, "TimeoutMs": 30_000}
        expect_success(self.connection.call("CreatePartitions", 3, request)["Results"][0], "CreatePartitions")
        self.connection.wait_for_leader(self.state.topic_id(topic), len(partitions))
        partitions.append(_empty_log())

    def delete_topic(self, topic):
        response = self.connection.call("DeleteTopics", 5, {"TopicNames": [topic], "TimeoutMs": 30_000})
        expect_success(response["Responses"][0], "DeleteTopics")
        del self.state.topics[topic], self.state.configs[f"{TOPIC_RESOURCE}/{topic}"]

    def set_config(self, resource_type, name, key, value):
        """A value of None deletes the key."""
        change = {"Name": key, "ConfigOperation": _DELETE if value is None else _SET, "Value": value}
        resource = {"ResourceType": resource_type, "ResourceName": name, "Configs": [change]}
        response = self.connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})
        expect_success(response["Responses"][0], f"setting {key}")
        configs = self.state.configs.setdefault(f"{resource_type}/{name}", {})
        if value is None:
            del configs[key]
        else:
            configs[key] = value

    def produce(self, topic, partition, records, timestamp=None, send=None, **batch_fields):
        """Appends one batch of (key, value, headers), 1 ms apart. Returns its base offset and the batch as sent.

        `send` replaces Connection.produce."""
        log = self.state.topics[topic]["partitions"][partition]
        first = timestamp or log["timestamp"] + 1000
        last = first + len(records) - 1
        encoded = [kafka_codec.record(n, key, value, n, headers) for n, (key, value, headers) in enumerate(records)]
        batch = kafka_codec.batch(encoded, timestamp=first, max_timestamp=last, **batch_fields)
        send = send or self.connection.produce
        response = expect_success(send(self.state.topic_id(topic), partition, batch), "Produce")
        base_offset = log["end"]
        expect_equal(response["BaseOffset"], base_offset, f"offset of a new batch in {topic}-{partition}")
        # The broker sets the base offset and the leader epoch and keeps all other bytes.
        stored = bytearray(batch)
        struct.pack_into(">q", stored, 0, base_offset)
        struct.pack_into(">i", stored, 12, self._leader_epoch(topic, partition))
        log["batches"].append(stored.hex())
        log.update(end=base_offset + len(records), timestamp=last)
        return base_offset, batch

    def delete_records(self, topic, partition, offset):
        topics = [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Offset": offset}]}]
        response = self.connection.call("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": 30_000})
        expect_success(response["Topics"][0]["Partitions"][0], "DeleteRecords")
        self.state.topics[topic]["partitions"][partition]["start"] = offset

    def new_producer(self, topic):
        response = transactional.call_when_ready(self.connection, "InitProducerId", 4, {"TransactionalId": None})
        expect_success(response, "InitProducerId")
        producer = {"id": response["ProducerId"], "epoch": 0, "topic": topic, "next_sequence": 0, "batches": []}
        self.state.producers.append(producer)
        return producer

    def produce_idempotently(self, producer, records, timestamp=None):
        identity = {"producer_id": producer["id"], "producer_epoch": producer["epoch"]}
        sequence = producer["next_sequence"]
        base_offset, batch = self.produce(producer["topic"], 0, records, timestamp, sequence=sequence, **identity)
        producer["next_sequence"] += len(records)
        producer["batches"].append([base_offset, batch.hex()])

    def join_group(self, group_id, instance_id=None):
        """Makes this client the only member of the group. Its session of 30 minutes starts again with the broker."""
        group = self._group(group_id)
        metadata, assignment = f"subscription of {group_id}".encode(), f"assignment of {group_id}".encode()
        identity = {"GroupId": group_id, "GroupInstanceId": instance_id}
        join = identity | {
            "SessionTimeoutMs": 1_800_000,
            "RebalanceTimeoutMs": 60_000,
            "ProtocolType": "consumer",
            "Protocols": [{"Name": "range", "Metadata": metadata}],
        }
        joined = self.connection.call("JoinGroup", 9, join)
        if instance_id is None:  # The first response only assigns the member id.
            joined = self.connection.call("JoinGroup", 9, join | {"MemberId": joined["MemberId"]})
        member_id, generation = expect_success(joined, "JoinGroup")["MemberId"], joined["GenerationId"]
        assignments = [{"MemberId": member_id, "Assignment": assignment}]
        sync = identity | {"GenerationId": generation, "MemberId": member_id, "Assignments": assignments}
        expect_success(self.connection.call("SyncGroup", 4, sync), "SyncGroup")
        member = {
            "id": member_id,
            "instance_id": instance_id,
            "client_id": self.connection.client_id,
            "protocol": "range",
            "metadata": metadata.hex(),
            "assignment": assignment.hex(),
        }
        group.update(protocol_type="consumer", generation=generation, member=member)

    def join_consumer_group(self, group_id, topic, instance_id=None, pattern=None):
        """Makes this client the only member of a group of the consumer protocol, with all partitions of the topic.

        The client subscribes to `pattern` instead of the name if one is given. It must match only this topic."""
        member = {"id": f"member-of-{group_id}", "instance_id": instance_id, "client_id": self.connection.client_id}
        subscription = {"SubscribedTopicNames": [] if pattern else [topic], "SubscribedTopicRegex": pattern}
        self._group(group_id).update(protocol_type="consumer", member=member, topic=topic, subscription=subscription)
        self.reconcile(group_id)

    def reconcile(self, group_id):
        """Sends heartbeats until the member of a consumer group has confirmed all partitions of its topic."""
        group = self.state.groups[group_id]
        member, topic = group["member"], group["topic"]
        partitions = list(range(len(self.state.topics[topic]["partitions"])))
        identity = {"GroupId": group_id, "MemberId": member["id"], "InstanceId": member["instance_id"]}
        request = identity | group["subscription"] | {"RebalanceTimeoutMs": 60_000}
        wanted = [(self.state.topic_id(topic), partitions)]
        confirmed = [{"TopicId": self.state.topic_id(topic), "Partitions": partitions}]

        def heartbeat(owned):
            body = request | {"MemberEpoch": group["generation"], "TopicPartitions": owned}
            response = expect_success(self.connection.call("ConsumerGroupHeartbeat", 1, body), "the heartbeat")
            group["generation"] = response["MemberEpoch"]
            rows = response["Assignment"]["TopicPartitions"] if response["Assignment"] else []
            return [(row["TopicId"], sorted(row["Partitions"])) for row in rows]

        owned = confirmed if group["generation"] else []
        await_equal(lambda: heartbeat(owned), wanted, f"assignment in {group_id}")
        heartbeat(confirmed)

    def leave_group(self, group_id):
        group = self.state.groups[group_id]
        request = {"GroupId": group_id, "MemberId": group["member"]["id"]}
        expect_success(self.connection.call("LeaveGroup", 2, request), "LeaveGroup")
        group["member"] = None

    def delete_group(self, group_id):
        await_coordinator(self.connection, group_id)
        response = self.connection.call("DeleteGroups", 2, {"GroupsNames": [group_id]})
        expect_success(response["Results"][0], "DeleteGroups")
        del self.state.groups[group_id]

    def commit(self, group_id, topic, partition, offset, metadata=""):
        """Commits as the group's member if it has one, which also verifies the member's id and generation."""
        group = self._group(group_id)
        epoch = self._leader_epoch(topic, partition)
        committed = {
            "PartitionIndex": partition,
            "CommittedOffset": offset,
            "CommittedLeaderEpoch": epoch,
            "CommittedMetadata": metadata,
        }
        request = {"GroupId": group_id, "Topics": [{"Name": topic, "Partitions": [committed]}]}
        if member := group["member"]:
            request["GenerationIdOrMemberEpoch"] = group["generation"]
            request |= {"MemberId": member["id"], "GroupInstanceId": member["instance_id"]}
        response = self.connection.call("OffsetCommit", 9, request)
        expect_success(response["Topics"][0]["Partitions"][0], f"OffsetCommit of {group_id}")
        group["offsets"][f"{topic}/{partition}"] = [offset, epoch, metadata]

    def _group(self, group_id):
        await_coordinator(self.connection, group_id)
        empty = {"protocol_type": "", "generation": 0, "member": None, "offsets": {}}
        return self.state.groups.setdefault(group_id, empty)

    def _leader_epoch(self, topic, partition):
        response = self.connection.call("Metadata", 12, {"Topics": [{"Name": topic}]})
        epochs = {row["PartitionIndex"]: row["LeaderEpoch"] for row in response["Topics"][0]["Partitions"]}
        return epochs[partition]


def _empty_log():
    return {"start": 0, "end": 0, "timestamp": _FIRST_TIMESTAMP_MS, "batches": []}
