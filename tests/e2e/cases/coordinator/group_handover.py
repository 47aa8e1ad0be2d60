"""A directory with share groups and streams groups moves between Apache Kafka and Pelton."""

from tests.e2e.case import case, expect_equal
from tests.support import kafka_codec, share_member, streams_member, transactional
from tests.support.connection import Connection
from tests.support.share_member import ACCEPT, REJECT, RELEASE, ShareMember

_TOPIC, _RECORDS = "moving", 8
# Members must outlast the restarts.
_SETTINGS = (
    share_member.QUICK_ASSIGNMENT
    | streams_member.QUICK_ASSIGNMENT
    | {f"group.{kind}.{key}session.timeout.ms": 600_000 for kind in ("share", "streams") for key in ("", "max.")}
)


def _describe(connection, api, group):
    return transactional.checked_calls(connection)(api, 1, {"GroupIds": [group]})["Groups"][0]


class _ShareGroup:
    """A group that has finished the offsets 0, 1, 4 and 6, and has released the others."""

    def __init__(self, connection, name, topic_id):
        self.name, self.topic_id = name, topic_id
        share_member.configure_group(connection, name, share_member.FROM_THE_START)
        self.member = ShareMember(connection, name).join(_TOPIC)
        self.member.receive(topic_id, _RECORDS)
        types = [ACCEPT, ACCEPT, RELEASE, RELEASE, REJECT, RELEASE, ACCEPT, RELEASE]
        expect_equal(self.member.acknowledge(topic_id, [(0, 7, types)]), 0, "error of the acknowledgement")
        self.described = _describe(connection, "ShareGroupDescribe", name)
        self.open = {2: 1, 3: 1, 5: 1, 7: 1}  # It maps offsets to their delivery counts.

    def go_on(self, connection):
        """Checks the state that the other broker left, accepts one more record, and releases the rest again."""
        expect_equal(_describe(connection, "ShareGroupDescribe", self.name), self.described, f"the group {self.name}")
        expect_equal(share_member.lag(connection, self.name, _TOPIC), len(self.open), f"lag of {self.name}")
        expect_equal(self.member.reconnect(connection).heartbeat()["ErrorCode"], 0, "error of the heartbeat")
        self.open = {offset: count + 1 for offset, count in self.open.items()}
        received = self.member.receive(self.topic_id, len(self.open))
        expect_equal({each.offset: each.delivery_count for each in received}, self.open, f"deliveries to {self.name}")
        first = min(self.open)
        acknowledgements = [(offset, offset, ACCEPT if offset == first else RELEASE) for offset in self.open]
        expect_equal(self.member.acknowledge(self.topic_id, acknowledgements), 0, "error of the acknowledgement")
        del self.open[first]


class _StreamsGroup:
    """A stable group with one member, which commits offsets."""

    def __init__(self, connection, name):
        self.name, self.offset = name, 0
        call = transactional.checked_calls(connection)
        joined = call("StreamsGroupHeartbeat", 1, streams_member.join_body(name, "member", [_TOPIC]))
        self.tasks = {"ActiveTasks": joined["ActiveTasks"], "StandbyTasks": [], "WarmupTasks": []}
        expect_equal(joined["ActiveTasks"], [{"SubtopologyId": "0", "Partitions": [0]}], f"active tasks in {name}")
        self.epoch = joined["MemberEpoch"]
        self._commit(call)
        self.described = _describe(connection, "StreamsGroupDescribe", name)

    def _commit(self, call):
        self.offset += 1
        topics = [{"Name": _TOPIC, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": self.offset}]}]
        member = {"GroupId": self.name, "MemberId": "member", "GenerationIdOrMemberEpoch": self.epoch}
        call("OffsetCommit", 9, member | {"Topics": topics})

    def go_on(self, connection):
        """Checks that the member keeps its epoch, task and offset on the other broker."""
        call = transactional.checked_calls(connection)
        member = {"GroupId": self.name, "MemberId": "member", "MemberEpoch": self.epoch}
        expect_equal(call("StreamsGroupHeartbeat", 1, member | self.tasks)["MemberEpoch"], self.epoch, "member epoch")
        expect_equal(_describe(connection, "StreamsGroupDescribe", self.name), self.described, f"the group {self.name}")
        expect_equal(transactional.stable_offsets(connection, self.name, _TOPIC, [0]), [self.offset], "offsets")
        self._commit(call)


@case(long=True, brokers=("pelton",))
def from_apache_kafka_and_back(context):
    """Each broker continues the groups that the other has created or changed."""
    kafka, pelton = context.own(_SETTINGS, kind="kafka"), context.own_unstarted()
    with Connection(kafka.port) as connection:
        topic_id = connection.create_topic(_TOPIC)
        connection.produce(topic_id, 0, kafka_codec.batch([(None, b"v")] * _RECORDS))
        groups = [_ShareGroup(connection, "kafka-share", topic_id), _StreamsGroup(connection, "kafka-streams")]
    kafka.stop()
    pelton.start(context.overrides | _SETTINGS | {"log.retention.hours": -1}, data_dir=kafka.data_dir)
    with Connection(pelton.port) as connection:
        for group in groups:
            group.go_on(connection)
        groups += [_ShareGroup(connection, "pelton-share", topic_id), _StreamsGroup(connection, "pelton-streams")]
    pelton.stop()
    with Connection(kafka.start().port) as connection:
        connection.wait_for_leader(topic_id)
        for group in groups:
            group.go_on(connection)
