"""Streams groups (KIP-1071): membership, topologies, internal topics, offsets, and migration from classic groups."""

import itertools

from tests.e2e.compare import coordinators
from tests.e2e.compare.coordinators import initialized, sort_numbers
from tests.e2e.compare.group_members import Member, subscription
from tests.support import streams_member, transactional

OVERRIDES = coordinators.OVERRIDES
_TOPIC, _WIDE = "streams-in", "streams-wide"
_ROLES = ("ActiveTasks", "StandbyTasks", "WarmupTasks")
_GROUP_RESOURCE = 32
_READER = {"SubtopologyId": "0", "SourceTopics": [_TOPIC]}


class _Thread:
    """A stream thread. Keyword arguments replace fields of the heartbeat."""

    def __init__(self, s, group, name, subtopologies=(_READER,), version=1, **join_fields):
        self.s, self.group, self.id, self.version = s, group, name, version
        self.epoch, self.endpoint_epoch, self.tasks = 0, 0, {role: [] for role in _ROLES}
        self.join_fields = streams_member.join_body(group, name, []) | {"MemberEpoch": 0}
        self.join_fields |= {"Topology": {"Epoch": 1, "Subtopologies": list(subtopologies)}} | join_fields

    def send(self, **fields):
        body = {"GroupId": self.group, "MemberId": self.id, "MemberEpoch": self.epoch}
        body |= {"EndpointInformationEpoch": self.endpoint_epoch} | fields
        response = sort_numbers(self.s.main.call("StreamsGroupHeartbeat", self.version, body))
        if response["ErrorCode"] == 0 and response["MemberEpoch"] > 0:
            self.epoch, self.endpoint_epoch = response["MemberEpoch"], response["EndpointInformationEpoch"]
            if response["ActiveTasks"] is not None:
                self.tasks = {role: response[role] for role in _ROLES}
        return response

    def heartbeat(self, label, **fields):
        response = self.send(**fields)
        self.s.record(f"{self.group}: {self.id} {label}", "StreamsGroupHeartbeat", self.version, response)

    def join(self, label="joins", **fields):
        self.heartbeat(label, **self.join_fields | fields)

    def acknowledge(self, label="acknowledges"):
        self.heartbeat(label, **self.tasks)


def _describe(s, group, label, version=1, **fields):
    response = s.call(f"{group}: {label}", "StreamsGroupDescribe", version, {"GroupIds": [group]} | fields)
    sort_numbers(response)["Groups"][0]["Members"].sort(key=lambda member: member["MemberId"])


def _configure(s, group, **settings):
    """Sets the group's configs, and waits until the broker has them."""
    settings = {"assignment_interval_ms": 0, "initial_rebalance_delay_ms": 0} | settings
    wanted = {"streams." + name.replace("_", "."): str(value) for name, value in settings.items()}
    resource = {"ResourceType": _GROUP_RESOURCE, "ResourceName": group}
    configs = [{"Name": name, "Value": value} for name, value in wanted.items()]
    s.main.call("IncrementalAlterConfigs", 1, {"Resources": [resource | {"Configs": configs}]})

    def stored():
        described = s.main.call("DescribeConfigs", 4, {"Resources": [resource | {"ConfigurationKeys": list(wanted)}]})
        return {row["Name"]: row["Value"] for row in described["Results"][0]["Configs"]}

    assert transactional.retry(stored, wanted.__eq__) == wanted
    return group


def run(s):
    transactional.wait_for_transaction_coordinators(s.main)
    s.topic(_TOPIC, 2)
    s.topic(_WIDE, 3)
    for version in (0, 1):
        _rebalance(s, version)
    _invalid_requests(s)
    _statuses(s)
    _internal_topics(s)
    _static_member(s)
    _offsets(s)
    _other_protocols(s)


def _rebalance(s, version):
    group = _configure(s, f"streams-rebalance-{version}")
    first = _Thread(s, group, "first", version=version, RackId="rack", ClientTags=[{"Key": "zone", "Value": "a"}])
    second = _Thread(s, group, "second", version=version, UserEndpoint={"Host": "second", "Port": 7})
    first.join()
    first.heartbeat("reports offsets", TaskOffsets=[{"SubtopologyId": "0", "Partition": 0, "Offset": 5}])
    second.join()
    _describe(s, group, "reconciling", version)
    first.acknowledge("is told to revoke")
    second.acknowledge("waits")
    first.acknowledge("has revoked")
    second.acknowledge("receives a task")
    first.heartbeat("learns the endpoint")
    first.heartbeat("is ahead", MemberEpoch=first.epoch + 1)
    first.heartbeat("is behind", MemberEpoch=first.epoch - 1)
    _describe(s, group, "stable", version, IncludeAuthorizedOperations=True)
    first.heartbeat("leaves with a shutdown request", MemberEpoch=-1, ShutdownApplication=True)
    second.acknowledge("is told to shut down")
    second.heartbeat("leaves", MemberEpoch=-1)
    _describe(s, group, "empty", version)
    s.call(f"{group}: delete", "DeleteGroups", 2, {"GroupsNames": [group]})
    _describe(s, group, "deleted", version)


def _invalid_requests(s):
    group = _configure(s, "streams-invalid")
    thread = _Thread(s, group, "thread")
    thread.heartbeat("has no group", MemberEpoch=1)
    for label, fields in (
        ("no member id", {"MemberId": ""}),
        ("no group id", {"GroupId": ""}),
        ("an empty instance id", {"InstanceId": ""}),
        ("an empty rack", {"RackId": " "}),
        ("no rebalance timeout", {"RebalanceTimeoutMs": -1}),
        ("no topology", {"Topology": None}),
        ("no task list", {"StandbyTasks": None}),
        ("tasks", {"ActiveTasks": [{"SubtopologyId": "0", "Partitions": [0]}]}),
        ("epoch -3", {"MemberEpoch": -3}),
        ("epoch -2", {"MemberEpoch": -2}),
        ("epoch 1", {"MemberEpoch": 1}),
    ):
        thread.join(f"joins with {label}", **fields)
    for label, fields in (
        ("a regular expression", {"SourceTopicRegex": ["a.*"]}),
        ("an internal topic", {"SourceTopics": ["__consumer_offsets"]}),
        ("an invalid name", {"RepartitionSinkTopics": ["a b"]}),
        ("a changelog count", {"StateChangelogTopics": [{"Name": "log", "Partitions": 1}]}),
        ("no source", {"SourceTopics": []}),
        ("no writer", {"RepartitionSourceTopics": [{"Name": "r"}]}),
        ("a cycle", {"SourceTopics": [], "RepartitionSourceTopics": [{"Name": "r"}], "RepartitionSinkTopics": ["r"]}),
    ):
        thread.join(f"joins with {label}", Topology={"Epoch": 1, "Subtopologies": [_READER | fields]})
    _describe(s, group, "was not created")
    _describe(s, "", "has no id")
    thread.join()
    thread.heartbeat("is unknown", MemberId="unknown")
    thread.heartbeat("reports one role", ActiveTasks=[])
    for subtopology, partition in (("0", 2), ("0", -1), ("1", 0)):
        tasks = thread.tasks | {"ActiveTasks": [{"SubtopologyId": subtopology, "Partitions": [partition]}]}
        thread.heartbeat(f"reports task {subtopology}_{partition}", **tasks)
    for epoch in (2, 1, 0):
        topology = {"Epoch": epoch, "Subtopologies": [_READER | {"SourceTopics": [_WIDE]}]}
        _Thread(s, group, "other").join(f"joins with another topology of epoch {epoch}", Topology=topology)
    update = {"GroupId": group, "MemberId": thread.id, "TopologyEpoch": 1}
    s.call("sends a description", "StreamsGroupTopologyDescriptionUpdate", 0, update)


def _statuses(s):
    unequal = {"SourceTopics": [_TOPIC, _WIDE], "CopartitionGroups": [{"SourceTopics": [0, 1]}]}
    for name, fields, settings in (
        ("missing", {"SourceTopics": [f"streams-missing-{number}" for number in range(5)]}, {}),
        ("unequal", unequal, {}),
        ("existing", {"StateChangelogTopics": [{"Name": _WIDE}]}, {}),
        ("delayed", {}, {"initial_rebalance_delay_ms": 60000}),
        ("tags", {}, {"rack_aware_assignment_tags": "zone"}),
    ):
        group = _configure(s, f"streams-{name}", **settings)
        _Thread(s, group, "thread", [_READER | fields]).join()
        _describe(s, group, "status", IncludeTopologyDescription=True)


def _internal_topics(s):
    group = _configure(s, "streams-internal", num_standby_replicas=1)
    changelog = {"Name": "streams-log", "TopicConfigs": [{"Key": "cleanup.policy", "Value": "compact"}]}
    subtopologies = (
        {"SubtopologyId": "0", "SourceTopics": [_WIDE], "RepartitionSinkTopics": ["streams-re"]},
        {
            "SubtopologyId": "1",
            "SourceTopics": [_TOPIC],
            "RepartitionSourceTopics": [{"Name": "streams-re", "ReplicationFactor": 1}],
            "StateChangelogTopics": [changelog],
            "CopartitionGroups": [{"SourceTopics": [0], "RepartitionSourceTopics": [0]}],
        },
    )
    thread = _Thread(s, group, "thread", subtopologies)
    s.note("first status", [status["StatusCode"] for status in thread.send(**thread.join_fields)["Status"]])
    transactional.retry(lambda: thread.send(**thread.tasks), lambda response: not response["Status"])
    # The number of epochs depends on whether the topics have appeared together.
    described = s.main.call("StreamsGroupDescribe", 1, {"GroupIds": [group]})["Groups"][0]
    s.note("created", [described["GroupState"], described["Topology"], thread.tasks])
    resource = {"ResourceType": 2, "ResourceName": "streams-log", "ConfigurationKeys": ["cleanup.policy"]}
    s.call("changelog config", "DescribeConfigs", 4, {"Resources": [resource]})


def _static_member(s):
    group = _configure(s, "streams-static")
    old, new = (_Thread(s, group, name, InstanceId="instance", ProcessId="process") for name in ("old", "new"))
    old.join()
    new.join("joins too early")
    old.heartbeat("names another instance", InstanceId="other")
    old.heartbeat("leaves for a while", MemberEpoch=-2, InstanceId="instance")
    _describe(s, group, "left")
    new.join()
    old.heartbeat("is fenced", InstanceId="instance")
    _describe(s, group, "replaced")


def _offsets(s):
    group = _configure(s, "streams-offsets")
    thread = _Thread(s, group, "thread")
    thread.join()
    thread.heartbeat("changes its rack", RackId="rack")
    producer = initialized(s, "streams-producer")
    for member, epoch in itertools.product((thread.id, "unknown", ""), (-1, 1, 2, 3, 4)):
        identity = {"MemberId": member, "GenerationIdOrMemberEpoch": epoch}
        for version, topic in ((8, _TOPIC), (9, _TOPIC), (9, _WIDE)):
            topics = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 1}]}]
            body = {"GroupId": group, "Topics": topics} | identity
            s.call(f"commit {topic} as '{member}' at {epoch}", "OffsetCommit", version, body)
        producer.step(f"commit as '{member}' at {epoch}").commit_offsets(group, _TOPIC, {1: 2}, **identity)
        # Apache Kafka fails with an internal error if a request has an epoch and a null member id.
        fetched = {
            "GroupId": group,
            "MemberId": member or (None if epoch < 0 else ""),
            "MemberEpoch": epoch,
            "Topics": None,
        }
        s.call(f"fetch as '{member}' at {epoch}", "OffsetFetch", 9, {"Groups": [fetched]})
    producer.step("ends").end(True)
    topics = [{"Name": name, "Partitions": [{"PartitionIndex": 0}]} for name in (_TOPIC, _WIDE)]
    s.call("delete offsets", "OffsetDelete", 0, {"GroupId": group, "Topics": topics})
    s.call("delete with a member", "DeleteGroups", 2, {"GroupsNames": [group]})


def _other_protocols(s):
    group = _configure(s, "streams-migration")
    classic = Member(s, group, "classic", instance="instance", protocols=[("range", subscription(_TOPIC))])
    thread = _Thread(s, group, "thread")
    consumer = coordinators.Consumer(s, group, "consumer", [_TOPIC])
    leave = {"GroupId": group, "Members": [{"GroupInstanceId": "instance"}]}
    classic.join()
    thread.join("joins a classic group")
    _describe(s, group, "classic")
    s.call("the classic member leaves", "LeaveGroup", 5, leave)
    thread.join()
    classic.id = ""
    classic.join("joins a streams group")
    consumer.join("joins a streams group")
    identity = {"GroupId": group, "MemberId": thread.id, "GenerationId": thread.epoch}
    s.call("classic heartbeat", "Heartbeat", 4, identity)
    s.call("classic sync", "SyncGroup", 3, identity)
    s.call("classic leave", "LeaveGroup", 5, leave)
    s.call("classic describe", "DescribeGroups", 6, {"Groups": [group]})
    coordinators.describe_group(s, group, "consumer describe")
    listed = s.main.call("ListGroups", 5, {"TypesFilter": ["streams"], "StatesFilter": ["not_ready", "stable"]})
    s.record(
        "list", "ListGroups", 5, listed | {"Groups": [row for row in listed["Groups"] if "streams-" in row["GroupId"]]}
    )
    thread.heartbeat("leaves", MemberEpoch=-1)
    consumer.join("joins an empty streams group")
    classic.join("joins an empty streams group")
    _describe(s, group, "classic again")
