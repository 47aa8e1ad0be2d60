"""ConsumerGroupHeartbeat and ConsumerGroupDescribe: invalid requests, reconciliation, static members and patterns."""

from tests.e2e.compare import coordinators
from tests.e2e.compare.coordinators import Consumer, describe_group

OVERRIDES = coordinators.OVERRIDES
_TOPICS = ["beat-a", "beat-b"]


def run(s):
    topic_id = s.topic("beat-a", 4)
    s.topic("beat-b", 2)
    _invalid(s, topic_id)
    for part in (_reconciliation, _fencing, _static, _patterns, _uniform, _topic_changes, _revocation_timeout, _full):
        part(s)
    for version in (0, 1):
        for label, groups in (("none", []), ("unknown", ["unknown"]), ("empty id", [""]), ("twice", ["full"] * 2)):
            body = {"GroupIds": groups, "IncludeAuthorizedOperations": True}
            coordinators.sort_numbers(s.call(f"describe {label}", "ConsumerGroupDescribe", version, body))


def _invalid(s, topic_id):
    member = Consumer(s, "invalid", "one", _TOPICS)
    for version in (0, 1):
        for label, fields in (
            ("empty group", {"GroupId": ""}),
            ("blank group", {"GroupId": " "}),
            ("empty instance", {"InstanceId": ""}),
            ("empty rack", {"RackId": ""}),
            ("no rebalance timeout", {"RebalanceTimeoutMs": -1}),
            ("null partitions", {"TopicPartitions": None}),
            ("owned partitions", {"TopicPartitions": [{"TopicId": topic_id, "Partitions": [0]}]}),
            ("no subscription", {"SubscribedTopicNames": None}),
            ("unknown assignor", {"ServerAssignor": "unknown"}),
            ("empty assignor", {"ServerAssignor": ""}),
            ("epoch -3", {"MemberEpoch": -3}),
            ("epoch -2 without an instance", {"MemberEpoch": -2}),
            ("leave of an unknown group", {"MemberEpoch": -1}),
            ("epoch 1 of an unknown group", {"MemberEpoch": 1}),
            ("epoch 1 without a member id", {"MemberEpoch": 1, "MemberId": ""}),
        ):
            member.join(f"{label} v{version}", version, **fields)
    member.join("no member id v1", MemberId="")
    member.join("invalid pattern", SubscribedTopicRegex="[")
    member.join("pattern with a lookahead", SubscribedTopicRegex="(?=a).*")
    describe_group(s, "invalid", "after the rejected requests")
    member.join("no member id v0", 0, MemberId="")
    member.heartbeat("with the generated id", 0)
    member.leave()
    Consumer(s, "no-topics", "one", []).join()
    Consumer(s, "odd-topics", "one", ["", "no such topic", "beat-b", "beat-b"]).join()


def _reconciliation(s):
    one, two = (Consumer(s, "reconcile", name, _TOPICS, RackId="rack") for name in ("one", "two"))
    one.join()
    one.acknowledge()
    one.heartbeat("has no changes")
    owned = one.assigned
    two.join()
    describe_group(s, one.group, "before the revocation")
    one.heartbeat("must revoke")
    one.heartbeat("still owns everything", TopicPartitions=owned)
    two.heartbeat("waits")
    describe_group(s, one.group, "during the revocation", 0)
    one.acknowledge("has revoked")
    two.heartbeat("gets the partitions")
    two.acknowledge()
    describe_group(s, one.group, "stable")
    one.heartbeat("sends a full request", RebalanceTimeoutMs=60000, TopicPartitions=one.assigned, **one.join_fields)
    one.heartbeat("changes its rack", RackId="other")
    two.heartbeat("unsubscribes from a topic", SubscribedTopicNames=["beat-a"])
    two.acknowledge("has revoked the topic")
    one.heartbeat("gets the topic")
    two.leave()
    describe_group(s, one.group, "after a leave")
    one.heartbeat("gets everything")
    one.leave()
    one.leave("leaves again")
    describe_group(s, one.group, "empty")


def _fencing(s):
    member = Consumer(s, "fencing", "one", ["beat-b"])
    member.join()
    previous, owned = member.epoch, member.assigned
    member.heartbeat("subscribes to more", SubscribedTopicNames=_TOPICS)
    member.heartbeat("lost the response", MemberEpoch=previous, TopicPartitions=owned)
    member.heartbeat("previous epoch without partitions", MemberEpoch=previous)
    foreign = [{"TopicId": b"f" * 16, "Partitions": [-1, 2**31 - 1]}]
    member.heartbeat("previous epoch with other partitions", MemberEpoch=previous, TopicPartitions=foreign)
    member.heartbeat("current epoch with other partitions", TopicPartitions=foreign)
    member.heartbeat("future epoch", MemberEpoch=2**31 - 1)
    member.heartbeat("unknown member", MemberId="unknown")
    member.join("joins again")
    describe_group(s, member.group, "after the second join")
    member.leave()


def _static(s):
    old, new = (Consumer(s, "static", name, _TOPICS, InstanceId="instance") for name in ("old", "new"))
    old.join()
    new.join("joins while the instance is in use")
    new.heartbeat("uses the instance", MemberEpoch=old.epoch, InstanceId="instance")
    old.heartbeat("uses an unknown instance", InstanceId="unknown")
    new.leave("leaves for the other member", MemberEpoch=-2, InstanceId="instance")
    old.leave("leaves for a while", MemberEpoch=-2, InstanceId="instance")
    describe_group(s, old.group, "while the instance is away")
    new.join("replaces it")
    old.heartbeat("is fenced", InstanceId="instance")
    describe_group(s, old.group, "after the replacement")
    new.leave(InstanceId="instance")
    describe_group(s, old.group, "empty")


def _patterns(s):
    """Patterns are resolved in the background, so only the resulting assignments are compared."""
    member = Consumer(s, "patterns", "one", None, SubscribedTopicRegex="beat-.")
    member.join()
    for pattern, count in (("beat-.", 6), ("(?i)BEAT-B|eat-a", 2), ("", 0)):
        body = member.body(SubscribedTopicRegex=pattern, TopicPartitions=member.assigned)
        member.adopt(member.connection.call("ConsumerGroupHeartbeat", 1, body))
        member.poll_until(lambda _, count=count: member.partition_count() == count, acknowledge=True)
        s.note(f"assignment of pattern {pattern}", member.assigned)
        described = s.main.call("ConsumerGroupDescribe", 1, {"GroupIds": [member.group]})["Groups"][0]
        s.note(f"described pattern {pattern}", [row["SubscribedTopicRegex"] for row in described["Members"]])


def _uniform(s):
    members = [Consumer(s, "uniform", name, _TOPICS, ServerAssignor=None) for name in ("one", "two", "three")]
    for member in members:
        member.join()
    for member in members * 3:
        member.adopt(member.connection.call("ConsumerGroupHeartbeat", 1, member.body(TopicPartitions=member.assigned)))
    s.note("uniform: epochs and counts", [(member.epoch, member.partition_count()) for member in members])
    described = s.main.call("ConsumerGroupDescribe", 1, {"GroupIds": ["uniform"]})["Groups"][0]
    s.note("uniform: described", described | {"Members": len(described["Members"])})


def _topic_changes(s):
    member = Consumer(s, "changes", "one", ["changing"])
    member.join("joins before the topic exists")
    s.topic("changing", 1)
    s.note("topic created", member.poll_until(lambda _: member.partition_count() == 1))
    growth = {"Name": "changing", "Count": 3, "Assignments": None}
    s.main.call("CreatePartitions", 3, {"Topics": [growth], "TimeoutMs": 30000})
    s.note("topic grown", member.poll_until(lambda _: member.partition_count() == 3))
    s.main.call("DeleteTopics", 5, {"TopicNames": ["changing"], "TimeoutMs": 30000})
    s.note("topic deleted", member.poll_until(lambda _: member.partition_count() == 0))


def _revocation_timeout(s):
    slow, other = (Consumer(s, "slow", name, _TOPICS) for name in ("one", "two"))
    slow.join(RebalanceTimeoutMs=100)
    other.join()
    s.note("slow: removed", slow.poll_until(lambda response: response["ErrorCode"] != 0))
    other.heartbeat("gets everything")


def _full(s):
    members = [Consumer(s, "full", f"member-{number}", ["beat-a"]) for number in range(5)]
    for member in members:
        member.join()
    members[3].join("joins again")
