"""Requests about security that are compared both with and without an authorizer."""

from tests.e2e.compare import permission_rows
from tests.support import secured

_TOKEN_VERSIONS = {"CreateDelegationToken": 3, "DescribeDelegationToken": 3}


def delegation_tokens(s, label, connection):
    for row in permission_rows.token_rows():
        for version in range(max(1, row.since), _TOKEN_VERSIONS.get(row.api, 2) + 1):
            s.call(f"{label}: {row.api} {row.variant}", row.api, version, row.body, on=connection, fit=True)


def sasl_on_plaintext(s):
    for version in (0, 1):
        for mechanism in ("PLAIN", "UNKNOWN", ""):
            connection = s.connect()
            s.call(f"handshake {mechanism!r}", "SaslHandshake", version, {"Mechanism": mechanism}, on=connection)
            s.call(f"after handshake {mechanism!r}", "ListGroups", 4, {"StatesFilter": ["Dead"]}, on=connection)
    for version in (0, 1, 2):
        s.call("authenticate", "SaslAuthenticate", version, {"AuthBytes": b"\0alice\0secret"}, on=s.connect())


def acl_round_trip(s):
    """Creates, deletes and describes one ACL in every version, and sends each request without entries."""
    for version in (1, 2, 3):
        wanted = permission_rows.acl_filter("round-trip")
        s.call("create", "CreateAcls", version, {"Creations": [secured.acl("round-trip", "READ", "TOPIC", "t")]})
        s.call("delete", "DeleteAcls", version, {"Filters": [wanted]})
        s.call("describe", "DescribeAcls", version, permission_rows.acl_filter("unknown"))
        s.call("create nothing", "CreateAcls", version, {"Creations": []})
        s.call("delete nothing", "DeleteAcls", version, {"Filters": []})
