"""What write_stored_data writes. Extend it when a release stores something new."""

import random

from tests.compatibility import (
    stored_comparison,
    stored_journals,
    stored_security,
    stored_share_groups,
    stored_streams_groups,
    stored_tiering,
    stored_tokens,
)
from tests.compatibility.stored_state import TOPIC_RESOURCE
from tests.compatibility.stored_transactions import Transaction
from tests.e2e.case import await_equal, await_that
from tests.support import compression, journals, sasl, share_member, streams_member, tiered
from tests.support.secured import acl

FORMAT_VERSION = 8
BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE = 4, 16, 32
THOUSAND_YEARS_MS = 1000 * 365 * 86_400_000
# A producer expires at most 25 days after the timestamp of its last batch, so these batches are dated 2500.
PRODUCER_TIMESTAMP_MS = 16_725_225_600_000

# Nothing may expire, whatever the date is when the directory is opened.
SETTINGS = {
    **stored_security.SETTINGS,
    **share_member.QUICK_ASSIGNMENT,
    **streams_member.QUICK_ASSIGNMENT,
    **tiered.settings(),
    "delegation.token.expiry.time.ms": str(THOUSAND_YEARS_MS),
    "delegation.token.max.lifetime.ms": str(2 * THOUSAND_YEARS_MS),
    "delegation.token.secret.key": "key-of-the-stored-tokens",
    "group.consumer.assignment.interval.ms": "0",
    "group.consumer.max.session.timeout.ms": "1800000",
    "group.consumer.session.timeout.ms": "1800000",
    "group.share.max.session.timeout.ms": "1800000",
    "group.share.session.timeout.ms": "1800000",
    "group.streams.max.session.timeout.ms": "1800000",
    "group.streams.session.timeout.ms": "1800000",
    "log.retention.ms": "-1",
    "offsets.retention.minutes": str(2**31 - 1),
    "pelton.shards": "2",
    "remote.fetch.max.wait.ms": "15000",
}
SINGLE_NODE_SETTINGS = SETTINGS | {
    "pelton.metrics.listener": "",
    "pelton.remote.backup.enable": "true",
    "pelton.shards": str(stored_journals.SHARDS),
}
CLUSTER_SETTINGS = SETTINGS | {
    "rlmm.config.remote.log.metadata.topic.min.isr": "1",
    "rlmm.config.remote.log.metadata.topic.replication.factor": "2",
}
# With these settings, the first run compacts and verifies its logs at once, and replaces the start of the metadata log
# with a snapshot.
FIRST_RUN_SETTINGS = {
    "log.cleaner.backoff.ms": 50,
    "metadata.log.max.record.bytes.between.snapshots": 1,
    "metadata.max.retention.bytes": 1,
    "internal.metadata.log.segment.bytes": 2048,
    "internal.metadata.delete.delay.millis": 0,
    "pelton.log.verifier.interval.ms": 500,
}
SMALL_SEGMENTS = {"internal.segment.bytes": 1024, "index.interval.bytes": 128}
FUTURE_TIMESTAMPS = {"message.timestamp.after.max.ms": THOUSAND_YEARS_MS}
# An archive of a killed broker must have records of these topics that only a journal has made durable.
JOURNALED_TOPICS = {"journaled", "__consumer_offsets", "__share_group_state", "__transaction_state"}


def varied_records(seed):
    noise = random.Random(seed).randbytes
    return [
        (f"key {seed}".encode(), noise(40), [("trace", noise(4)), ("trace", b""), ("null", None)]),
        (None, f"value {seed} ".encode() * 10, ()),
        (b"", None, ()),
    ]


def write_records(client, rounds):
    for number in rounds:
        for partition, codec in enumerate(compression.CODECS):
            client.produce("codecs", partition, varied_records(f"{codec} {number}"), codec=codec)
        client.produce("trimmed", 0, varied_records(f"trimmed {number}"))


def write_compacted_topic(client):
    configs = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01, "delete.retention.ms": THOUSAND_YEARS_MS}
    client.create_topic("compacted", 1, SMALL_SEGMENTS | configs)
    client.produce("compacted", 0, [(b"written once", b"stays", [("header", b"stays")]), (b"deleted", b"goes", ())])
    for number in range(20):
        records = [(f"key {key}".encode(), f"version {number}".encode() * 5, ()) for key in range(number % 4 + 1)]
        records.append((f"only in batch {number}".encode(), b"stays", ()))
        client.produce("compacted", 0, records, codec=compression.CODECS[number % len(compression.CODECS)])
    client.produce("compacted", 0, [(b"deleted", None, ())])
    # This batch is too large for the active segment, so all earlier records become eligible for compaction.
    client.produce("compacted", 0, [(b"last", b"x" * 930, ())])
    await_compaction(client)


def await_compaction(client):
    await_equal(
        lambda: stored_comparison.records_of(client.connection.read_log(client.state.topic_id("compacted"))),
        stored_comparison.compacted_records(client.state.topics["compacted"]["partitions"][0]),
        "records after compaction",
    )


def write_transactions(client, run, topic="transactional"):
    """Commits and aborts in both versions of the protocol. The transactions overlap in the log."""
    transactions = [Transaction.create(client, f"{run} {number}", version=number // 2 + 1) for number in range(4)]
    for part in range(2):
        for number, transaction in enumerate(transactions):
            transaction.produce(topic, varied_records(f"{run} {number} {part}"))
    for number, transaction in enumerate(transactions):
        transaction.commit_offset("standalone", topic, number + 1).end(commit=number % 2 == 0)


def open_transactions(client, run):
    """Leaves a transaction of each version open, with a pending offset."""
    for version in (1, 2):
        name = f"open in the {run} run, version {version}"
        client.commit(name, "pending", 0, 1)
        transaction = Transaction.create(client, name, version)
        transaction.produce("pending", varied_records(name)).commit_offset(name, "pending", 2)


def write_security(client):
    stored_security.add_acls(
        client,
        acl("alice", "READ", "TOPIC", "codecs"),
        acl("alice", "WRITE", "TOPIC", "tr", pattern="PREFIXED"),
        acl("*", "ALL", "GROUP", "*", permission="DENY", host="192.0.2.1"),
        acl("removed", "ALTER", "CLUSTER"),
        acl(stored_tokens.REQUESTER, "CREATE_TOKENS", "USER", "User:bob"),
    )
    for name in ("alice", "bob", "removed"):
        stored_security.set_user(client, name, sasl.SCRAM_256, f"first password of {name}")
    stored_security.set_user(client, "alice", sasl.SCRAM_512, "another password", iterations=8192)
    stored_security.set_quotas(client, {"user": "alice"}, {"producer_byte_rate": 10**6, "request_percentage": 12.5})
    stored_security.set_quotas(client, {"user": "bob", "client-id": None}, {"controller_mutation_rate": 50})
    stored_security.set_quotas(client, {"client-id": "removed"}, {"consumer_byte_rate": 10**6})
    stored_security.set_quotas(client, {"ip": "192.0.2.1"}, {"connection_creation_rate": 100})


def change_security(client):
    stored_security.delete_acl(client, acl("removed", "ALTER", "CLUSTER"))
    stored_security.add_acls(client, acl("bob", "WRITE", "TRANSACTIONAL_ID", "orders"))
    stored_security.delete_user(client, "removed", sasl.SCRAM_256)
    stored_security.set_user(client, "bob", sasl.SCRAM_256, "second password of bob")
    stored_security.set_quotas(client, {"client-id": "removed"}, {"consumer_byte_rate": None})
    stored_security.set_quotas(client, {"user": "alice"}, {"producer_byte_rate": None, "consumer_byte_rate": 10**7})


def write_tiered_records(client, run):
    for codec in compression.CODECS:
        client.produce("tiered", 0, varied_records(f"tiered {run} {codec}"), codec=codec)
    write_transactions(client, f"tiered {run}", "tiered-transactional")
    for topic in ("tiered", "tiered-transactional"):
        stored_tiering.offload(client, topic)


def write_tiered_topics(client):
    configs = SMALL_SEGMENTS | {"remote.storage.enable": "true", "local.retention.bytes": 1, "file.delete.delay.ms": 0}
    client.create_topic("tiered", 1, configs)
    client.create_topic("tiered-transactional", 1, configs | FUTURE_TIMESTAMPS)
    client.produce("tiered-transactional", 0, varied_records("outside a transaction"), PRODUCER_TIMESTAMP_MS)
    client.create_topic("tiered-deleted", 1, configs)
    for topic in ("tiered", "tiered-deleted"):
        client.produce(topic, 0, varied_records("deleted from the store"))
        stored_tiering.offload(client, topic)
    write_tiered_records(client, "first")
    # A partition of __remote_log_metadata gets a snapshot after 100 records. These uploads and deletions write more.
    client.create_topic("tiered-snapshot", 1, configs)
    for number in range(40):
        client.produce("tiered-snapshot", 0, [(b"%d" % number, b"x" * 930, ())])
    stored_tiering.offload(client, "tiered-snapshot")
    client.delete_records("tiered-snapshot", 0, 37)


def consume_jobs(client, *group_ids):
    client.produce("jobs", 0, varied_records("jobs"))
    for group_id in group_ids:
        stored_share_groups.consume(client, group_id)


def write_share_groups(client):
    client.set_config(GROUP_RESOURCE, "workers", "share.record.lock.duration.ms", "60000")
    client.create_topic("jobs")
    client.produce("jobs", 0, varied_records("first jobs"))
    group_ids = ("workers", "idle workers", "reset workers", "deleted workers")
    for start, group_id in enumerate(group_ids):
        stored_share_groups.reset(client, group_id, "jobs", start)
    consume_jobs(client, *group_ids)


def change_share_groups(client):
    consume_jobs(client, "workers", "idle workers")
    for group_id in ("idle workers", "reset workers", "deleted workers"):
        stored_share_groups.leave(client, group_id)
    stored_share_groups.reset(client, "reset workers", "jobs", 1)
    stored_share_groups.delete(client, "deleted workers")


def first_run(client, listener):
    """Writes the state that ends up in the metadata snapshot and in producer snapshots."""
    client.set_config(BROKER_RESOURCE, "1", "max.connections.per.ip", "777")
    client.set_config(BROKER_RESOURCE, "", "message.max.bytes", "2000000")
    for key in ("pelton.groups.max.bytes", "pelton.transactions.max.bytes"):
        client.set_config(BROKER_RESOURCE, "", key, "500000000")
    client.set_config(GROUP_RESOURCE, "stable", "consumer.session.timeout.ms", "50000")
    client.set_config(CLIENT_METRICS_RESOURCE, "subscription", "interval.ms", "60000")
    write_security(client)
    client.create_topic("journaled", 2)
    client.create_topic(stored_journals.TOPIC, int(client.state.settings["pelton.shards"]))
    client.create_topic("codecs", len(compression.CODECS), SMALL_SEGMENTS | {"max.message.bytes": 500_000})
    client.create_topic("trimmed", 1, SMALL_SEGMENTS | {"retention.ms": THOUSAND_YEARS_MS})
    client.create_topic("idempotent", 1, SMALL_SEGMENTS | FUTURE_TIMESTAMPS)
    for topic in ("deleted", "recreated"):
        client.create_topic(topic, 2, {"retention.bytes": 10**9})
        client.produce(topic, 0, varied_records(topic))
    for owner in ("alice", "bob", "alice"):
        stored_tokens.create(listener, client.state, owner)
    write_records(client, range(8))
    write_compacted_topic(client)
    for number in range(2):
        producer = client.new_producer("idempotent")
        client.produce_idempotently(producer, varied_records("first"), PRODUCER_TIMESTAMP_MS + number * 1000)

    client.commit("standalone", "codecs", 0, 3, "replaced by a later commit")
    client.commit("standalone", "codecs", 1, 6, "metadata \u00e9")
    client.commit("deleted", "codecs", 0, 1)
    client.join_group("stable")
    client.commit("stable", "codecs", 2, 9)
    client.leave_group("stable")
    client.join_consumer_group("by name", "codecs")
    client.commit("by name", "codecs", 3, 6)

    for topic in ("transactional", "pending"):
        client.create_topic(topic, 1, SMALL_SEGMENTS | FUTURE_TIMESTAMPS)
        client.produce(topic, 0, varied_records("outside a transaction"), PRODUCER_TIMESTAMP_MS)
    write_transactions(client, "first")
    open_transactions(client, "first")

    write_tiered_topics(client)
    write_share_groups(client)
    stored_streams_groups.join(client, "wordcount", "journaled")
    client.commit("wordcount", "journaled", 1, 0)


def second_run(client, listener):
    """Writes the state that follows the snapshots, which recovery has to replay in the killed directory."""
    client.set_config(BROKER_RESOURCE, "", "log.index.interval.bytes", "2048")
    client.set_config(TOPIC_RESOURCE, "codecs", "max.message.bytes", None)
    client.set_config(TOPIC_RESOURCE, "codecs", "retention.bytes", "1000000000")
    client.delete_topic("deleted")
    client.delete_topic("recreated")
    client.create_topic("recreated")
    client.produce("recreated", 0, varied_records("second topic of this name"))
    client.add_partition("trimmed")
    write_records(client, range(8, 12))
    client.delete_records("trimmed", 0, 16)  # This offset is inside a batch of the second segment.

    bumped = client.state.producers[1]
    bumped.update(epoch=1, next_sequence=0, batches=[])
    for producer in (bumped, client.new_producer("idempotent")):
        for number in range(3):
            client.produce_idempotently(producer, varied_records(f"second {number}"))
    client.new_producer("idempotent")  # This id appears in no batch and still must not be assigned again.

    client.commit("standalone", "codecs", 0, 30)
    client.delete_group("deleted")
    for group_id, instance_id in (("stable", None), ("static", "instance-1"), ("empty", None)):
        client.join_group(group_id, instance_id)
        client.commit(group_id, "trimmed", 0, 20, f"committed by {group_id}")
    client.leave_group("empty")
    client.join_consumer_group("by pattern", "trimmed", "instance-2", pattern="trim.*")
    client.commit("by pattern", "trimmed", 0, 21)

    change_security(client)
    write_transactions(client, "second")
    open_transactions(client, "second")

    _, renewed, revoked = client.state.tokens
    stored_tokens.renew(listener, client.state, renewed, THOUSAND_YEARS_MS // 2)
    stored_tokens.revoke(listener, client.state, revoked)
    stored_tokens.create(listener, client.state, "bob")
    client.delete_topic("tiered-deleted")
    client.delete_records("tiered", 0, 5)  # This offset is inside a batch of the third remote segment.
    write_tiered_records(client, "second")
    change_share_groups(client)
    stored_streams_groups.join(client, "static-streams", "tiered", "instance-3")
    client.commit("static-streams", "tiered", 0, 10, "in the store")


def last_writes(client, log_dirs):
    """Writes small appends of each kind. Unless the broker has a second to sync them, they are only in its journals."""
    transaction = Transaction.create(client, "last", version=2)

    def is_journaled():
        values = []
        for topic in (stored_journals.TOPIC, "journaled"):
            for partition in range(len(client.state.topics[topic]["partitions"])):
                values.append(random.randbytes(16))
                client.produce(topic, partition, [(None, values[-1], ())])
        client.commit("standalone", "journaled", 0, 1, values[0].hex())
        return all(any(journals.hold(folder, value) for folder in log_dirs) for value in values)

    await_that(is_journaled, "no journal has the records")
    # The first append to a log after its opening may be synced directly.
    for commit in (False, True, False):
        transaction.produce("transactional", varied_records(f"last {commit}"))
        transaction.commit_offset("standalone", "journaled", 2).end(commit)
        consume_jobs(client, "workers")
    await_that(is_journaled, "no journal has the records")
