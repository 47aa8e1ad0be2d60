"""Share groups as a member sees them on a raw connection: durability, locks, transactions, TLS, quotas and errors."""

import contextlib
import select
import tarfile

from tests.compatibility.stored_data import ARCHIVES
from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.support import kafka_codec, processes, streams_member, transactional
from tests.support.certificates import Authority, tls_settings
from tests.support.connection import Connection
from tests.support.secured import set_quotas
from tests.support.share_member import (
    ACCEPT,
    FROM_THE_START,
    QUICK_ASSIGNMENT,
    REJECT,
    RELEASE,
    ShareMember,
    configure_group,
    dead_letters,
    deliveries,
    lag,
)
from tests.support.tls_client import TlsClient
from tests.support.transactional import error_codes

_PELTON = ("pelton",)
_TOPIC, _GROUP = "jobs", "workers"
# No lock expires unless a case asks for it.
_SETTINGS = QUICK_ASSIGNMENT | {
    "group.share.min.record.lock.duration.ms": 1000,
    "group.share.max.record.lock.duration.ms": 600_000,
    "group.share.record.lock.duration.ms": 600_000,
}
_UNSUPPORTED_VERSION, _INVALID_REQUEST, _UNKNOWN_TOPIC_ID = 35, 42, 100
_INVALID_RECORD_STATE, _SESSION_NOT_FOUND, _INVALID_SESSION_EPOCH = 121, 122, 123


def _prepare(connection, values, configs=None):
    """Creates the topic with one batch of these values, and configures the group. Returns the topic id."""
    topic_id = connection.create_topic(_TOPIC)
    if values:
        _produce(connection, topic_id, values)
    configure_group(connection, _GROUP, FROM_THE_START | (configs or {}))
    return topic_id


def _produce(connection, topic_id, values):
    result = connection.produce(topic_id, 0, kafka_codec.batch([(None, value) for value in values]))
    expect_equal(result["ErrorCode"], 0, "error of Produce")


def _join(connection):
    return ShareMember(connection, _GROUP).join(_TOPIC)


def _counts(received):
    return {delivery.offset: delivery.delivery_count for delivery in received}


@case(smoke=True)
def acknowledgements_survive_a_kill(context):
    """Finished records never return, a released one keeps its count, and an unacknowledged one is not skipped."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id = _prepare(connection, [b"%d" % offset for offset in range(6)])
        member = _join(connection)
        expect_equal(member.receive(topic_id, 6), [(n, 1, b"%d" % n) for n in range(6)], "deliveries")
        acknowledgements = [(0, 1, ACCEPT), (3, 5, [REJECT, RELEASE, ACCEPT])]
        expect_equal(member.acknowledge(topic_id, acknowledgements), 0, "error of the acknowledgement")
        broker.kill9()
    with Connection(broker.start().port) as connection:
        expect_equal(lag(connection, _GROUP, _TOPIC), 2, "lag")
        expect_equal(member.reconnect(connection).heartbeat()["ErrorCode"], 0, "error of the member's heartbeat")
        expect_equal(_counts(member.receive(topic_id, 2)), {2: 1, 4: 2}, "delivery counts after the restart")
        expect_equal(member.acknowledge(topic_id, [(2, 2, ACCEPT), (4, 4, ACCEPT)]), 0, "error of the acknowledgement")
        expect_equal(lag(connection, _GROUP, _TOPIC), 0, "lag at the end")


def _add_partition(connection, topic_id, partition):
    """Adds the partition and writes 5 records to it."""
    topics = [{"Name": _TOPIC, "Count": partition + 1, "Assignments": None}]
    transactional.checked_calls(connection)("CreatePartitions", 3, {"Topics": topics, "TimeoutMs": 30_000})
    batch = kafka_codec.batch([(None, b"job")] * 5)
    await_equal(lambda: connection.produce(topic_id, partition, batch)["ErrorCode"], 0, "error of Produce")


@case()
def added_partitions_deliver_from_their_start(context):
    """The default share.auto.offset.reset=latest applies only to the partitions that the topic had at first."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(_TOPIC)
        _produce(connection, topic_id, [b"before the group"])
        member = _join(connection)
        expect_equal(deliveries(member.fetch(topic_id, MaxWaitMs=50)), [], "deliveries of the first partition")
        _add_partition(connection, topic_id, 1)
        member.await_partition(1)
        expect_equal(lag(connection, _GROUP, _TOPIC, 1), 5, "lag before the first fetch")
        expect_equal(_counts(member.receive(topic_id, 5, 1)), dict.fromkeys(range(5), 1), "delivery counts")
        member.heartbeat(MemberEpoch=-1)
        _add_partition(connection, topic_id, 2)
        broker.kill9()
    with Connection(broker.start().port) as connection:
        member = _join(connection).await_partition(2)
        topics = [{"Name": _TOPIC, "Partitions": [{"PartitionIndex": 2, "Offset": 2}]}]
        transactional.checked_calls(connection)("DeleteRecords", 2, {"Topics": topics, "TimeoutMs": 30_000})
        expect_equal(_counts(member.receive(topic_id, 3, 2)), {2: 1, 3: 1, 4: 1}, "counts above the log start offset")


@case()
def locks_expire(context):
    """An expired record goes to another member, and to the dead-letter queue at the delivery limit."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as first, Connection(broker.port) as second:
        queue = first.create_topic("dlq.jobs", configs={"errors.deadletterqueue.group.enable": "true"})
        configs = {
            "share.record.lock.duration.ms": 1000,
            "share.delivery.count.limit": 2,
            "errors.deadletterqueue.topic.name": "dlq.jobs",
            "errors.deadletterqueue.copy.record.enable": "true",
        }
        topic_id = _prepare(first, [b"slow"], configs)
        slow, other = _join(first), _join(second)
        expect_equal(slow.receive(topic_id, 1), [(0, 1, b"slow")], "the first delivery")
        expect_equal(other.receive(topic_id, 1), [(0, 2, b"slow")], "the delivery after the expiry")
        await_equal(lambda: dead_letters(first, queue), [(0, b"slow")], "dead letters")
        await_equal(lambda: lag(first, _GROUP, _TOPIC), 0, "lag")


@case()
def disconnecting_releases_records(context):
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id = _prepare(connection, [b"job"])
        other = _join(connection)
        with Connection(broker.port) as short_lived:
            _join(short_lived).receive(topic_id, 1)
            expect_equal(deliveries(other.fetch(topic_id, MaxWaitMs=50)), [], "deliveries of a locked record")
        expect_equal(other.receive(topic_id, 1), [(0, 2, b"job")], "the delivery after the disconnection")


@case()
def read_committed(context):
    """The broker withholds open transactions and skips aborted ones."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection:
        topic_id = _prepare(connection, [], {"share.isolation.level": "read_committed"})
        transactional.wait_for_transaction_coordinators(connection)
        producer = transactional.Producer(transactional.checked_calls(connection), "writer")
        producer.init()
        for value, commit in ((b"aborted", False), (b"committed", True)):
            producer.produce(_TOPIC, 0, value)
            producer.end(commit)
        producer.produce(_TOPIC, 0, b"open")
        member = _join(connection)
        expect_equal(member.receive(topic_id, 1), [(2, 1, b"committed")], "deliveries")
        expect_equal(deliveries(member.fetch(topic_id, MaxWaitMs=50)), [], "deliveries while a transaction is open")
        producer.end(True)
        expect_equal(member.receive(topic_id, 1), [(4, 1, b"open")], "deliveries after the commit")


@case(brokers=_PELTON)
def over_tls(context):
    """Small and large batches take different send paths."""
    broker, port = context.own_unstarted(), processes.free_port()
    identity = Authority(context.folder("certificates")).issue("broker")
    broker.start(context.overrides | _SETTINGS | tls_settings(broker, port, identity) | {"log.retention.hours": -1})
    with TlsClient(port) as client:
        connection = Connection(over=client)
        topic_id = _prepare(connection, [])
        member = _join(connection)
        for offset, value in enumerate((b"small", bytes(range(256)) * 400)):
            _produce(connection, topic_id, [value])
            expect(member.receive(topic_id, 1) == [(offset, 1, value)], f"a wrong delivery at offset {offset}")
            expect_equal(member.acknowledge(topic_id, [(offset, offset, ACCEPT)]), 0, "error of the acknowledgement")


@case(brokers=_PELTON)
def fetch_quota(context):
    """consumer_byte_rate mutes the member's connection until the quota is raised, and no record is lost."""
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as admin, Connection(broker.port, client_id="app") as connection:
        topic_id = _prepare(admin, [b"first"])
        member = _join(connection)
        member.receive(topic_id, 1)
        _produce(admin, topic_id, [bytes(10_000)])
        set_quotas(admin, {"client-id": "app"}, {"consumer_byte_rate": 1})
        response = member.fetch(topic_id, MaxWaitMs=10_000)
        expect(response["ThrottleTimeMs"] > 0, "the response has no throttle time")
        connection.send("Metadata", 12, {"Topics": []})
        expect_equal(select.select([connection.socket], [], [], 0.3)[0], [], "sockets with a response")
        set_quotas(admin, {"client-id": "app"}, {"consumer_byte_rate": 10**9})
        connection.receive()
        expect_equal(_counts(deliveries(response) or member.receive(topic_id, 1)), {1: 1}, "delivery counts")


@case()
def bad_acknowledgements_change_nothing(context):
    broker = context.own(_SETTINGS)
    with Connection(broker.port) as connection, Connection(broker.port) as elsewhere:
        topic_id = _prepare(connection, [b"a", b"b", b"c"])
        member, stranger = _join(connection), _join(elsewhere)
        member.receive(topic_id, 3)
        for what, acknowledgements, error in (
            ("a reversed range", [(2, 0, ACCEPT)], _INVALID_REQUEST),
            ("ranges out of order", [(2, 2, ACCEPT), (0, 0, ACCEPT)], _INVALID_REQUEST),
            ("no type", [(0, 2, [])], _INVALID_REQUEST),
            ("too few types", [(0, 2, [ACCEPT, ACCEPT])], _INVALID_REQUEST),
            ("an unknown type", [(0, 2, 9)], _INVALID_REQUEST),
            ("a range that ends beyond the log", [(0, 2**63 - 2, ACCEPT)], _INVALID_REQUEST),
        ):
            expect_equal(member.acknowledge(topic_id, acknowledgements), error, f"error for {what}")
        everything = [(0, 2, ACCEPT)]
        expect_equal(member.acknowledge(b"no such topic id", everything), _UNKNOWN_TOPIC_ID, "error for another topic")
        stale = member.acknowledge(topic_id, everything, ShareSessionEpoch=1000)
        expect_equal(stale, _INVALID_SESSION_EPOCH, "error for a wrong session epoch")
        without_session = stranger.acknowledge(topic_id, everything, ShareSessionEpoch=1)
        expect_equal(without_session, _SESSION_NOT_FOUND, "error without a session")
        stranger.fetch(topic_id)
        expect_equal(stranger.acknowledge(topic_id, everything), _INVALID_RECORD_STATE, "error for another member")
        expect_equal(member.acknowledge(topic_id, everything), 0, "error of the valid acknowledgement")
        expect_equal(lag(connection, _GROUP, _TOPIC), 0, "lag")


def _join_errors(connection):
    """Returns the errors of joining a share group and a streams group."""
    transactional.call_when_ready(connection, "FindCoordinator", 6, {"CoordinatorKeys": [_GROUP]})
    share = ShareMember(connection, "probe").heartbeat(SubscribedTopicNames=[_TOPIC])
    join = streams_member.join_body("application", "member", [_TOPIC])
    return share["ErrorCode"], transactional.call_when_ready(connection, "StreamsGroupHeartbeat", 1, join)["ErrorCode"]


@case(brokers=_PELTON)
def enabled_in_an_earlier_directory(context):
    """The directories of both releases keep the features off until they are raised, which needs no restart."""
    for release in ("0ab409d", "e7b3eef5"):
        broker = context.own_unstarted()
        with tarfile.open(ARCHIVES / release / "clean.tar.xz") as files:
            files.extractall(broker.work_dir)
        broker.start(context.overrides | _SETTINGS | {"log.retention.check.interval.ms": 86_400_000})
        with contextlib.closing(broker), Connection(broker.port) as connection:
            topic_id = _prepare(connection, [b"job"])
            expect_equal(_join_errors(connection), (_UNSUPPORTED_VERSION,) * 2, f"errors in a directory of {release}")
            levels = {"share.version": 2, "streams.version": 1}
            updates = [{"Feature": name, "MaxVersionLevel": level} for name, level in levels.items()]
            response = connection.call("UpdateFeatures", 2, {"FeatureUpdates": updates})
            expect(not error_codes(response), f"UpdateFeatures: {response}")
            await_equal(lambda on=connection: _join_errors(on), (0, 0), "errors after the upgrade")
            expect_equal(_join(connection).receive(topic_id, 1), [(0, 1, b"job")], "deliveries")
