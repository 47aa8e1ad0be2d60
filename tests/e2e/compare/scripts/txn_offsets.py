"""AddOffsetsToTxn and TxnOffsetCommit in every version, pending offsets, and OffsetFetch with RequireStable."""

from tests.e2e.compare import coordinators
from tests.e2e.compare.coordinators import Consumer, initialized
from tests.e2e.compare.group_members import Member
from tests.support import transactional

OVERRIDES = coordinators.OVERRIDES
_TOPIC = "pending"


def run(s):
    transactional.wait_for_transaction_coordinators(s.main)
    topic_id = s.topic(_TOPIC, 2)
    _add_offsets(s)
    for version in range(7):
        _commit(s, version, topic_id if version >= 6 else _TOPIC)
    _order(s)
    _members(s, topic_id)


def _fetch(s, label, group, version=9, stable=True, everything=False):
    body = {"GroupId": group, "Topics": None if everything else [{"Name": _TOPIC, "PartitionIndexes": [0, 1]}]}
    body = {"Groups": [body]} if version >= 8 else body
    s.call(f"{group}: {label}", "OffsetFetch", version, body | {"RequireStable": stable})


def _plain_commit(s, group, offset):
    topics = [{"Name": _TOPIC, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]
    s.call(f"{group}: plain commit of {offset}", "OffsetCommit", 9, {"GroupId": group, "Topics": topics})


def _add_offsets(s):
    producer = initialized(s, "add-offsets", epoch=2)
    for version in range(5):
        producer.step(f"group v{version}").add_offsets(f"added-{version}", version)
        for label, fields in producer.wrong_identities():
            producer.step(f"{label} v{version}").add_offsets("added-0", version, **fields)
    producer.step("empty group").add_offsets("")
    producer.describe("with offsets")
    producer.end(True, 4)


def _commit(s, version, topic):
    group = f"offsets-v{version}"
    producer, end_version = initialized(s, group, epoch=2), 5 if version >= 5 else 4
    producer.step("without AddOffsetsToTxn").commit_offsets(group, topic, {0: 1}, version)
    for offset, commit in ((10, True), (20, False)):
        if version < 5:
            producer.add_offsets(group)
        producer.step(f"offset {offset}").commit_offsets(group, topic, {0: offset}, version)
        for fetch_version in (7, 9):
            _fetch(s, f"{offset} is pending", group, fetch_version)
        _fetch(s, f"{offset} is pending, unstable allowed", group, stable=False)
        _fetch(s, f"{offset} is pending, all topics", group, everything=True)
        producer.end(commit, end_version)
        _fetch(s, f"after {offset}", group)
    for label, fields in producer.wrong_identities():
        producer.step(label).commit_offsets(group, topic, {0: 30}, version, **fields)
    producer.add_offsets(group)
    producer.step("unknown partitions").commit_offsets(group, topic, {1: 40, 2: 40, -1: 40}, version)
    producer.step("unknown topic").commit_offsets(group, b"u" * 16 if version >= 6 else "unknown", {0: 40}, version)
    producer.step("no partitions").commit_offsets(group, topic, {}, version)
    producer.step("no topics").commit_offsets(group, topic, {}, version, Topics=[])
    producer.step("empty group").commit_offsets("", topic, {0: 40}, version)
    for label, metadata in (("large metadata", "m" * 4097), ("null metadata", None)):
        rows = [{"PartitionIndex": 0, "CommittedOffset": 50, "CommittedMetadata": metadata}]
        topics = [{"TopicId" if version >= 6 else "Name": topic, "Partitions": rows}]
        producer.step(label).commit_offsets(group, topic, {}, version, Topics=topics)
    producer.end(True, end_version)
    _fetch(s, "at the end", group)


def _order(s):
    """The offset that was written last wins, whichever transaction ends last."""
    group = "offsets-order"
    first, second = initialized(s, "order-first"), initialized(s, "order-second")
    first.commit_offsets(group, _TOPIC, {0: 1})
    _plain_commit(s, group, 2)
    first.end(True)
    _fetch(s, "plain commit after a pending one", group)
    first.commit_offsets(group, _TOPIC, {0: 3})
    second.commit_offsets(group, _TOPIC, {0: 4})
    second.end(True)
    _fetch(s, "one of two is pending", group)
    first.end(True)
    _fetch(s, "both ended", group)
    first.commit_offsets(group, _TOPIC, {0: 5, 1: 5})
    deletion = {"GroupId": group, "Topics": [{"Name": _TOPIC, "Partitions": [{"PartitionIndex": 0}]}]}
    s.call("delete a pending offset", "OffsetDelete", 0, deletion)
    first.end(True)
    _fetch(s, "after the deletion of an offset", group)
    first.commit_offsets(group, _TOPIC, {0: 6})
    s.call("delete a group with a pending offset", "DeleteGroups", 2, {"GroupsNames": [group]})
    first.end(True)
    _fetch(s, "after the deletion of the group", group)


def _members(s, topic_id):
    classic = Member(s, "offsets-classic", "classic", instance="instance", session=60000)
    classic.join()
    classic.sync([(classic, b"all")])
    consumer = Consumer(s, "offsets-consumer", "consumer", [_TOPIC], InstanceId="instance")
    consumer.join()
    producer = initialized(s, "members")
    for group, member_id, epoch in (
        (classic.group, classic.id, classic.generation),
        (consumer.group, consumer.id, consumer.epoch),
        ("offsets-no-group", "member", 1),
    ):
        valid = {"MemberId": member_id, "GenerationIdOrMemberEpoch": epoch, "GroupInstanceId": "instance"}
        for version in (3, 5, 6):
            producer.add_offsets(group)
            for label, fields in (
                ("valid", {}),
                ("old epoch", {"GenerationIdOrMemberEpoch": epoch - 1}),
                ("future epoch", {"GenerationIdOrMemberEpoch": epoch + 1}),
                ("no epoch", {"GenerationIdOrMemberEpoch": -1}),
                ("unknown member", {"MemberId": "unknown", "GroupInstanceId": None}),
                ("other member of the instance", {"MemberId": "unknown"}),
                ("unknown instance", {"GroupInstanceId": "unknown"}),
                ("no member", {"MemberId": "", "GenerationIdOrMemberEpoch": -1, "GroupInstanceId": None}),
            ):
                topic = topic_id if version >= 6 else _TOPIC
                producer.step(f"{group} {label} v{version}").commit_offsets(
                    group, topic, {0: 7}, version, **valid | fields
                )
    producer.end(True)
    classic.leave()
    consumer.leave()
