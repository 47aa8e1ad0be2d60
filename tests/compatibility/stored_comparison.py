"""Compares everything that a broker serves with a StoredState. The comparison changes nothing in the broker."""

import struct

from tests.compatibility import (
    stored_security,
    stored_share_groups,
    stored_streams_groups,
    stored_tiering,
    stored_transactions,
)
from tests.compatibility.stored_state import await_coordinator, expect_success
from tests.e2e.case import expect, expect_equal
from tests.support import kafka_codec

_EARLIEST, _LATEST = -2, -1
_OFFSET_OUT_OF_RANGE, _OUT_OF_ORDER_SEQUENCE_NUMBER = 1, 45
# DescribeConfigs reports these sources for dynamic values, by "<resource type>/<resource name>" or by type alone.
_DYNAMIC_SOURCES = {"2": 1, "4": 2, "4/": 3, "16": 7, "32": 8}


def compare(connection, state, node_id=1, unknown_keys=()):
    """The broker need not describe the stored configuration keys in `unknown_keys`."""
    _compare_topics(connection, state)
    _compare_configs(connection, state, node_id, unknown_keys)
    for topic, stored in state.topics.items():
        if "local_start" in stored["partitions"][0]:
            stored_tiering.await_remote_records(connection, state, topic)
        for partition in range(len(stored["partitions"])):
            _compare_partition(connection, state, topic, partition)
            _compare_leader_epochs(connection, state, topic, partition)
    _compare_groups(connection, state)
    _compare_producers(connection, state)
    stored_transactions.compare(connection, state)
    stored_security.compare(connection, state)


def compacted_records(log):
    """Returns the newest record of each key that was written to a partition, in the order of their offsets."""
    written = records_of(kafka_codec.read_batch(bytes.fromhex(batch)) for batch in log["batches"])
    return sorted({record[2]: record for record in written}.values())


def records_of(batches):
    """Returns (offset, timestamp, key, value, headers) of each record of decoded batches."""
    records = []
    for batch in batches:
        expect(batch["crc"], f"the batch at offset {batch['base']} has a wrong CRC")
        for offset_delta, timestamp_delta, _, *content in batch["records"]:
            records.append((batch["base"] + offset_delta, batch["base timestamp"] + timestamp_delta, *content))
    return records


def _compare_topics(connection, state):
    response = connection.call("Metadata", 12, {"Topics": None})
    expect_equal(response["ClusterId"], state.cluster_id, "cluster id")
    rows = (row for row in response["Topics"] if not row["IsInternal"] and row["Name"] != "__remote_log_metadata")
    served = {row["Name"]: (row["TopicId"].hex(), len(row["Partitions"])) for row in rows}
    written = {name: (topic["id"], len(topic["partitions"])) for name, topic in state.topics.items()}
    expect_equal(served, written, "topic ids and partition counts")


def _compare_configs(connection, state, node_id, unknown_keys):
    for resource, written in state.configs.items():
        resource_type, name = resource.split("/")
        if resource_type == "4" and name not in ("", str(node_id)):  # A broker describes only its own settings.
            continue
        request = {"Resources": [{"ResourceType": int(resource_type), "ResourceName": name, "ConfigurationKeys": None}]}
        result = expect_success(connection.call("DescribeConfigs", 4, request)["Results"][0], f"configs of {resource}")
        source = _DYNAMIC_SOURCES.get(resource, _DYNAMIC_SOURCES[resource_type])
        served = {row["Name"]: row["Value"] for row in result["Configs"] if row["ConfigSource"] == source}
        served, written = ({key: each[key] for key in each if key not in unknown_keys} for each in (served, written))
        expect_equal(served, written, f"dynamic configuration of {resource}")


def _compare_partition(connection, state, topic, partition):
    log, topic_id, name = state.topics[topic]["partitions"][partition], state.topic_id(topic), f"{topic}-{partition}"

    def list_offset(timestamp):
        topics = [{"Name": topic, "Partitions": [{"PartitionIndex": partition, "Timestamp": timestamp}]}]
        response = connection.call("ListOffsets", 7, {"ReplicaId": -1, "Topics": topics})
        return expect_success(response["Topics"][0]["Partitions"][0], f"ListOffsets of {name}")["Offset"]

    expect_equal((list_offset(_EARLIEST), list_offset(_LATEST)), (log["start"], log["end"]), f"offsets of {name}")
    if state.is_compacted(topic) and log["start"] == 0:  # A restored one starts later, and has only unique keys.
        expect_equal(records_of(connection.read_log(topic_id, partition)), compacted_records(log), f"records of {name}")
        return
    if log["start"] > 0:
        response = connection.fetch(topic_id, partition, log["start"] - 1, max_wait=0)
        expect_equal(response["ErrorCode"], _OFFSET_OUT_OF_RANGE, f"error code of a fetch before the start of {name}")
    # Looking up every batch by offset and by timestamp exercises the stored indexes too.
    for batch in map(bytes.fromhex, log["batches"]):
        base_offset, last_delta, last_timestamp = struct.unpack_from(">q15xi8xq", batch)
        last_offset = base_offset + last_delta
        if last_offset < log["start"]:
            continue
        response = expect_success(connection.fetch(topic_id, partition, last_offset, max_wait=0), f"Fetch of {name}")
        expect_equal(response["Records"][: len(batch)], batch, f"batch at offset {base_offset} of {name}")
        expect_equal(list_offset(last_timestamp), last_offset, f"offset of timestamp {last_timestamp} in {name}")


def _compare_leader_epochs(connection, state, topic, partition):
    """A follower and a consumer find the end of each epoch by these responses."""
    log = state.topics[topic]["partitions"][partition]
    if "aborted" in log:  # A transaction marker can start an epoch, and the state does not list markers.
        return
    headers = [struct.unpack_from(">q4xi", bytes.fromhex(batch)) for batch in log["batches"]]
    for epoch in {epoch for offset, epoch in headers if offset >= log["start"]}:
        end = next((offset for offset, later in headers if later > epoch), log["end"])
        topics = [{"Topic": topic, "Partitions": [{"Partition": partition, "LeaderEpoch": epoch}]}]
        row = connection.call("OffsetForLeaderEpoch", 4, {"Topics": topics})["Topics"][0]["Partitions"][0]
        expect_equal((row["LeaderEpoch"], row["EndOffset"]), (epoch, end), f"end of an epoch in {topic}-{partition}")


def _compare_groups(connection, state):
    group_ids = sorted([*state.groups, *state.share_groups])
    for group_id in group_ids:
        await_coordinator(connection, group_id)
    listed = connection.call("ListGroups", 4, {})["Groups"]
    expect_equal(sorted(row["GroupId"] for row in listed), group_ids, "groups")
    for group_id in state.share_groups:
        stored_share_groups.compare(connection, state, group_id)
    for group_id, group in state.groups.items():
        if "subscription" in group:
            _compare_consumer_group(connection, state, group_id)
        elif "topology" in group:
            stored_streams_groups.compare(connection, group_id, group)
        else:
            _compare_classic_group(connection, group_id, group)
        fetched = connection.call("OffsetFetch", 7, {"GroupId": group_id, "Topics": None})
        offsets = {}
        for topic in fetched["Topics"]:
            for row in topic["Partitions"]:
                committed = [row["CommittedOffset"], row["CommittedLeaderEpoch"], row["Metadata"]]
                offsets[f"{topic['Name']}/{row['PartitionIndex']}"] = committed
        expect_equal(offsets, group["offsets"], f"committed offsets of {group_id}")


def _compare_classic_group(connection, group_id, group):
    described = connection.call("DescribeGroups", 5, {"Groups": [group_id]})["Groups"][0]
    members = [
        {
            "id": row["MemberId"],
            "instance_id": row["GroupInstanceId"],
            "client_id": row["ClientId"],
            "protocol": described["ProtocolData"],
            "metadata": row["MemberMetadata"].hex(),
            "assignment": row["MemberAssignment"].hex(),
        }
        for row in described["Members"]
    ]
    member = group["member"]
    expect_equal(members, [member] if member else [], f"members of {group_id}")
    expect_equal(described["GroupState"], "Stable" if member else "Empty", f"state of {group_id}")
    expect_equal(described["ProtocolType"], group["protocol_type"], f"protocol type of {group_id}")


def _compare_consumer_group(connection, state, group_id):
    group = state.groups[group_id]
    described = connection.call("ConsumerGroupDescribe", 1, {"GroupIds": [group_id]})["Groups"][0]
    expect_equal((described["GroupState"], len(described["Members"])), ("Stable", 1), f"state and size of {group_id}")
    (row,) = described["Members"]
    member = {"id": row["MemberId"], "instance_id": row["InstanceId"], "client_id": row["ClientId"]}
    expect_equal((member, row["MemberEpoch"]), (group["member"], group["generation"]), f"member of {group_id}")
    for field, value in group["subscription"].items():
        expect_equal(row[field] or None, value or None, f"{field} in {group_id}")
    partitions = list(range(len(state.topics[group["topic"]]["partitions"])))
    for field in ("Assignment", "TargetAssignment"):
        assigned = [(each["TopicName"], sorted(each["Partitions"])) for each in row[field]["TopicPartitions"]]
        expect_equal(assigned, [(group["topic"], partitions)], f"{field} in {group_id}")


def _compare_producers(connection, state):
    for producer in state.producers:
        if not producer["batches"]:
            continue
        name, topic_id = f"producer {producer['id']}", state.topic_id(producer["topic"])
        request = {"Topics": [{"Name": producer["topic"], "PartitionIndexes": [0]}]}
        active = connection.call("DescribeProducers", 0, request)["Topics"][0]["Partitions"][0]["ActiveProducers"]
        served = [(row["ProducerEpoch"], row["LastSequence"]) for row in active if row["ProducerId"] == producer["id"]]
        expect_equal(served, [(producer["epoch"], producer["next_sequence"] - 1)], f"epoch and sequence of {name}")

        # A producer snapshot holds only the last batch, so earlier duplicates need not be recognised after a restart.
        base_offset, batch = producer["batches"][-1]
        response = connection.produce(topic_id, 0, bytes.fromhex(batch))
        expect_equal((response["ErrorCode"], response["BaseOffset"]), (0, base_offset), f"duplicate batch of {name}")

        identity = {"producer_id": producer["id"], "producer_epoch": producer["epoch"]}
        gap = kafka_codec.batch([(None, b"gap")], sequence=producer["next_sequence"] + 1, **identity)
        response = connection.produce(topic_id, 0, gap)
        expect_equal(response["ErrorCode"], _OUT_OF_ORDER_SEQUENCE_NUMBER, f"error code of a sequence gap of {name}")
