"""A revoked permission takes effect in state that outlives a check: fetch sessions, waiting fetches and cached Metadata
responses. Pelton applies an ACL change on every shard before it responds, so no case waits for one."""

import contextlib

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.e2e.compare.session import fetch_body
from tests.support import metrics, sasl, transactional
from tests.support.kafka_codec import batch
from tests.support.secured import Secured, acl, create_acls, delete_acls, set_quotas

_DENIED = 29
_PELTON = ("pelton",)
_READ = acl("alice", "READ", "TOPIC", "secret")
_READ_PUBLIC = acl("alice", "READ", "TOPIC", "public")


def _site(context, shards=2):
    site = Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN], authorizer=True)
    return site.start(context.overrides | metrics.listener() | {"pelton.shards": shards})


def _results(response):
    """Returns the error, the high watermark and the presence of records for each partition of a Fetch response."""
    return [
        (partition["ErrorCode"], partition["HighWatermark"], bool(partition["Records"]))
        for topic in response["Responses"]
        for partition in topic["Partitions"]
    ]


def _await_waiting(site, count):
    await_equal(
        lambda: metrics.value(site.broker, "kafka_delayed_operations", operation="Fetch"), count, "waiting fetches"
    )


@case(brokers=_PELTON)
def fetch_session(context):
    """An incremental fetch names no topic, and is denied anyway. The session continues after a new grant."""
    site = _site(context)
    with site.admin() as admin, site.connect("alice") as alice:
        topic_id = admin.create_topic("secret")
        create_acls(admin, [_READ])
        for end, (version, topic) in enumerate(((12, "secret"), (17, topic_id))):
            first = alice.call("Fetch", version, fetch_body([(topic, [(0, end, {})])], epoch=0))
            expect_equal(_results(first), [(0, end, False)], "the first fetch")
            delete_acls(admin, [_READ])
            admin.produce(topic_id, 0, batch([(None, b"after the revocation")]))
            denied = alice.call("Fetch", version, fetch_body([], session=first["SessionId"], epoch=1))
            expect_equal(_results(denied), [(_DENIED, -1, False)], "the fetch after the revocation")
            create_acls(admin, [_READ])
            allowed = alice.call("Fetch", version, fetch_body([], session=first["SessionId"], epoch=2))
            expect_equal(_results(allowed), [(0, end + 1, True)], "the fetch after the new grant")


@case(brokers=_PELTON)
def waiting_fetch(context):
    """A fetch that began to wait while it was allowed gets no record of a later produce, on whichever shard."""
    site = _site(context)
    with site.admin() as admin, site.connect("alice") as alice:
        secret, public = admin.create_topic("secret", 2), admin.create_topic("public")
        ends = [0, 0]
        for partitions in ([0], [1], [0, 1]):
            create_acls(admin, [_READ, _READ_PUBLIC])
            wanted = [(secret, [(index, ends[index], {}) for index in partitions])]
            others = [(public, [(0, 0, {})])] if len(partitions) > 1 else []
            alice.send("Fetch", 17, fetch_body(wanted + others, max_wait=60000))
            _await_waiting(site, 1)
            delete_acls(admin, [_READ])
            admin.produce(secret, partitions[0], batch([(None, b"after the revocation")]))
            ends[partitions[0]] += 1
            expected = [(0, 0, False)] * len(others) + [(_DENIED, -1, False)] * len(partitions)
            expect_equal(_results(alice.receive()), expected, f"the fetch of partitions {partitions}")


@case(brokers=_PELTON)
def parked_fetches(context):
    """Above 1,024 requests on a shard, waiting fetches are parked. They are authorized again too."""
    site, clients, pipelined = _site(context, shards=1), 30, 40
    with site.admin() as admin, contextlib.ExitStack() as stack:
        secret = admin.create_topic("secret")
        create_acls(admin, [_READ])
        connections = [stack.enter_context(site.connect("alice")) for _ in range(clients)]
        for connection in connections * pipelined:
            connection.send("Fetch", 17, fetch_body([(secret, [(0, 0, {})])], max_wait=60000))
        _await_waiting(site, clients * pipelined)
        delete_acls(admin, [_READ])
        admin.produce(secret, 0, batch([(None, b"after the revocation")]))
        for connection in connections * pipelined:
            expect_equal(_results(connection.receive()), [(_DENIED, -1, False)], "a waiting fetch")


def _all_topics(connection):
    return connection.call("Metadata", 12, {"Topics": None})


def _visible(connection):
    return sorted(topic["Name"] for topic in _all_topics(connection)["Topics"])


@case(brokers=_PELTON)
def cached_metadata(context):
    """Users who share a shard and a listener each see their own topics, and a throttled user sees its throttle time."""
    site = _site(context, shards=1)
    with site.admin() as admin, site.connect("alice") as alice, site.connect("bob") as bob:
        for name in ("public", "secret"):
            admin.create_topic(name)
        create_acls(admin, [_READ, _READ_PUBLIC, acl("bob", "DESCRIBE", "TOPIC", "public")])
        for _ in range(2):
            expect_equal(_visible(bob), ["public"], "bob's topics")
            expect_equal(_visible(alice), ["public", "secret"], "alice's topics")
        delete_acls(admin, [_READ])
        with site.connect("admin") as superuser:
            expect_equal(_visible(superuser), ["public", "secret"], "the super user's topics")
        expect_equal(_visible(alice), ["public"], "alice's topics after the revocation")
        create_acls(admin, [_READ])
        set_quotas(admin, {"user": "alice"}, {"request_percentage": 0.01})
        await_that(lambda: _all_topics(alice)["ThrottleTimeMs"] > 0, "Metadata never reports a throttle time")


@case(brokers=_PELTON)
def regular_expression(context):
    """A subscription by regular expression matches only the topics that the member may describe."""
    site = _site(context)
    with site.admin() as admin, site.connect("alice") as alice:
        public = admin.create_topic("public")
        admin.create_topic("secret")
        create_acls(admin, [_READ_PUBLIC, acl("alice", "READ", "GROUP", "readers")])
        call = transactional.checked_calls(alice)
        call("FindCoordinator", 4, {"CoordinatorKeys": ["readers"]})
        member = {"GroupId": "readers", "MemberId": "one"}
        joining = {"RebalanceTimeoutMs": 60000, "SubscribedTopicRegex": ".*", "TopicPartitions": []}
        last = call("ConsumerGroupHeartbeat", 1, member | joining)

        def assigned():
            if not (last["Assignment"] and last["Assignment"]["TopicPartitions"]):
                last.update(call("ConsumerGroupHeartbeat", 1, member | {"MemberEpoch": last["MemberEpoch"]}))
            return [topic["TopicId"] for topic in (last["Assignment"] or {}).get("TopicPartitions", [])]

        await_that(assigned, "the member gets no assignment")
        expect_equal(assigned(), [public], "the assigned topics")


@case(brokers=_PELTON)
def audited_configuration(context):
    """The audit log names the security-related keys that a request sets or deletes, and never their values."""
    site = _site(context)
    key = "listener.name.sasl_plaintext.ssl.key.password"
    with site.connect("admin") as admin:
        configs = [{"Name": key, "Value": "not-for-the-log"}, {"Name": "log.retention.ms", "Value": "86400000"}]
        for api, values in (("IncrementalAlterConfigs", configs), ("AlterConfigs", [])):
            response = admin.call(api, 1, {"Resources": [{"ResourceType": 4, "ResourceName": "1", "Configs": values}]})
            expect_equal(response["Responses"][0]["ErrorCode"], 0, f"the error of {response}")
    await_log(site.broker, *(f"{verb} the configuration key {key} of broker 1" for verb in ("set", "deleted")))
    log = site.broker.log_file.read_text()
    expect("not-for-the-log" not in log, "the log has the value")
    expect("key log.retention.ms" not in log, "the audit log has a key that is not about security")


@case(brokers=_PELTON)
def audited_producer_id(context):
    """InitProducerId is the first request that a producer without ACLs is denied, so the denial is logged."""
    site = _site(context)
    with site.connect("alice") as alice:
        expect_equal(alice.call("InitProducerId", 4, {"TransactionalId": None})["ErrorCode"], 31, "the error")
    await_log(site.broker, "api=InitProducerId operation=IdempotentWrite")
