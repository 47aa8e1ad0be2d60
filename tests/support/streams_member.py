"""The requests of a streams group member whose topology only reads its source topics."""


def topology(topics):
    return {"Epoch": 0, "Subtopologies": [{"SubtopologyId": "0", "SourceTopics": list(topics)}]}


def join_body(group, member, topics):
    """Returns the first StreamsGroupHeartbeat of a member."""
    body = {"GroupId": group, "MemberId": member, "ProcessId": member, "RebalanceTimeoutMs": 600_000}
    return body | {"Topology": topology(topics), "ActiveTasks": [], "StandbyTasks": [], "WarmupTasks": []}


# With these broker settings, the heartbeat after a change returns the new assignment.
QUICK_ASSIGNMENT = {
    "group.streams.assignment.interval.ms": 0,
    "group.streams.assignor.offload.enable": "false",
    "group.streams.initial.rebalance.delay.ms": 0,
}
