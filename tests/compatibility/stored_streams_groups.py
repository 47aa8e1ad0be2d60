"""Records and compares the streams groups of a StoredState. The only member of a group has all its tasks."""

from tests.compatibility.stored_state import await_coordinator, expect_success
from tests.e2e.case import await_equal, expect_equal
from tests.support import streams_member


def join(client, group_id, source, instance_id=None):
    """Creates a group that repartitions the source topic and has a state store."""
    count = len(client.state.topics[source]["partitions"])
    repartition, changelog = f"{group_id}-repartition", f"{group_id}-changelog"
    for topic in (repartition, changelog):  # The state would not list a topic that the broker has created.
        client.create_topic(topic, count)
    internal = {"TopicConfigs": [{"Key": "retention.ms", "Value": "-1"}]}
    subtopologies = [
        {"SubtopologyId": "0", "SourceTopics": [source], "RepartitionSinkTopics": [repartition]},
        {
            "SubtopologyId": "1",
            "RepartitionSourceTopics": [internal | {"Name": repartition}],
            "StateChangelogTopics": [internal | {"Name": changelog}],
        },
    ]
    member = {"id": f"member-of-{group_id}", "instance_id": instance_id}
    details = {
        "MemberId": member["id"],
        "InstanceId": instance_id,
        "RackId": "rack",
        "ProcessId": f"process-of-{group_id}",
        "UserEndpoint": {"Host": "streams.invalid", "Port": 40_000},
        "ClientTags": [{"Key": "zone", "Value": "a"}],
    }
    topology = {"Epoch": 0, "Subtopologies": subtopologies}
    tasks = [{"SubtopologyId": each["SubtopologyId"], "Partitions": list(range(count))} for each in subtopologies]
    await_coordinator(client.connection, group_id)
    request = streams_member.join_body(group_id, member["id"], []) | details | {"Topology": topology}
    joined = expect_success(client.connection.call("StreamsGroupHeartbeat", 0, request), f"joining {group_id}")
    group = {"protocol_type": "streams", "generation": joined["MemberEpoch"], "member": member, "offsets": {}}
    client.state.groups[group_id] = group | {"topology": topology, "details": details, "tasks": tasks}

    def assigned_tasks():
        heartbeat(client, group_id)
        return _describe(client.connection, group_id)["Members"][0]["Assignment"]["ActiveTasks"]

    await_equal(assigned_tasks, tasks, f"tasks in {group_id}")


def heartbeat(client, group_id):
    group = client.state.groups[group_id]
    member = {"MemberId": group["member"]["id"], "InstanceId": group["member"]["instance_id"]}
    request = member | {"GroupId": group_id, "MemberEpoch": group["generation"]}
    response = expect_success(client.connection.call("StreamsGroupHeartbeat", 0, request), f"a heartbeat in {group_id}")
    group["generation"] = response["MemberEpoch"]


def compare(connection, group_id, group):
    assignment = {"ActiveTasks": group["tasks"], "StandbyTasks": [], "WarmupTasks": []}
    member = {"MemberEpoch": group["generation"], "Assignment": assignment, "TargetAssignment": assignment}
    written = {"GroupState": "Stable", "Topology": group["topology"], "Members": [group["details"] | member]}
    expect_equal(_fields_of(written, _describe(connection, group_id)), written, f"streams group {group_id}")


def _describe(connection, group_id):
    return connection.call("StreamsGroupDescribe", 0, {"GroupIds": [group_id]})["Groups"][0]


def _fields_of(written, served):
    """Returns `served` without the fields that `written` lacks, at any depth."""
    if isinstance(served, dict):
        return {name: _fields_of(value, served[name]) for name, value in written.items()}
    if isinstance(served, list) and len(served) == len(written):
        return list(map(_fields_of, written, served))
    return served
