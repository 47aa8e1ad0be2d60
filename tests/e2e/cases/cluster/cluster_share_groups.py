"""A share group in a cluster of Pelton and Apache Kafka brokers with default features."""

import itertools

from tests.e2e.case import await_equal, case, expect_equal
from tests.support import share_member
from tests.support.cluster import own_cluster
from tests.support.share_member import ACCEPT, REJECT, RELEASE, ShareMember
from tests.support.transactional import call_when_ready

_TOPIC, _GROUP, _QUEUE = "jobs", "workers", "dlq.jobs"
_PELTON, _KAFKA = 1, 2
# With one partition in each internal topic, its leader is the coordinator.
_SETTINGS = share_member.QUICK_ASSIGNMENT | {
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "group.share.max.session.timeout.ms": 600_000,
    "group.share.session.timeout.ms": 600_000,
}


def _await_state_topic(cluster):
    """The first member of any share group has both internal topics created."""
    node = cluster.coordinator("first")
    with node.connect() as connection:
        ShareMember(connection, "first").join(_TOPIC)


@case(long=True, brokers=("pelton",))
def every_role_on_either_broker(context):
    """The group coordinator, the share coordinator and the partition leader take all 8 placements. In each, the group
    finishes the record that it released under the previous one, and a new group starts and is deleted. That group
    reads an added partition from its start."""
    cluster = own_cluster(context, ["pelton", "kafka"], _SETTINGS, session_ms=60_000)
    topic_id = cluster.create_topic(_TOPIC, [[_PELTON, _KAFKA]])
    queue_id = cluster.create_topic(_QUEUE, [[_KAFKA, _PELTON]], {"errors.deadletterqueue.group.enable": "true"})
    _await_state_topic(cluster)
    for node in cluster.brokers.values():
        with node.connect() as connection:
            configs = share_member.FROM_THE_START | {"errors.deadletterqueue.topic.name": _QUEUE}
            share_member.configure_group(connection, _GROUP, configs)
    member, released, rejected = ShareMember(None, _GROUP), {}, set()
    for number, placement in enumerate(itertools.product((_PELTON, _KAFKA), repeat=3)):
        topics = ("__consumer_offsets", "__share_group_state", _TOPIC)
        coordinator, _, leader = (_lead(cluster, topic, node) for topic, node in zip(topics, placement, strict=True))
        base = cluster.produce(_TOPIC, [b"accept", b"reject", b"release"])
        with coordinator.connect() as groups, leader.connect() as records:
            member.reconnect(records).join(_TOPIC, coordinator=groups)
            wanted = released | dict.fromkeys(range(base, base + 3), 1)
            received = {each.offset: each.delivery_count for each in member.receive(topic_id, len(wanted))}
            expect_equal(received, wanted, f"delivery counts with the placement {placement}")
            types = [ACCEPT] * (len(released) + 1) + [REJECT, RELEASE]
            error = member.acknowledge(topic_id, [(min(wanted), base + 2, types)])
            expect_equal(error, 0, f"error of the acknowledgement with the placement {placement}")
            released = {base + 2: 2}
            rejected.add(base + 1)
            _await_lag(groups, 1)
            _start_and_delete_group(cluster, groups, leader, f"new-{number}")
    with cluster.leader(_QUEUE).connect() as connection:
        # A change of leader can repeat a dead letter.
        expect_equal(
            {offset for offset, _ in share_member.dead_letters(connection, queue_id)}, rejected, "dead letters"
        )


def _lead(cluster, topic, node_id):
    leader = cluster.leader(topic)
    return leader if leader.id == node_id else cluster.move_leader(topic, node_id)


def _await_lag(connection, wanted):
    await_equal(lambda: share_member.lag(connection, _GROUP, _TOPIC), wanted, "lag")


def _start_and_delete_group(cluster, connection, leader, group):
    topic = f"{group}-jobs"
    topic_id = cluster.create_topic(topic, [[leader.id]])
    member = ShareMember(connection, group).join(topic)
    grown = {"Name": topic, "Count": 2, "Assignments": [{"BrokerIds": [leader.id]}]}
    cluster.change("CreatePartitions", 3, {"Topics": [grown], "TimeoutMs": 60_000})
    cluster.produce(topic, [b"early"], 1)
    with leader.connect() as records:
        received = member.await_partition(1).reconnect(records).receive(topic_id, 1, 1)
        expect_equal(received, [(0, 1, b"early")], f"deliveries of the added partition in {group}")
    expect_equal(member.heartbeat(connection, MemberEpoch=-1)["ErrorCode"], 0, f"error of leaving {group}")
    deleted = call_when_ready(connection, "DeleteGroups", 2, {"GroupsNames": [group]})
    expect_equal(deleted["Results"][0]["ErrorCode"], 0, f"error of deleting {group}")
