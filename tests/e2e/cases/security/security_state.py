"""ACLs, SCRAM users and quotas move with a log directory between Apache Kafka and Pelton, and apply on both."""

import time

from tests.e2e.case import await_equal, case, expect_equal
from tests.support import kafka_codec, sasl, secured

_TOPIC_AUTHORIZATION_FAILED = 29
_SCRAM = tuple(sasl.SCRAM_TYPES)
_LIMITED = {"producer_byte_rate": 1000}
# These names test how the two brokers store characters that SCRAM and metric names escape.
_KEPT, _REMOVED, _ADDED = "kept", "removed,=user", "added,=user/*"


def _grants(user):
    return [
        secured.acl(user, "WRITE", "TOPIC", "open-", pattern="PREFIXED"),
        secured.acl(user, "WRITE", "TOPIC", "open-except", permission="DENY", host="127.0.0.1"),
    ]


def _add_user(admin, user):
    for mechanism in _SCRAM:
        secured.set_scram_users(admin, mechanism, {user: secured.password(user)}, iterations=5000)
    secured.create_acls(admin, _grants(user))
    secured.set_quotas(admin, {"user": user, "client-id": "limited"}, _LIMITED)


def _remove_user(admin, user):
    for number in sasl.SCRAM_TYPES.values():
        response = admin.call("AlterUserScramCredentials", 0, {"Deletions": [{"Name": user, "Mechanism": number}]})
        expect_equal(response["Results"][0]["ErrorCode"], 0, f"deleting {user}")
    secured.delete_acls(admin, _grants(user))
    secured.set_quotas(admin, {"user": user, "client-id": "limited"}, dict.fromkeys(_LIMITED))


def _described(admin):
    """Returns the sorted users of the credentials, ACLs and quotas."""
    any_acl = dict.fromkeys(("ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType"), 1)
    any_acl |= dict.fromkeys(("ResourceNameFilter", "PrincipalFilter", "HostFilter"))
    users = admin.call("DescribeUserScramCredentials", 0, {"Users": None})["Results"]
    resources = admin.call("DescribeAcls", 3, any_acl)["Resources"]
    quotas = admin.call("DescribeClientQuotas", 1, {"Components": []})["Entries"]
    return (
        sorted(user["User"] for user in users for _ in user["CredentialInfos"]),
        sorted(acl["Principal"].removeprefix("User:") for resource in resources for acl in resource["Acls"]),
        sorted(part["EntityName"] for quota in quotas for part in quota["Entity"] if part["EntityType"] == "user"),
    )


def _produce(site, user, mechanism, topic_id, client_id="script"):
    """Returns the error code, and whether the response has a throttle time."""
    data = {"Index": 0, "Records": kafka_codec.batch([(None, bytes(100_000))], timestamp=int(time.time() * 1000))}
    with site.connect(user, mechanism, client_id=client_id) as connection:
        request = {"Acks": -1, "TimeoutMs": 10000, "TopicData": [{"TopicId": topic_id, "PartitionData": [data]}]}
        response = connection.call("Produce", 13, request)
    return response["Responses"][0]["PartitionResponses"][0]["ErrorCode"], response["ThrottleTimeMs"] > 0


def _expect_users(site, topics, users):
    name = site.broker.name
    with site.admin() as admin:
        twice = sorted(users * 2)
        await_equal(lambda: _described(admin), (twice, twice, sorted(users)), f"users on {name}")
        for topic_id in topics.values():
            admin.wait_for_leader(topic_id)
    for mechanism in _SCRAM:
        for user in users:
            site.await_login(user, mechanism)
            outcomes = {topic: _produce(site, user, mechanism, topic_id) for topic, topic_id in topics.items()}
            denied = dict.fromkeys(("open-except", "closed"), (_TOPIC_AUTHORIZATION_FAILED, False))
            expect_equal(outcomes, {"open-1": (0, False)} | denied, f"produce of {user} on {name}")
        for user in {_REMOVED, _ADDED} - set(users):
            expect_equal(site.can_log_in(user, mechanism), False, f"login of {user} on {name}")
    for user in users:
        await_equal(
            lambda user=user: _produce(site, user, sasl.SCRAM_256, topics["open-1"], "limited"),
            (0, True),
            f"the quota of {user} on {name}",
        )


@case(brokers=("pelton",))
def to_pelton_and_back(context):
    """Apache Kafka creates two users. Pelton applies them, removes one and adds one. Apache Kafka applies that."""
    kafka, pelton = (
        secured.Secured(context.own_unstarted(kind), users=(), mechanisms=_SCRAM, authorizer=True)
        for kind in ("kafka", "pelton")
    )
    with kafka.start().admin() as admin:
        topics = {name: admin.create_topic(name) for name in ("open-1", "open-except", "closed")}
        _add_user(admin, _KEPT)
        _add_user(admin, _REMOVED)
    _expect_users(kafka, topics, [_KEPT, _REMOVED])
    kafka.broker.stop()

    pelton.start(context.overrides, data_dir=kafka.broker.data_dir)
    _expect_users(pelton, topics, [_KEPT, _REMOVED])
    with pelton.admin() as admin:
        _remove_user(admin, _REMOVED)
        _add_user(admin, _ADDED)
    # The restart also clears the throttle time that the first check has left.
    pelton.broker.stop()
    pelton.start()
    _expect_users(pelton, topics, [_KEPT, _ADDED])
    pelton.broker.stop()

    _expect_users(kafka.start(), topics, [_KEPT, _ADDED])
