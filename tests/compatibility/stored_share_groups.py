"""Records and compares the share groups of a StoredState. Each group reads partition 0 of one topic."""

from tests.compatibility.stored_state import await_coordinator
from tests.e2e.case import expect_equal
from tests.support import share_member, transactional
from tests.support.share_member import ACCEPT, REJECT, RELEASE, ShareMember

# A record is accepted at this delivery, which is below the broker's limit.
_LAST_DELIVERY = 4


def reset(client, group_id, topic, start):
    """Creates a group without a member, or discards the delivery state of one."""
    await_coordinator(client.connection, group_id)
    topics = [{"TopicName": topic, "Partitions": [{"PartitionIndex": 0, "StartOffset": start}]}]
    transactional.checked_calls(client.connection)("AlterShareGroupOffsets", 0, {"GroupId": group_id, "Topics": topics})
    client.state.share_groups[group_id] = {"topic": topic, "member": None, "deliveries": [None] * start}


def consume(client, group_id):
    """Receives exactly the unfinished records as the group's member, and releases, accepts and rejects them in turn."""
    group = client.state.share_groups[group_id]
    member, topic_id = _member(client, group_id).join(group["topic"]), client.state.topic_id(group["topic"])
    group["member"] = {"id": member.id, "epoch": member.epoch}
    counts = group["deliveries"] = _delivery_counts(client.state, group)
    wanted = [(offset, count + 1) for offset, count in enumerate(counts) if count is not None]
    received = [(each.offset, each.delivery_count) for each in member.receive(topic_id, len(wanted))]
    expect_equal(received, wanted, f"offsets and delivery counts in {group_id}")
    acknowledgements = []
    for offset, count in wanted:
        outcome = ACCEPT if count == _LAST_DELIVERY else (RELEASE, ACCEPT, REJECT)[offset % 3]
        acknowledgements.append((offset, offset, outcome))
        counts[offset] = count if outcome == RELEASE else None
    expect_equal(member.acknowledge(topic_id, acknowledgements), 0, f"error code of acknowledging in {group_id}")
    expect_equal(member.close_session(), 0, f"error code of closing the session of {group_id}")


def leave(client, group_id):
    expect_equal(_member(client, group_id).heartbeat(MemberEpoch=-1)["ErrorCode"], 0, f"leaving {group_id}")
    client.state.share_groups[group_id]["member"] = None


def delete(client, group_id):
    transactional.checked_calls(client.connection)("DeleteGroups", 2, {"GroupsNames": [group_id]})
    del client.state.share_groups[group_id]


def compare(connection, state, group_id):
    """Only a delivery shows the state of each record, so consume() completes this comparison."""
    group = state.share_groups[group_id]
    member, topic = group["member"], group["topic"]
    described = connection.call("ShareGroupDescribe", 1, {"GroupIds": [group_id]})["Groups"][0]
    expect_equal(described["GroupState"], "Stable" if member else "Empty", f"state of {group_id}")
    members = [{"id": row["MemberId"], "epoch": row["MemberEpoch"]} for row in described["Members"]]
    expect_equal(members, [member] if member else [], f"members of {group_id}")
    for row in described["Members"]:
        assigned = [(each["TopicName"], each["Partitions"]) for each in row["Assignment"]["TopicPartitions"]]
        expect_equal((row["SubscribedTopicNames"], assigned), ([topic], [(topic, [0])]), f"topics of {group_id}")
    unfinished = sum(count is not None for count in _delivery_counts(state, group))
    expect_equal(share_member.lag(connection, group_id, topic), unfinished, f"lag of {group_id}")


def _member(client, group_id):
    member = ShareMember(client.connection, group_id)
    if stored := client.state.share_groups[group_id]["member"]:
        member.id, member.epoch = stored["id"], stored["epoch"]
    return member


def _delivery_counts(state, group):
    end = state.topics[group["topic"]]["partitions"][0]["end"]
    return group["deliveries"] + [0] * (end - len(group["deliveries"]))
