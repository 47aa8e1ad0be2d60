"""ShareFetch and ShareAcknowledge: sessions, acquisition, acknowledgements and their errors."""

from tests.e2e.compare.session import produce_body
from tests.support import share_member
from tests.support.kafka_codec import batch
from tests.support.share_member import ACCEPT, GAP, REJECT, RELEASE, RENEW

OVERRIDES = share_member.QUICK_ASSIGNMENT
_UNKNOWN_TOPIC = b"\x44" * 16


class _Member:
    """Records its requests in one version, and tracks the epoch of its session."""

    def __init__(self, s, version, group, topic_id, name):
        self.s, self.version, self.group, self.topic_id, self.name = s, version, group, topic_id, name
        self.connection = s.connect()
        self.epoch = 0

    def call(self, label, api, acknowledgements=(), topic_id=None, partition=0, on=None, **fields):
        batches = [
            {"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types}
            for first, last, types in acknowledgements
        ]
        rows = [{"PartitionIndex": partition, "AcknowledgementBatches": batches}]
        body = {
            "GroupId": self.group,
            "MemberId": self.name,
            "ShareSessionEpoch": self.epoch,
            "Topics": [{"TopicId": topic_id or self.topic_id, "Partitions": rows}],
        }
        response = self.s.call(f"{self.name}: {label}", api, self.version, body | fields, on=on or self.connection)
        if response["ErrorCode"] == 0:
            self.epoch += 1

    def fetch(self, label, acknowledgements=(), **fields):
        limits = {"MaxWaitMs": 5000, "MinBytes": 1, "MaxBytes": 1 << 20, "MaxRecords": 5, "BatchSize": 500}
        self.call(label, "ShareFetch", acknowledgements, **limits | fields)

    def acknowledge(self, label, *acknowledgements, **fields):
        self.call(label, "ShareAcknowledge", acknowledgements, **fields)


def run(s):
    for version in (1, 2):
        name = f"share-v{version}"
        topic_id = s.topic(name)
        for _ in range(8):
            records = batch([(None, b"job")] * 5, timestamp=s.now)
            s.main.call("Produce", 13, produce_body([(topic_id, [(0, records)])]))
        share_member.configure_group(s.main, name, share_member.FROM_THE_START)
        share_member.ShareMember(s.main, name).join(name)
        one, two = (_Member(s, version, name, topic_id, member) for member in ("one", "two"))
        _without_session(one)
        _delivery(one, two)
        _wrong_acknowledgements(one)
        if version >= 2:
            _record_limit_and_renew(one)
        _sessions(one, two)


def _without_session(one):
    one.fetch("no group", GroupId=None)
    for member_id in ("", "x" * 37):
        one.fetch(f"member id of {len(member_id)} bytes", MemberId=member_id)
    one.fetch("opens with acknowledgements", [(0, 0, [ACCEPT])])
    one.acknowledge("opens by acknowledging")
    for epoch in (-1, 1):
        one.fetch(f"unknown session, epoch {epoch}", ShareSessionEpoch=epoch)
        one.acknowledge(f"unknown session, epoch {epoch}", ShareSessionEpoch=epoch)


def _delivery(one, two):
    one.fetch("gets a whole batch", MaxRecords=1)
    two.fetch("gets the next batches as two ranges", MaxRecords=10, BatchSize=5)
    one.acknowledge("one type per offset", (0, 4, [RELEASE, ACCEPT, REJECT, GAP, RELEASE]))
    one.fetch("gets the released records", MaxRecords=2)
    two.fetch("accepts while fetching one batch by size", [(5, 14, [ACCEPT])], MaxBytes=1)


def _wrong_acknowledgements(one):
    for label, batches in {
        "finished record": [(1, 1, [ACCEPT])],
        "another member's record": [(15, 15, [ACCEPT])],
        "partly wrong": [(0, 0, [ACCEPT]), (15, 15, [ACCEPT])],
        "undelivered record": [(30, 30, [ACCEPT])],
        "reversed range": [(4, 0, [ACCEPT])],
        "descending ranges": [(4, 4, [ACCEPT]), (0, 0, [ACCEPT])],
        "no type": [(0, 0, [])],
        "too few types": [(0, 4, [ACCEPT, ACCEPT])],
        "unknown type": [(0, 0, [5])],
        "renew without the flag": [(0, 0, [RENEW])],
    }.items():
        one.acknowledge(label, *batches)
    one.acknowledge("unknown topic", (0, 0, [ACCEPT]), topic_id=_UNKNOWN_TOPIC)
    one.acknowledge("unknown partition", (0, 0, [ACCEPT]), partition=7)
    one.acknowledge("still holds its records", (0, 0, [ACCEPT]), (4, 4, [ACCEPT]))
    one.acknowledge("below the start offset", (0, 0, [ACCEPT]))


def _record_limit_and_renew(one):
    one.fetch("record limit", MaxRecords=2, ShareAcquireMode=1)
    one.acknowledge("renews", (20, 21, [RENEW]), IsRenewAck=True)
    one.fetch("renews with limits", [(20, 21, [RENEW])], IsRenewAck=True)
    no_limits = {"MaxWaitMs": 0, "MinBytes": 0, "MaxBytes": 0, "MaxRecords": 0}
    one.fetch("renews without fetching", [(20, 21, [RENEW, ACCEPT])], IsRenewAck=True, **no_limits)


def _sessions(one, two):
    one.fetch("wrong epoch", ShareSessionEpoch=one.epoch + 1)
    one.acknowledge("wrong epoch", ShareSessionEpoch=one.epoch - 1)
    two.acknowledge("uses another connection", (15, 15, [ACCEPT]), on=one.s.main)
    forgotten = [{"TopicId": one.topic_id, "Partitions": [0]}]
    one.fetch("has only an unknown topic", topic_id=_UNKNOWN_TOPIC, ForgottenTopicsData=forgotten)
    two.fetch("closes", [(16, 16, [ACCEPT])], ShareSessionEpoch=-1)
    two.fetch("after closing")
    one.acknowledge("closes", ShareSessionEpoch=-1)
