"""Creating, listing and deleting ACLs, their effect, and their storage."""

import re

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.ecosystem.tools import tool
from tests.support import sasl, wire
from tests.support.connection import Connection
from tests.support.kafka_directory import MetadataSegment, record
from tests.support.secured import AUTHORIZER, PATTERNS, Secured, acl, create_acls, delete_acls

_ANY = 1
_EVERYTHING = {
    **{"ResourceTypeFilter": _ANY, "PatternTypeFilter": _ANY, "Operation": _ANY, "PermissionType": _ANY},
    **{"ResourceNameFilter": None, "PrincipalFilter": None, "HostFilter": None},
}
_ANONYMOUS_ADMIN = {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS"}
_UNKNOWN_TOPIC, _TOPIC_AUTHORIZATION_FAILED = 3, 29
_UNSUPPORTED_VERSION, _INVALID_REQUEST, _POLICY_VIOLATION, _SECURITY_DISABLED = 35, 42, 44, 54


def secured(broker):
    return Secured(broker, authorizer=True, mechanisms=[sasl.PLAIN])


def may_describe(connection, *topics):
    """Returns the topics that the client may describe. None of them exists."""
    request = {"Topics": [{"Name": name} for name in topics], "AllowAutoTopicCreation": False}
    errors = {row["Name"]: row["ErrorCode"] for row in connection.call("Metadata", 12, request)["Topics"]}
    expect(set(errors.values()) <= {_UNKNOWN_TOPIC, _TOPIC_AUTHORIZATION_FAILED}, f"errors of Metadata: {errors}")
    return [name for name in topics if errors[name] == _UNKNOWN_TOPIC]


def _sorted(acls):
    return sorted(sorted(entry.items()) for entry in acls)


def _listed(connection, version=3, **fields):
    response = connection.call("DescribeAcls", version, _EVERYTHING | fields)
    expect_equal(response["ErrorCode"], 0, "the error of DescribeAcls")
    patterns = [(row["ResourceType"], row["ResourceName"], row["PatternType"]) for row in response["Resources"]]
    expect_equal(len(set(patterns)), len(patterns), "distinct patterns")
    return _sorted(
        dict(zip(("ResourceType", "ResourceName", "ResourcePatternType"), pattern, strict=True)) | entry
        for pattern, row in zip(patterns, response["Resources"], strict=True)
        for entry in row["Acls"]
    )


def _create(connection, acls, version=3):
    return [row["ErrorCode"] for row in connection.call("CreateAcls", version, {"Creations": acls})["Results"]]


def _delete(connection, filters, version=3):
    """Returns the error and the number of deleted ACLs for each filter."""
    response = connection.call("DeleteAcls", version, {"Filters": [_EVERYTHING | fields for fields in filters]})
    return [(row["ErrorCode"], len(row["MatchingAcls"])) for row in response["FilterResults"]]


@case(smoke=True)
def without_an_authorizer(context):
    with Connection(context.shared().port) as connection:
        for version in (1, 2, 3):
            expect_equal(_create(connection, [acl("a", "READ", "TOPIC", "t")], version), [_SECURITY_DISABLED], "create")
            expect_equal(connection.call("DescribeAcls", version, _EVERYTHING)["ErrorCode"], _SECURITY_DISABLED, "list")
            expect_equal(_delete(connection, [{}], version), [(_SECURITY_DISABLED, 0)], "delete")


def _check_validation(broker):
    valid = acl("a", "READ", "TOPIC", "t")
    invalid = [
        *({"ResourceName": ""}, {"ResourceType": 4}, {"Principal": "a"}, {"Host": ""}),
        *({field: 99} for field in ("ResourceType", "ResourcePatternType", "Operation", "PermissionType")),
        *({"Host": host} for host in ("10.0.0.0/33", "10.0.0/8", "::/129", "host/8", "10.0.0.0/", "::ffff:1.2.3.0/24")),
    ]
    with Connection(broker.port) as admin:
        errors = _create(admin, [valid, *(valid | fields for fields in invalid), valid])
        expect_equal(errors, [0, *[_INVALID_REQUEST] * len(invalid), 0], "errors of CreateAcls")
        expect_equal(_create(admin, [valid]), [0], "an ACL that exists")
        await_equal(lambda: _listed(admin), _sorted([valid]), "the ACLs")
        expect_equal(_listed(admin, Operation=99), [], "a filter with an unknown code")
        overlapping = [{"Operation": 99}, {}, {"PrincipalFilter": "User:a"}, {"PrincipalFilter": ""}]
        expect_equal(_delete(admin, overlapping), [(_INVALID_REQUEST, 0), (0, 1), (0, 1), (0, 0)], "DeleteAcls")
        await_equal(lambda: _listed(admin), [], "the remaining ACLs")
        admin.send("CreateAcls", 3, {"Creations": [valid | {"Operation": 0}]})
        expect(wire.closed_by_peer(admin.socket), "a request with the code UNKNOWN was accepted")


def _check_filters(admin):
    literal, wildcard, other = (acl("a", "READ", "TOPIC", name) for name in ("abc", "*", "ab"))
    short, whole = (acl("b", "WRITE", "TOPIC", name, pattern="PREFIXED") for name in ("a", "abc"))
    group = acl("*", "ALL", "GROUP", "abc", permission="DENY", host="10.0.0.1")
    everything = [literal, wildcard, other, short, whole, group]
    for version in (1, 2, 3):
        expect_equal(_create(admin, everything, version), [0] * 6, "errors of CreateAcls")
        await_equal(lambda: _listed(admin), _sorted(everything), "all ACLs")
        for fields, expected in (
            ({"ResourceNameFilter": "abc"}, [literal, whole, group]),
            ({"ResourceNameFilter": "abc", "PatternTypeFilter": 2}, [literal, wildcard, short, whole, group]),
            ({"ResourceNameFilter": "*", "PatternTypeFilter": 2}, [wildcard]),
            ({"PatternTypeFilter": PATTERNS.index("MATCH")}, everything),
            ({"PatternTypeFilter": PATTERNS.index("PREFIXED")}, [short, whole]),
            ({"PrincipalFilter": "User:a"}, [literal, wildcard, other]),
            ({"HostFilter": "10.0.0.1"}, [group]),
            ({"Operation": 4}, [short, whole]),
            ({"PermissionType": 2}, [group]),
            ({"ResourceTypeFilter": 3}, [group]),
        ):
            expect_equal(_listed(admin, version, **fields), _sorted(expected), f"the filter {fields}")
        matching = {"ResourceTypeFilter": 2, "ResourceNameFilter": "abc", "PatternTypeFilter": 2}
        expect_equal(_delete(admin, [matching], version), [(0, 4)], "DeleteAcls with MATCH")
        await_equal(lambda: _listed(admin), _sorted([other, group]), "the remaining ACLs")
    expect_equal(_delete(admin, [{}]), [(0, 2)], "DeleteAcls")


def _check_decisions(admin, alice):
    def describe(name, user="alice", operation="DESCRIBE", **options):
        return acl(user, operation, "TOPIC", name, **options)

    acls = [
        *(describe("own"), describe("all", "*"), describe("bobs", "bob"), describe("pre", pattern="PREFIXED")),
        *(describe("implied", operation="DELETE"), describe("not-implied", operation="ALTER_CONFIGS")),
        *(describe("pre-secret", "*", "ALL", permission="DENY"), describe("pre-read", "*", "READ", permission="DENY")),
        *(describe("here", host="127.0.0.1"), describe("there", host="127.0.0.2"), describe("named", host="localhost")),
        *(describe("range", host="127.0.0.9/8"), describe("far", host="10.0.0.0/8"), describe("v6", host="::/0")),
        describe("pre-banned", permission="DENY", host="127.0.0.0/31"),
    ]
    create_acls(admin, acls)
    topics = [entry["ResourceName"] for entry in acls]
    allowed = ["own", "all", "pre", "implied", "pre-read", "here", "range"]
    await_equal(lambda: may_describe(alice, *topics), allowed, "the topics that alice may describe")
    expect_equal(may_describe(alice, "no-acl"), ["no-acl"], "allow.everyone.if.no.acl.found")
    delete_acls(admin, [describe("pre-secret", "*", "ALL", permission="DENY")])
    await_equal(lambda: may_describe(alice, "pre-secret"), ["pre-secret"], "after the DENY was deleted")


@case(smoke=True)
def requests_and_decisions(context):
    """One broker serves all checks, because they also run against Apache Kafka."""
    settings = {"allow.everyone.if.no.acl.found": "True", "super.users": " User:CN=a,O=b ;; User:ANONYMOUS "}
    site = secured(context.own_unstarted()).start(settings)
    _check_validation(site.broker)
    with site.admin() as admin, site.connect("alice") as alice:
        _check_filters(admin)
        _check_decisions(admin, alice)


@case(brokers=("pelton",))
def large_requests(context):
    """A request changes at most 10,000 ACLs, and all of them or none. One response lists more than 1 MiB.

    Apache Kafka 4.4.0 did not respond to the first request within 60 s, so the case does not run against it.
    """
    acls = [acl(f"user-{number % 97}", "READ", "TOPIC", f"{number:0100}") for number in range(10_001)]
    with Connection(context.own(_ANONYMOUS_ADMIN).port, timeout=60) as admin:
        expect_equal(set(_create(admin, acls)), {_POLICY_VIOLATION}, "too many ACLs")
        expect_equal(_listed(admin), [], "ACLs after the refusal")
        create_acls(admin, acls[1:])
        create_acls(admin, acls[:1])
        await_that(lambda: _listed(admin) == _sorted(acls), "not all ACLs are listed")
        expect_equal(_delete(admin, [{}]), [(_INVALID_REQUEST, 0)], "too many deletions")
        delete_acls(admin, acls[:1])
        expect_equal(_delete(admin, [{}]), [(0, 10_000)], "the largest deletion")
        await_equal(lambda: _listed(admin), [], "the remaining ACLs")


@case(brokers=("pelton",))
def limits(context):
    with Connection(context.own(_ANONYMOUS_ADMIN).port, timeout=60) as admin:
        valid = acl("a", "READ", "GROUP", "g")
        refused = [valid | {"ResourceName": "g" * 4090}, valid | {"Operation": _ANY}]
        expect_equal(_create(admin, refused), [_INVALID_REQUEST] * 2, "a long name and the code ANY")
        acls = [valid | {"ResourceName": f"{number:04089}"} for number in range(8192)]
        for first in range(0, len(acls), 1024):
            create_acls(admin, acls[first : first + 1024])
        expect_equal(_create(admin, [valid]), [_POLICY_VIOLATION], "an ACL beyond 32 MiB")
        expect_equal(_create(admin, acls[:1]), [0], "an ACL that exists")
        expect_equal(_delete(admin, [{}, {}]), [(_INVALID_REQUEST, 0)] * 2, "a response of 64 MiB")
        delete_acls(admin, acls[:1])
        create_acls(admin, [valid])


@case(brokers=("pelton",))
def tool_manages_acls(context):
    site = secured(context.own_unstarted()).start()
    consumer = ("--allow-principal", "User:alice", "--consumer", "--topic", "orders", "--group", "billing")
    with site.connect("alice") as alice:
        tool(site.broker, "kafka-acls", "--add", *consumer)
        expect_equal(may_describe(alice, "orders", "other"), ["orders"], "after --add")
        listed = tool(site.broker, "kafka-acls", "--list", "--principal", "User:alice")
        expect_equal(sorted(re.findall(r"operation=(\w+)", listed)), ["DESCRIBE", "READ", "READ"], "--list")
        tool(site.broker, "kafka-acls", "--remove", "--force", *consumer)
        expect_equal(may_describe(alice, "orders", "other"), [], "after --remove")


def _churn(site, stem):
    """Creates 60 ACLs one by one and deletes every other one. Returns the remaining ACLs."""
    acls = [acl("alice", "READ", "TOPIC", f"{stem}-{number}", host="127.0.0.0/8") for number in range(60)]
    with site.admin() as admin:
        for entry in acls:
            create_acls(admin, [entry])
        delete_acls(admin, acls[1::2])
    return acls[::2]


def _expect_in_force(site, acls):
    with site.admin() as admin, site.connect("alice") as alice:
        await_equal(lambda: _listed(admin), _sorted(acls), f"the ACLs of {site.broker.name}")
        names = [entry["ResourceName"] for entry in acls]
        expect_equal(may_describe(alice, "first-1", *names), names, "the topics that alice may describe")


_SNAPSHOTS = {
    "metadata.log.max.record.bytes.between.snapshots": 2000,
    "internal.metadata.log.segment.bytes": 4096,
    "metadata.max.retention.bytes": 4096,
    "internal.metadata.delete.delay.millis": 0,
}


@case(smoke=True, brokers=("pelton",))
def restart_from_a_snapshot(context):
    site = secured(context.own_unstarted()).start(_SNAPSHOTS)
    acls = _churn(site, "first") + _churn(site, "second")
    first_segment = site.broker.data_dir / "__cluster_metadata-0" / f"{0:020}.log"
    await_that(lambda: not first_segment.exists(), "no snapshot replaced the first segment")
    for end in (site.broker.kill9, site.broker.stop):
        end()
        site.broker.start()
        _expect_in_force(site, acls)
    site.broker.stop()
    expect("not enforced" not in site.broker.log_file.read_text(), "a warning about ACLs that are enforced")


@case(long=True, brokers=("pelton",))
def directory_of_apache_kafka(context):
    """Each broker enforces the ACLs that the other stored, and deletes one of them."""
    kafka = secured(context.own_unstarted("kafka")).start()
    acls = _churn(kafka, "first")
    kafka.broker.stop()
    pelton = secured(context.own_unstarted()).start(_SNAPSHOTS, data_dir=kafka.broker.data_dir)
    _expect_in_force(pelton, acls)
    acls += _churn(pelton, "second")
    with pelton.admin() as admin:
        delete_acls(admin, [acls.pop(0)])
    pelton.broker.stop()
    kafka.broker.start()
    with kafka.admin() as admin:
        delete_acls(admin, [acls.pop()])
    _expect_in_force(kafka, acls)


@case(brokers=("pelton",))
def cidr_needs_the_metadata_version(context):
    """An older release of Apache Kafka would not apply a DENY for a range."""
    broker = context.own(_ANONYMOUS_ADMIN)
    broker.stop()
    MetadataSegment(broker.data_dir).append(record("FeatureLevelRecord", Name="metadata.version", FeatureLevel=31))
    with Connection(broker.start().port) as admin:
        expect_equal(_create(admin, [acl("a", "ALL", "TOPIC", "t", host="10.0.0.0/8")]), [_UNSUPPORTED_VERSION], "CIDR")
