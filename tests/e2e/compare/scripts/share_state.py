"""The share coordinator as other brokers see it: FindCoordinator with key type 2, and the APIs 83 to 87."""

import base64

from tests.support.transactional import NOT_READY, error_codes

_GROUP = "share:state"
_AVAILABLE, _ACKNOWLEDGED, _ARCHIVING, _ARCHIVED = 0, 2, 3, 4


def _batches(*rows):
    return [
        dict(zip(("FirstOffset", "LastOffset", "DeliveryState", "DeliveryCount"), row, strict=True)) for row in rows
    ]


def _coordinator_error(response):
    return min(error_codes(response) & NOT_READY, default=0)


def _find(s, topic_id):
    topic = base64.urlsafe_b64encode(topic_id).rstrip(b"=").decode()
    keys = {"valid": f"{_GROUP}:{topic}:0", "two parts": f"{topic}:0", "no topic id": "g:?:0", "empty": ""}
    keys |= {"no group": f":{topic}:0", "no partition": f"g:{topic}:x"}
    for label, key in keys.items():
        for version in (6, 5) if label == "valid" else (6,):
            request = {"KeyType": 2, "CoordinatorKeys": [key]}
            response = s.patient(f"find: {label}", "FindCoordinator", version, request, _coordinator_error)
            # The key contains the topic id, which differs between the brokers.
            s.note(f"find: {label}: same key", response["Coordinators"][0].pop("Key") == key)


def run(s):
    topic_id = s.topic("share-state", 2)
    _find(s, topic_id)

    def call(label, api, version, *rows, group=_GROUP, topic=topic_id):
        request = {"GroupId": group, "Topics": [{"TopicId": topic, "Partitions": list(rows)}]}
        s.patient(label, api, version, request, _coordinator_error)

    def initialize(label, **fields):
        call(label, "InitializeShareGroupState", 0, {"StateEpoch": 3, "StartOffset": -1} | fields)

    def read(label, **fields):
        call(label, "ReadShareGroupState", 0, {"LeaderEpoch": 2} | fields)

    def write(label, version=1, **fields):
        call(label, "WriteShareGroupState", version, {"StateEpoch": 3, "LeaderEpoch": 2, "StartOffset": 10} | fields)

    def summary(label):
        for version in (0, 1):
            call(label, "ReadShareGroupStateSummary", version, {"Partition": 0}, {"Partition": 1})

    summary("summary without state")
    read("read without state")
    write("write without state")
    call("delete without state", "DeleteShareGroupState", 0, {"Partition": 0})
    initialize("initialize")
    initialize("initialize with an offset", Partition=1, StartOffset=7)
    summary("summary of the initial state")
    read("first read")

    overlapping = _batches((20, 29, _ACKNOWLEDGED, 1), (5, 24, _AVAILABLE, 1), (22, 22, _AVAILABLE, 2))
    write("overlapping batches", DeliveryCompleteCount=9, StateBatches=overlapping)
    write("version 0", 0, StateBatches=_batches((30, 31, _ACKNOWLEDGED, 1), (40, 41, _ARCHIVING, 5)))
    read("read of merged batches")
    summary("summary with a count")
    write("later start", StartOffset=21, DeliveryCompleteCount=4, StateBatches=_batches((41, 41, _ARCHIVED, 5)))
    write("late write", DeliveryCompleteCount=8, StateBatches=_batches((10, 35, _AVAILABLE, 1)))
    write("higher leader epoch in a write", LeaderEpoch=9, StartOffset=-1)
    read("read after a late write")
    summary("summary after a late write")

    read("read of an earlier leader", LeaderEpoch=1)
    write("write of an earlier leader", LeaderEpoch=1)
    write("write of an earlier state epoch", StateEpoch=2)
    write("both epochs are old", StateEpoch=2, LeaderEpoch=1)
    initialize("initialize with an earlier epoch", StateEpoch=2)
    read("read with a negative epoch", LeaderEpoch=-1)
    write("write with a negative leader epoch", LeaderEpoch=-1)
    write("write with a negative state epoch", StateEpoch=-1)
    initialize("initialize with a negative epoch", StateEpoch=-1)
    initialize("reset", StateEpoch=4, StartOffset=2)
    read("read after the reset")
    write("write from before the reset")

    for api in ("Initialize", "Read", "Write", "Delete", "Summary"):
        name = "ReadShareGroupStateSummary" if api == "Summary" else f"{api}ShareGroupState"
        call("wrong partitions", name, 0, {"Partition": -1}, {"Partition": 2})
        call("unknown topic", name, 0, {"Partition": 0}, topic=bytes(range(16)))
        call("no group", name, 0, {"Partition": 0}, group="")
        call("no partitions", name, 0)
        s.call("no topics", name, 0, {"GroupId": _GROUP})
    call("delete, named twice", "DeleteShareGroupState", 0, {"Partition": 0}, {"Partition": 0})
    read("read after the deletion")
    summary("summary after the deletion")
