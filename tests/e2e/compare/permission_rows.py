"""The requests of the `permissions` script. Every API that Pelton serves needs at least one row.

A request is sent in every version, without the fields that the version lacks. Where a request can hold several
resources, it names four: an existing and a missing one that permissions may cover, and two that they never cover."""

import base64
import dataclasses
from collections.abc import Callable

from tests.support import secured, streams_member
from tests.support.hand_made import TRANSACTIONAL
from tests.support.kafka_codec import batch

MISSING_IDS = {"m-missing": b"a missing topic!", "x-missing": b"another missing!"}
UNKNOWN_PRODUCER = {"ProducerId": 999_999, "ProducerEpoch": 0}
GROUPS = ("m-classic", "m-missing", "x-classic", "x-missing")
TRANSACTIONS = ("m-open", "m-missing", "x-open", "x-missing")
_TOPIC, _BROKER, _LOGGER, _METRICS, _GROUP = 2, 4, 8, 16, 32
_TOPIC_AUTHORIZATION_FAILED = 29


@dataclasses.dataclass
class Row:
    api: str
    variant: str
    body: dict
    since: int = 0  # The first version in which the body makes sense.
    scrub: Callable | None = None  # Returns what is comparable of a response.
    own_connection: bool = False  # The request changes the state of its connection.
    before: tuple | None = None  # The API, version and body of a request that prepares each use of the row.


def topics(ids, stem, **fields):
    """Returns the four topics under every name that requests have for the field."""
    return [
        {"Name": name, "Topic": name, "TopicId": (ids | MISSING_IDS)[name], **fields}
        for name in (f"m-{stem}", "m-missing", f"x-{stem}", "x-missing")
    ]


def _named(ids, stem, **fields):
    return [{"Name": topic["Name"], **fields} for topic in topics(ids, stem)]


def _by_id(ids, stem):
    return [{"Name": None, "TopicId": one} for one in (ids[f"m-{stem}"], ids[f"x-{stem}"], MISSING_IDS["m-missing"])]


def _error_only(response):
    return {"ErrorCode": response["ErrorCode"]}


def _log_dirs(response):
    return response | {"Results": len(response["Results"])}


def _quorum(response):
    return {"ErrorCode": response["ErrorCode"], "Topics": len(response["Topics"]), "Nodes": bool(response.get("Nodes"))}


def _data_rows(ids, now):
    def produce(**fields):
        rows = [{"Index": 0, "Records": batch([(None, b"v")], timestamp=now, **fields)}]
        return {"Acks": -1, "TimeoutMs": 10000, "TopicData": topics(ids, "written", PartitionData=rows)}

    transactional = produce(attributes=TRANSACTIONAL, producer_id=999_999, producer_epoch=0, sequence=0)
    yield Row("Produce", "plain", produce())
    yield Row("Produce", "transactional", transactional | {"TransactionalId": "m-missing"})
    yield Row("Produce", "transactional without an id", transactional)
    yield Row("Produce", "plain with an id", produce() | {"TransactionalId": "x-open"})
    for index in (0, 7):
        wanted = topics(ids, "read", Partitions=[{"Partition": index, "PartitionMaxBytes": 1000}])
        fetch = {"SessionEpoch": -1, "MaxBytes": 10000, "Topics": wanted}
        yield Row("Fetch", f"consumer of partition {index}", fetch)
        yield Row("Fetch", f"replica of partition {index}", fetch | {"ReplicaId": 2, "ReplicaState": {"ReplicaId": 2}})
    latest = {"PartitionIndex": 0, "Timestamp": -1}
    yield Row("ListOffsets", "", {"ReplicaId": -1, "Topics": topics(ids, "read", Partitions=[latest])})
    epochs = topics(ids, "read", Partitions=[{"Partition": 0, "LeaderEpoch": 0}])
    yield Row("OffsetForLeaderEpoch", "", {"ReplicaId": -1, "Topics": epochs})
    first = [{"PartitionIndex": 0, "Offset": 0}]
    yield Row("DeleteRecords", "", {"TimeoutMs": 10000, "Topics": topics(ids, "read", Partitions=first)})
    yield Row("DescribeProducers", "", {"Topics": topics(ids, "read", PartitionIndexes=[0])})


def _topic_rows(ids):
    operations = {"IncludeClusterAuthorizedOperations": True, "IncludeTopicAuthorizedOperations": True}
    no_creation = {"AllowAutoTopicCreation": False}
    yield Row("Metadata", "all", {"Topics": None}, since=1)
    yield Row("Metadata", "all with operations", {"Topics": None} | operations, since=8)
    named = [*_named(ids, "read"), {"Name": "__consumer_offsets"}, {"Name": "m-no name"}]
    yield Row("Metadata", "by name", {"Topics": named} | operations | no_creation, since=4)
    yield Row("Metadata", "by id", {"Topics": _by_id(ids, "read")} | operations, since=12)
    yield Row("DescribeTopicPartitions", "all", {"Topics": []})
    yield Row("DescribeTopicPartitions", "by name", {"Topics": named})
    yield Row("DescribeTopicPartitions", "one page", {"Topics": _named(ids, "read"), "ResponsePartitionLimit": 1})
    new = _named(ids, "read", NumPartitions=1, ReplicationFactor=1)
    yield Row("CreateTopics", "", {"Topics": new, "timeoutMs": 30000, "validateOnly": True}, scrub=_count_configs)
    more = _named(ids, "read", Count=5, Assignments=None)
    yield Row("CreatePartitions", "", {"Topics": more, "TimeoutMs": 30000, "ValidateOnly": True})
    elections = topics(ids, "read", Partitions=[0])
    yield Row("ElectLeaders", "", {"TopicPartitions": elections, "TimeoutMs": 30000})
    moves = _named(ids, "read", Partitions=[{"PartitionIndex": 0, "Replicas": None}])
    yield Row("AlterPartitionReassignments", "", {"Topics": moves, "TimeoutMs": 30000})
    listed = _named(ids, "read", PartitionIndexes=[0])
    yield Row("ListPartitionReassignments", "", {"Topics": listed, "TimeoutMs": 30000})


def _count_configs(response):
    for topic in response["Topics"]:
        if topic.get("Configs"):
            topic["Configs"] = len(topic["Configs"])
    return response


def deletion_rows(ids):
    """The script creates m-doomed again after a request has deleted it, and asks for new rows then."""
    named = _named(ids, "doomed")
    names = [topic["Name"] for topic in named]
    yield Row("DeleteTopics", "by name", {"Topics": named, "TopicNames": names, "TimeoutMs": 30000})
    yield Row("DeleteTopics", "by id", {"Topics": _by_id(ids, "doomed"), "TimeoutMs": 30000}, since=6)


def _member_rows():
    for group in GROUPS[:3]:
        member = {"GroupId": group, "MemberId": "unknown", "GenerationId": 1}
        protocol = {"ProtocolType": "consumer", "ProtocolName": "range", "Protocols": [{"Name": "range"}]}
        yield Row("JoinGroup", group, member | protocol | {"SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 30000})
        yield Row("SyncGroup", group, member | protocol)
        yield Row("Heartbeat", group, member)
        yield Row("LeaveGroup", group, member | {"Members": [{"MemberId": "unknown"}]})
    for group, topic in (("m-new", "m-read"), ("m-new", "x-read"), ("m-missing", "m-missing"), ("x-new", "m-read")):
        member = {"GroupId": group, "MemberId": "unknown", "MemberEpoch": 5, "SubscribedTopicNames": [topic]}
        yield Row("ConsumerGroupHeartbeat", f"{group} {topic}", member)
    operations = {"IncludeAuthorizedOperations": True}
    yield Row("DescribeGroups", "", {"Groups": list(GROUPS)} | operations)
    yield Row("ConsumerGroupDescribe", "", {"GroupIds": [*GROUPS, "m-new", "m-mixed", "x-new"]} | operations)
    yield Row("ListGroups", "", {})
    yield Row("DeleteGroups", "", {"GroupsNames": list(GROUPS)})
    for kind, keys in enumerate((GROUPS, TRANSACTIONS)):
        for key in keys[:2]:
            body = {"KeyType": kind, "Key": key, "CoordinatorKeys": list(keys)}
            yield Row("FindCoordinator", f"type {kind} {key}", body, since=kind)


def _offset_rows(ids):
    offsets = topics(ids, "read", Partitions=[{"PartitionIndex": 0, "CommittedOffset": 1, "CommittedMetadata": ""}])
    for group, generation in (("m-offsets", -1), ("m-missing", 5), ("x-offsets", -1)):
        yield Row("OffsetCommit", group, {"GroupId": group, "GenerationIdOrMemberEpoch": generation, "Topics": offsets})
        for variant, wanted in (("named", topics(ids, "read", PartitionIndexes=[0])), ("all", None)):
            fields = {"GroupId": group, "Topics": wanted}
            yield Row("OffsetFetch", f"{group} {variant}", fields | {"Groups": [fields]}, since=0 if wanted else 2)
        unused = _named(ids, "read", Partitions=[{"PartitionIndex": 1}])
        yield Row("OffsetDelete", group, {"GroupId": group, "Topics": unused})
        producer = {"TransactionalId": "m-missing", "GroupId": group} | UNKNOWN_PRODUCER
        yield Row("AddOffsetsToTxn", group, producer)
        yield Row("TxnOffsetCommit", group, producer | {"Topics": offsets})


def _group_outcomes(response):
    """The scripts about each type of group compare its description."""
    fields = ("GroupId", "ErrorCode", "AuthorizedOperations")
    rows = [{name: row[name] for name in fields} | {"Members": len(row["Members"])} for row in response["Groups"]]
    return {"Groups": rows}


def _without_denied_ids(response):
    """Apache Kafka reveals the id of a topic that the user may not read."""
    for topic in response["Responses"]:
        if topic["Partitions"][0]["ErrorCode"] == _TOPIC_AUTHORIZATION_FAILED:
            del topic["TopicId"]
    return response


def _share_group_rows(ids):
    for group, topic in (("m-share", "m-read"), ("m-share", "x-read"), ("x-share", "m-read")):
        member = {"GroupId": group, "MemberId": "unknown", "MemberEpoch": 5, "SubscribedTopicNames": [topic]}
        yield Row("ShareGroupHeartbeat", f"{group} {topic}", member)
    described = {"GroupIds": ["m-share", "m-share-mixed", "m-missing", "x-share"], "IncludeAuthorizedOperations": True}
    yield Row("ShareGroupDescribe", "", described, scrub=_group_outcomes)
    named = [{"TopicName": topic["Name"]} for topic in _named(ids, "read")]
    for variant, wanted in (("named", [topic | {"Partitions": [0]} for topic in named]), ("all", None)):
        groups = [{"GroupId": group, "Topics": wanted} for group in ("m-share-mixed", "x-share")]
        yield Row("DescribeShareGroupOffsets", variant, {"Groups": groups})
    offsets = [topic | {"Partitions": [{"PartitionIndex": 0, "StartOffset": 0}]} for topic in named]
    for group in ("m-share-idle", "x-share-idle"):
        yield Row("AlterShareGroupOffsets", group, {"GroupId": group, "Topics": offsets}, scrub=_without_denied_ids)
        yield Row("DeleteShareGroupOffsets", group, {"GroupId": group, "Topics": named})


def _share_delivery_rows(ids):
    def existing(**fields):
        """Apache Kafka's authorizer fails on an unknown topic id. The partition does not exist, so no response depends
        on how fast a share partition is loaded."""
        return topics(ids, "read", Partitions=[{"PartitionIndex": 7} | fields])[::2]

    accepted = [{"FirstOffset": 0, "LastOffset": 0, "AcknowledgeTypes": [1]}]
    for group in ("m-share", "x-share"):
        member = {"GroupId": group, "MemberId": "member", "MaxRecords": 1}
        yield Row("ShareFetch", group, member | {"Topics": existing()})
        body = member | {"ShareSessionEpoch": 1, "Topics": existing(AcknowledgementBatches=accepted)}
        for api in ("ShareFetch", "ShareAcknowledge"):
            yield Row(api, f"{group} acknowledging", body, before=("ShareFetch", 2, member))


def _share_state_rows():
    topic_id = MISSING_IDS["m-missing"]
    key = f"m-share:{base64.urlsafe_b64encode(topic_id).decode().rstrip('=')}:0"
    yield Row("FindCoordinator", "type 2", {"KeyType": 2, "CoordinatorKeys": [key]}, since=6)
    body = {"GroupId": "m-share", "Topics": [{"TopicId": topic_id, "Partitions": [{"Partition": 0}]}]}
    for verb in ("Initialize", "Read", "Write", "Delete"):
        yield Row(f"{verb}ShareGroupState", "", body)
    yield Row("ReadShareGroupStateSummary", "", body)


def _streams_group_rows():
    for group, topic in (("m-streams", "m-read"), ("m-streams", "x-read"), ("x-streams", "m-read")):
        member = {"GroupId": group, "MemberId": "unknown", "MemberEpoch": 5}
        yield Row("StreamsGroupHeartbeat", f"{group} {topic}", member | {"Topology": streams_member.topology([topic])})
    groups = ["m-streams", "m-streams-mixed", "m-missing", "x-streams"]
    described = {"GroupIds": groups, "IncludeAuthorizedOperations": True}
    yield Row("StreamsGroupDescribe", "", described, scrub=_group_outcomes)
    for group in ("m-streams", "x-streams"):
        yield Row("StreamsGroupTopologyDescriptionUpdate", group, {"GroupId": group, "MemberId": "unknown"})


def _transaction_rows(ids):
    for name in (None, "m-idle", "x-open"):
        yield Row("InitProducerId", str(name), {"TransactionalId": name, "TransactionTimeoutMs": 60000})
    yield Row("InitProducerId", "an epoch alone", {"TransactionalId": None, "ProducerEpoch": 1}, since=3)
    partitions = _named(ids, "read", Partitions=[0])
    for name in TRANSACTIONS[:3]:
        producer = {"TransactionalId": name} | UNKNOWN_PRODUCER
        yield Row("EndTxn", name, producer)
        for variant, added in (("one topic", partitions[:1]), ("four topics", partitions)):
            fields = producer | {"Topics": added}
            body = {f"V3AndBelow{key}": value for key, value in fields.items()} | {"Transactions": [fields]}
            yield Row("AddPartitionsToTxn", f"{name} {variant}", body)
    marked = _named(ids, "written", PartitionIndexes=[1])
    yield Row("WriteTxnMarkers", "", {"Markers": [UNKNOWN_PRODUCER | {"Topics": marked}]})
    yield Row("DescribeTransactions", "", {"TransactionalIds": list(TRANSACTIONS)})
    yield Row("ListTransactions", "", {})


def _config_rows():
    resources = [
        *((_TOPIC, name, "retention.ms", "100000") for name in ("m-read", "m-missing", "x-read", "x-missing")),
        *((_GROUP, name, "consumer.heartbeat.interval.ms", "6000") for name in GROUPS[:3]),
        (_BROKER, "1", "max.connections", "1000"),
        (_BROKER, "", "max.connections", "1000"),
        (_BROKER, "7", "max.connections", "1000"),
        (_LOGGER, "1", "kafka.request.logger", "WARN"),
        (_METRICS, "subscription", "interval.ms", "60000"),
    ]
    for kind, name, key, value in resources:
        resource = {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": [key]}
        change = {"Resources": [resource | {"Configs": [{"Name": key, "Value": value}]}], "ValidateOnly": True}
        yield Row("DescribeConfigs", f"type {kind} {name!r}", {"Resources": [resource]}, scrub=_described_keys)
        yield Row("AlterConfigs", f"type {kind} {name!r}", change)
        yield Row("IncrementalAlterConfigs", f"type {kind} {name!r}", change)
    yield Row("ListConfigResources", "", {"ResourceTypes": [_TOPIC, _GROUP]}, scrub=_sorted_resources)


def _sorted_resources(response):
    response["ConfigResources"].sort(key=str)
    return response


def _described_keys(response):
    for result in response["Results"]:
        result["Configs"] = [config["Name"] for config in result["Configs"]]
    return response


def _cluster_rows():
    yield Row("ApiVersions", "", {"ClientSoftwareName": "a", "ClientSoftwareVersion": "1"}, scrub=_error_only)
    yield Row("DescribeCluster", "", {"IncludeClusterAuthorizedOperations": True})
    elsewhere = [{"Path": "/no/such/directory", "Topics": [{"Name": "missing", "Partitions": [0]}]}]
    yield Row("AlterReplicaLogDirs", "", {"Dirs": elsewhere})
    yield Row("DescribeLogDirs", "", {"Topics": None}, scrub=_log_dirs)
    metadata = [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]
    yield Row("DescribeQuorum", "", {"Topics": metadata}, scrub=_quorum)
    unknown = [{"Feature": "no.such.feature", "MaxVersionLevel": 1}]
    yield Row("UpdateFeatures", "", {"FeatureUpdates": unknown, "timeoutMs": 30000})


def acl_filter(user):
    anything = {"ResourceTypeFilter": 1, "PatternTypeFilter": 1, "Operation": 1, "PermissionType": 1}
    return anything | {"ResourceNameFilter": None, "HostFilter": None, "PrincipalFilter": f"User:{user}"}


def _security_rows():
    yield Row("SaslHandshake", "", {"Mechanism": "PLAIN"}, own_connection=True)
    yield Row("SaslAuthenticate", "", {"AuthBytes": b"again"}, own_connection=True)
    yield Row("DescribeAcls", "", acl_filter("TOPIC.READ"))
    yield Row("CreateAcls", "", {"Creations": [secured.acl("other", "READ", "TOPIC", "m-missing")]})
    yield Row("DeleteAcls", "", {"Filters": [acl_filter("other"), acl_filter("missing")]})
    yield Row("DescribeClientQuotas", "", {"Components": [{"EntityType": "user", "Match": "missing"}]})
    quota = {
        "Entity": [{"EntityType": "user", "EntityName": "x"}],
        "Ops": [{"Key": "producer_byte_rate", "Value": 1e6}],
    }
    yield Row("AlterClientQuotas", "", {"Entries": [quota], "ValidateOnly": True})
    yield Row("DescribeUserScramCredentials", "", {"Users": [{"Name": "missing"}]})
    yield Row("AlterUserScramCredentials", "", {"Deletions": [{"Name": "missing", "Mechanism": 1}]})
    yield from token_rows()


def token_rows():
    yield Row("CreateDelegationToken", "own", {"OwnerPrincipalType": None, "OwnerPrincipalName": None})
    yield Row("CreateDelegationToken", "other", {"OwnerPrincipalType": "User", "OwnerPrincipalName": "x"}, since=3)
    yield Row("RenewDelegationToken", "", {"Hmac": b"unknown"})
    yield Row("ExpireDelegationToken", "", {"Hmac": b"unknown"})
    yield Row("DescribeDelegationToken", "", {"Owners": None})


def rows(ids, now):
    """Returns the rows that can be sent again and again. `ids` maps the names of topics to their ids."""
    return [
        *_data_rows(ids, now),
        *_topic_rows(ids),
        *_member_rows(),
        *_offset_rows(ids),
        *_share_group_rows(ids),
        *_share_delivery_rows(ids),
        *_share_state_rows(),
        *_streams_group_rows(),
        *_transaction_rows(ids),
        *_config_rows(),
        *_cluster_rows(),
        *_security_rows(),
    ]


def controller_rows():
    """Returns the rows for which a controller listener needs other permissions than a broker listener."""
    yield Row("DescribeCluster", "controller", {"EndpointType": 2, "IncludeClusterAuthorizedOperations": True}, since=1)
    logger = {"ResourceType": _LOGGER, "ResourceName": "1", "Configs": [{"Name": "root", "Value": "INFO"}]}
    yield Row("IncrementalAlterConfigs", "controller", {"Resources": [logger], "ValidateOnly": True})
