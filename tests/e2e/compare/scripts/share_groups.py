"""Share groups: membership, descriptions, the administration of offsets, and the other group APIs on such a group."""

from tests.e2e.compare import coordinators
from tests.e2e.compare.coordinators import sort_numbers
from tests.support import kafka_codec, transactional

OVERRIDES = coordinators.OVERRIDES
_GROUP, _TOPIC, _OTHER = "shares-group", "shares", "shares-other"


class _Member:
    def __init__(self, s, name):
        self.s, self.name, self.epoch = s, name, 0

    def _body(self, **fields):
        return {"GroupId": _GROUP, "MemberId": self.name, "MemberEpoch": self.epoch} | fields

    def _adopt(self, response):
        if sort_numbers(response)["ErrorCode"] == 0:
            self.epoch = response["MemberEpoch"]
        return response

    def heartbeat(self, label, **fields):
        return self._adopt(self.s.call(f"{self.name} {label}", "ShareGroupHeartbeat", 1, self._body(**fields)))

    def await_partitions(self):
        """Records the first response with partitions. The share coordinator takes some time to initialize them."""
        response = transactional.retry(
            lambda: self._adopt(self.s.main.call("ShareGroupHeartbeat", 1, self._body())),
            lambda response: response["Assignment"] and response["Assignment"]["TopicPartitions"],
            seconds=60,
        )
        self.s.record(f"{self.name} gets partitions", "ShareGroupHeartbeat", 1, response)


def run(s):
    topic_id = s.topic(_TOPIC, 2)
    s.topic(_OTHER)
    member = _Member(s, "one")
    _membership(s, member)
    _other_apis(s)
    _alter(s, "with a member", {_TOPIC: {0: 1}})
    _delete(s, "with a member", [_TOPIC])
    member.heartbeat("leaves", MemberEpoch=-1)
    _describe(s, "empty")
    _administration(s, topic_id)


def _describe(s, label, groups=(_GROUP,)):
    body = {"GroupIds": list(groups), "IncludeAuthorizedOperations": True}
    sort_numbers(s.call(f"describe {label}", "ShareGroupDescribe", 1, body))


def _membership(s, member):
    member.heartbeat("has no group", MemberEpoch=1)
    member.heartbeat("leaves no group", MemberEpoch=-1)
    for label, fields in (
        ("no group id", {"GroupId": ""}),
        ("no member id", {"MemberId": ""}),
        ("a long member id", {"MemberId": "x" * 37}),
        ("an empty rack", {"RackId": ""}),
        ("an invalid epoch", {"MemberEpoch": -2}),
        ("no topics", {"SubscribedTopicNames": []}),
    ):
        member.heartbeat(f"joins with {label}", **{"SubscribedTopicNames": [_TOPIC]} | fields)
    member.heartbeat("joins", SubscribedTopicNames=[_TOPIC], RackId="rack")
    member.await_partitions()
    member.heartbeat("is stable")
    for label, difference in (("the previous", -1), ("an old", -2), ("a future", 1)):
        member.heartbeat(f"uses {label} epoch", MemberEpoch=member.epoch + difference)
    member.heartbeat("joins again", MemberEpoch=0, SubscribedTopicNames=[_TOPIC])
    member.heartbeat("uses an unknown id", MemberId="unknown")
    second = _Member(s, "two")
    second.heartbeat("joins for a missing topic", SubscribedTopicNames=["shares-missing"])
    member.heartbeat("follows the epoch")
    second.heartbeat("leaves", MemberEpoch=-1)
    member.heartbeat("follows the epoch again")
    _describe(s, "stable", [_GROUP, "shares-unknown", ""])


def _other_apis(s):
    for filters in ({"TypesFilter": ["Share"]}, {"StatesFilter": ["stable"]}, {"TypesFilter": ["consumer"]}):
        response = s.main.call("ListGroups", 5, filters)
        rows = [row for row in response["Groups"] if row["GroupId"] == _GROUP]  # Other scripts use the same brokers.
        s.record(f"list {filters}", "ListGroups", 5, response | {"Groups": rows})
    topics = [{"Name": _TOPIC, "Partitions": [{"PartitionIndex": 0}]}]
    s.call("commit", "OffsetCommit", 9, {"GroupId": _GROUP, "Topics": topics})
    s.call("delete committed offsets", "OffsetDelete", 0, {"GroupId": _GROUP, "Topics": topics})
    for requested in (None, [{"Name": _TOPIC, "PartitionIndexes": [0]}]):
        s.call("fetch committed offsets", "OffsetFetch", 9, {"Groups": [{"GroupId": _GROUP, "Topics": requested}]})
    s.call("classic describe", "DescribeGroups", 6, {"Groups": [_GROUP]})
    s.call("consumer describe", "ConsumerGroupDescribe", 1, {"GroupIds": [_GROUP]})
    s.call("delete the group with a member", "DeleteGroups", 2, {"GroupsNames": [_GROUP]})

    s.call("create a classic group", "OffsetCommit", 9, {"GroupId": "shares-classic", "Topics": topics})
    _Member(s, "one").heartbeat("joins a classic group", GroupId="shares-classic", SubscribedTopicNames=[_TOPIC])
    _describe(s, "a classic group", ["shares-classic"])
    _alter(s, "of a classic group", {_TOPIC: {0: 1}}, "shares-classic")
    _delete(s, "of a classic group", [_TOPIC], "shares-classic")


def _offsets(s, label, topics=None, group=_GROUP):
    requested = topics and [{"TopicName": name, "Partitions": partitions} for name, partitions in topics.items()]
    for version in (0, 1):
        body = {"Groups": [{"GroupId": group, "Topics": requested}]}
        s.call(f"offsets {label}", "DescribeShareGroupOffsets", version, body)


def _alter(s, label, topics, group=_GROUP):
    requested = [
        {
            "TopicName": name,
            "Partitions": [{"PartitionIndex": index, "StartOffset": offset} for index, offset in offsets.items()],
        }
        for name, offsets in topics.items()
    ]
    s.call(f"alter offsets {label}", "AlterShareGroupOffsets", 0, {"GroupId": group, "Topics": requested})


def _delete(s, label, topics, group=_GROUP):
    body = {"GroupId": group, "Topics": [{"TopicName": name} for name in topics]}
    s.call(f"delete offsets {label}", "DeleteShareGroupOffsets", 0, body)


def _administration(s, topic_id):
    _offsets(s, "before any delivery")
    s.main.produce(topic_id, 0, kafka_codec.batch([(None, b"record")] * 5, timestamp=s.now))
    _alter(s, "of the empty group", {_TOPIC: {0: 2, 1: 0, 2: 0}, "shares-missing": {0: 0}})
    _offsets(s, "after the alteration")
    _offsets(s, "by name", {_TOPIC: [0], _OTHER: [0], "shares-missing": [0]})
    _offsets(s, "of an unknown group", group="shares-unknown")
    _alter(s, "without a group id", {_TOPIC: {0: 0}}, "")
    _delete(s, "without a group id", [_TOPIC], "")
    _delete(s, "of an unknown group", [_TOPIC], "shares-unknown")
    _delete(s, "of the empty group", [_TOPIC, _OTHER, "shares-missing"])
    _offsets(s, "after their deletion")
    _offsets(s, "by name after their deletion", {_TOPIC: [0]})

    _alter(s, "of a new group", {_TOPIC: {0: 1}}, "shares-new")
    _describe(s, "the new group", ["shares-new"])
    _offsets(s, "of the new group", {_TOPIC: [0]}, "shares-new")
    s.call("delete the groups", "DeleteGroups", 2, {"GroupsNames": [_GROUP, "shares-new"]})
    _describe(s, "deleted", [_GROUP, "shares-new"])
    _offsets(s, "of the deleted group", {_TOPIC: [0]}, "shares-new")
