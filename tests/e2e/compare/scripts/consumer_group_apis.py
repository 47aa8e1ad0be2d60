"""The other group APIs on groups of the consumer protocol, group configs, and migration between the protocols."""

import struct

from tests.e2e.compare import coordinators
from tests.e2e.compare.coordinators import Consumer, describe_group
from tests.e2e.compare.group_members import Member, subscription

OVERRIDES = coordinators.OVERRIDES
_TOPIC, _OTHER = "apis", "apis-other"
_GROUP_RESOURCE = 32


def run(s):
    topic_id = s.topic(_TOPIC, 2)
    s.topic(_OTHER)
    member = Consumer(s, "apis-group", "one", [_TOPIC], InstanceId="instance")
    member.join()
    _offsets(s, member, topic_id)
    _administration(s, member)
    _configs(s)
    _migration(s)
    _empty_groups(s)


def _commit(s, label, group, version=9, topic=_TOPIC, **fields):
    rows = [{"PartitionIndex": 0, "CommittedOffset": version}]
    topics = [{"TopicId" if isinstance(topic, bytes) else "Name": topic, "Partitions": rows}]
    s.call(f"commit {label}", "OffsetCommit", version, {"GroupId": group, "Topics": topics} | fields)


def _offsets(s, member, topic_id):
    joined_epoch = member.epoch
    member.heartbeat("subscribes to more", SubscribedTopicNames=[_TOPIC, _OTHER])
    for label, member_id, epoch in (
        ("current epoch", member.id, member.epoch),
        ("epoch of the assignment", member.id, joined_epoch),
        ("older epoch", member.id, joined_epoch - 1),
        ("future epoch", member.id, member.epoch + 1),
        ("no epoch", member.id, -1),
        ("unknown member", "unknown", member.epoch),
        ("no member", "", -1),
    ):
        for version, topic in ((8, _TOPIC), (9, _TOPIC), (9, _OTHER), (10, topic_id)):
            suffix = " of the later topic" if topic == _OTHER else ""
            _commit(
                s, label + suffix, member.group, version, topic, MemberId=member_id, GenerationIdOrMemberEpoch=epoch
            )
        for version in (9, 10):
            group = {"GroupId": member.group, "MemberId": member_id or None, "MemberEpoch": epoch, "Topics": None}
            s.call(f"fetch {label}", "OffsetFetch", version, {"Groups": [group]})
    s.call("fetch without member fields", "OffsetFetch", 7, {"GroupId": member.group, "Topics": None})
    member.heartbeat("subscribes to less", SubscribedTopicNames=[_TOPIC])
    member.acknowledge()
    topics = [{"Name": name, "Partitions": [{"PartitionIndex": 0}]} for name in (_TOPIC, _OTHER)]
    s.call("delete offsets", "OffsetDelete", 0, {"GroupId": member.group, "Topics": topics})


def _list(s, label, version=5, **filters):
    response = s.main.call("ListGroups", version, filters)
    # Other scripts use the same brokers.
    rows = [row for row in response["Groups"] if row["GroupId"].startswith("apis-")]
    s.record(f"list {label}", "ListGroups", version, response | {"Groups": rows})


def _administration(s, member):
    group = member.group
    for version in range(6):
        _list(s, "all", version)
    for types in (["consumer"], ["Classic"], ["CONSUMER", "unknown"]):
        _list(s, f"types {types}", TypesFilter=types)
    for states in (["stable"], ["Reconciling", "Assigning"]):
        _list(s, f"states {states}", StatesFilter=states)
    for version in (0, 5, 6):
        s.call("classic describe", "DescribeGroups", version, {"Groups": [group]})
    identity = {"GroupId": group, "MemberId": member.id, "GenerationId": member.epoch}
    s.call("classic heartbeat", "Heartbeat", 4, identity)
    s.call("classic sync", "SyncGroup", 3, identity)
    s.call("delete with a member", "DeleteGroups", 2, {"GroupsNames": [group]})
    for label, leaving in (
        ("an unknown member", {"MemberId": "unknown"}),
        ("an unknown instance", {"GroupInstanceId": "unknown"}),
        ("another member of the instance", {"MemberId": "unknown", "GroupInstanceId": "instance"}),
        ("the instance", {"GroupInstanceId": "instance"}),
    ):
        s.call(f"remove {label}", "LeaveGroup", 5, {"GroupId": group, "Members": [leaving]})
    member.heartbeat("was removed")
    _commit(s, "to the empty group", group)
    _list(s, "empty")
    s.call("delete", "DeleteGroups", 2, {"GroupsNames": [group]})
    describe_group(s, group, "deleted")
    s.call("fetch after the deletion", "OffsetFetch", 7, {"GroupId": group, "Topics": None})


def _configs(s):
    member = Consumer(s, "configured", "one", [_TOPIC])
    member.join()
    for name, value in (
        ("consumer.heartbeat.interval.ms", "1"),
        ("consumer.session.timeout.ms", "1"),
        ("consumer.session.timeout.ms", "50000"),
        ("consumer.heartbeat.interval.ms", "7000"),
    ):
        configs = [{"Name": name, "Value": value}]
        resource = {"ResourceType": _GROUP_RESOURCE, "ResourceName": member.group, "Configs": configs}
        s.call(f"set {name}={value}", "IncrementalAlterConfigs", 1, {"Resources": [resource]})
    s.note("configured interval", member.poll_until(lambda response: response["HeartbeatIntervalMs"] == 7000))


def _classic(s, group, name, **options):
    return Member(s, group, name, **{"protocols": [("range", subscription(_TOPIC))], "session": 60000} | options)


def _assignment(*partitions):
    topic = struct.pack(">h", len(_TOPIC)) + _TOPIC.encode()
    return struct.pack(">hi", 1, 1) + topic + struct.pack(f">i{len(partitions)}ii", len(partitions), *partitions, -1)


def _migration(s):
    # Static members are assigned in the order of their instance ids, which are the same on both brokers.
    group = "apis-migration"
    classic = _classic(s, group, "classic", instance="a")
    consumer = Consumer(s, group, "consumer", [_TOPIC], InstanceId="b")
    classic.join()
    classic.sync([(classic, _assignment(0, 1))])
    describe_group(s, group, "classic")
    consumer.join("upgrades the group")
    describe_group(s, group, "upgraded")
    _list(s, "upgraded")
    classic.heartbeat("must rejoin")
    classic.commit("commits before it rejoins", _TOPIC, 1, version=8)
    classic.join("rejoins")
    classic.sync(label="gets its share")
    classic.heartbeat("is stable")
    classic.heartbeat("uses a wrong generation", GenerationId=99)
    classic.commit("commits with a wrong generation", _TOPIC, 2, GenerationIdOrMemberEpoch=99)
    consumer.heartbeat("gets its share")
    describe_group(s, group, "mixed")
    _classic(s, group, "other type", instance="c", type="connect").join()
    _classic(s, group, "other protocol", instance="c", protocols=[("sticky", subscription(_TOPIC))]).join()
    consumer.leave("downgrades the group", InstanceId="b")
    describe_group(s, group, "downgraded")
    _list(s, "downgraded")
    classic.heartbeat("must rejoin after the downgrade")
    classic.join("rejoins the classic group")
    classic.leave()


def _empty_groups(s):
    """An empty group takes the protocol of its next member and keeps its offsets."""
    group = "apis-empty"
    _commit(s, "without a group", group)
    consumer, classic = Consumer(s, group, "consumer", [_TOPIC]), _classic(s, group, "classic")
    consumer.join()
    consumer.leave()
    classic.join("joins the empty consumer group")
    classic.sync([(classic, b"not an assignment")])
    consumer.join("cannot upgrade a malformed assignment")
    classic.leave()
    consumer.join("joins the empty classic group")
    s.call("offsets after the conversions", "OffsetFetch", 7, {"GroupId": group, "Topics": None})
    worker = _classic(s, "apis-connect", "worker", type="connect")
    worker.join()
    worker.sync([(worker, b"tasks")])
    Consumer(s, worker.group, "consumer", [_TOPIC]).join("cannot upgrade another protocol type")
