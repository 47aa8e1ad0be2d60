"""Every API and version, as a user without permissions, with each single permission, and with the combinations that
some APIs need. The users are in secured_pair.py and the requests in permission_rows.py."""

from tests.e2e.case import await_that, expect_equal
from tests.e2e.compare import permission_rows, secured_pair
from tests.e2e.compare.coordinators import Consumer, sort_numbers
from tests.e2e.compare.group_members import subscription
from tests.e2e.compare.secured_pair import USERS
from tests.support import kafka_codec, secured, streams_member, transactional
from tests.support.kafka_codec import batch
from tests.support.share_member import ShareMember

OVERRIDES = secured_pair.OVERRIDES
configure = secured_pair.configure
AT_ONCE = True
_TOPIC_AUTHORIZATION_FAILED = 29


def run(s):
    ids = {name: s.topic(name, 2) for name in ("m-read", "x-read", "m-written", "x-written", "m-doomed", "x-doomed")}
    s.topic_names |= {topic_id: name for name, topic_id in permission_rows.MISSING_IDS.items()}
    _populate(s, ids)
    _grant(s)
    versions = _served_versions(s)
    rows = permission_rows.rows(ids, s.now)
    if s.broker.name == "pelton":
        covered = {row.api for row in (*rows, *permission_rows.deletion_rows(ids))}
        expect_equal(sorted(versions.keys() - covered), [], "served APIs without a row in permission_rows.py")
    connections = {user: secured_pair.connect(s, user) for user in USERS}
    for row in rows:
        for user in USERS:
            for version in versions[row.api]:
                _send(s, user, connections[user], row, version)
    for user in USERS:
        with secured_pair.connect(s, user, controller=True) as connection:
            for row in permission_rows.controller_rows():
                _send(s, user, connection, row, versions[row.api][-1])
    _delete_topics(s, connections, ids, versions["DeleteTopics"])
    _create_automatically(s, connections, versions["Metadata"])


def _served_versions(s):
    names = {kafka_codec.api_key(api): api for api, kind in kafka_codec.schemas() if kind == "request"}
    served = s.main.call("ApiVersions", 0, {})["ApiKeys"]
    versions = {names[row["ApiKey"]]: range(row["MinVersion"], row["MaxVersion"] + 1) for row in served}
    return versions | {"Produce": versions["Produce"][3:]}  # Versions 0-2 are only advertised.


def _send(s, user, connection, row, version):
    if version < row.since:
        return None
    label = f"{row.api} v{version} {row.variant}".rstrip() + f" as {user}"
    if row.before:
        connection.call(*row.before)
    if row.own_connection:
        with secured_pair.connect(s, user) as own:
            return s.call(label, row.api, version, row.body, on=own, fit=True)
    response = sort_numbers(connection.call(row.api, version, row.body, fit=True))
    s.record(label, row.api, version, row.scrub(response) if row.scrub else response)
    return response


def _populate(s, ids):
    """Creates records, groups of every type, committed offsets and open transactions."""
    transactional.wait_for_transaction_coordinators(s.main)
    call = transactional.checked_calls(s.main)
    both = ("m-read", "x-read")
    for name in both:
        s.main.produce(ids[name], 0, batch([(None, name.encode())], timestamp=s.now))
    for prefix in ("m-", "x-"):
        protocols = [{"Name": "range", "Metadata": subscription("m-read")}]
        join = {"SessionTimeoutMs": 900_000, "RebalanceTimeoutMs": 900_000, "ProtocolType": "consumer"}
        joined = call("JoinGroup", 3, {"GroupId": f"{prefix}classic", "Protocols": protocols} | join)
        call("SyncGroup", 3, {"GroupId": f"{prefix}classic", "GenerationId": 1, "MemberId": joined["MemberId"]})
        offsets = [{"Name": name, "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 1}]} for name in both]
        call("OffsetCommit", 9, {"GroupId": f"{prefix}offsets", "Topics": offsets})
        Consumer(s, f"{prefix}new", "member", ["m-read"]).join()
        producer = transactional.Producer(call, f"{prefix}open")
        producer.init()
        producer.add_partitions({name: [1] for name in both})
    Consumer(s, "m-mixed", "member", list(both)).join()
    for prefix, suffix, subscribed in (("m-", "", both[:1]), ("x-", "", both[:1]), ("m-", "-mixed", both)):
        ShareMember(s.main, f"{prefix}share{suffix}").join(*subscribed)
        call("StreamsGroupHeartbeat", 1, streams_member.join_body(f"{prefix}streams{suffix}", "member", subscribed))


def _grant(s):
    secured.create_acls(s.main, [acl for user in USERS for acl in secured_pair.acls_of(user)])
    last = permission_rows.acl_filter(USERS[-1])
    count = len(secured_pair.acls_of(USERS[-1]))
    await_that(lambda: len(s.main.call("DescribeAcls", 3, last)["Resources"]) == count, "the ACLs do not apply")


def _delete_topics(s, connections, ids, versions):
    for index in range(len(list(permission_rows.deletion_rows(ids)))):
        for user in USERS:
            for version in versions:
                response = _send(s, user, connections[user], list(permission_rows.deletion_rows(ids))[index], version)
                if response and any(topic["ErrorCode"] == 0 for topic in response["Responses"]):
                    ids["m-doomed"] = s.topic("m-doomed")


def _create_automatically(s, connections, versions):
    """Apache Kafka responds before the topic exists, so only denials and the final list of topics are compared."""
    allowed = set()
    for user in USERS:
        for version in versions:
            names = [f"{prefix}auto-{user}" for prefix in ("m-", "x-")]
            response = connections[user].call("Metadata", version, {"Topics": [{"Name": name} for name in names]})
            denied = [topic for topic in response["Topics"] if topic["ErrorCode"] == _TOPIC_AUTHORIZATION_FAILED]
            s.record(f"Metadata v{version} creation as {user}", "Metadata", version, {"Topics": denied})
            allowed |= set(names) - {topic["Name"] for topic in denied}
            _await_topics(s, allowed)
        listed = connections[user].call("Metadata", 0, {"Topics": []})["Topics"]
        s.note(f"Metadata v0 all as {user}", " ".join(sorted(topic["Name"] for topic in listed)))
    s.note("created automatically", " ".join(sorted(_automatic_topics(s))))


def _await_topics(s, names):
    await_that(lambda: names <= _automatic_topics(s), f"{names} are not created")


def _automatic_topics(s):
    listed = s.main.call("ListConfigResources", 1, {"ResourceTypes": [2]})["ConfigResources"]
    return {resource["ResourceName"] for resource in listed if "-auto-" in resource["ResourceName"]}
