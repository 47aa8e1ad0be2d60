"""The ACL, SASL and delegation token APIs of a broker with an authorizer: filters, invalid ACLs and deletions."""

from tests.e2e.case import await_that
from tests.e2e.compare import permission_rows, secured_pair, security_apis
from tests.support.secured import OPERATIONS, PATTERNS, PERMISSIONS, RESOURCES, acl

OVERRIDES = secured_pair.OVERRIDES
configure = secured_pair.configure
AT_ONCE = True
_ACLS = [
    acl("ann", "READ", "TOPIC", "orders"),
    acl("ann", "WRITE", "TOPIC", "orders", host="192.0.2.1"),
    acl("ann", "ALL", "TOPIC", "ord", pattern="PREFIXED"),
    acl("ann", "DESCRIBE", "TOPIC", "*"),
    acl("ann", "READ", "TOPIC", "other", permission="DENY"),
    acl("ann", "READ", "GROUP", "orders"),
    acl("ann", "ALTER", "CLUSTER"),
    acl("ann", "WRITE", "TRANSACTIONAL_ID", "orders"),
    acl("ann", "CREATE_TOKENS", "USER", "User:bob"),
    acl("ann", "DESCRIBE", "DELEGATION_TOKEN", "token"),
]
_FILTERS = {
    "everything": {},
    "topics": {"ResourceTypeFilter": RESOURCES.index("TOPIC")},
    **{name: {"ResourceNameFilter": "orders", "PatternTypeFilter": PATTERNS.index(name)} for name in PATTERNS[1:]},
    "the wildcard": {"ResourceNameFilter": "*"},
    "an empty name": {"ResourceNameFilter": ""},
    "a host": {"HostFilter": "192.0.2.1"},
    "the wildcard host": {"HostFilter": "*"},
    "READ": {"Operation": OPERATIONS.index("READ")},
    "ALL": {"Operation": OPERATIONS.index("ALL")},
    "DENY": {"PermissionType": PERMISSIONS.index("DENY")},
}
_INVALID = {
    "an empty name": {"ResourceName": ""},
    "another cluster": {"ResourceType": RESOURCES.index("CLUSTER")},
    "a principal without a type": {"Principal": "ann"},
    "an empty principal": {"Principal": ""},
    "pattern MATCH": {"ResourcePatternType": PATTERNS.index("MATCH")},
    **{
        f"{field} {code}": {field: code}
        for field in ("ResourceType", "ResourcePatternType", "Operation", "PermissionType")
        for code in (0, 1, 99)
    },
}


def _sorted(rows):
    """Returns rows as sorted texts, because the order of ACLs is not part of the protocol."""
    return sorted(str({key: value for key, value in row.items() if key != "ErrorMessage"}) for row in rows)


def _described(s, version, fields):
    response = s.main.call("DescribeAcls", version, permission_rows.acl_filter("ann") | fields)
    rows = [resource | {"Acls": _sorted(resource["Acls"])} for resource in response["Resources"]]
    return response | {"Resources": _sorted(rows)}


def run(s):
    security_apis.acl_round_trip(s)
    security_apis.sasl_on_plaintext(s)
    security_apis.delegation_tokens(s, "plaintext", s.main)
    security_apis.delegation_tokens(s, "SASL", secured_pair.connect(s, secured_pair.NOBODY))
    s.call("an ACL twice", "CreateAcls", 3, {"Creations": _ACLS[:1] * 2})
    s.call("all", "CreateAcls", 3, {"Creations": _ACLS})
    await_that(lambda: len(_described(s, 3, {})["Resources"]) == len(_ACLS) - 1, "the ACLs do not appear")
    for label, fields in _FILTERS.items():
        for version in (1, 2, 3):
            s.record(label, "DescribeAcls", version, _described(s, version, fields))
    for label, fields in _INVALID.items():
        creations = [acl("invalid", "READ", "TOPIC", "t") | fields, acl("valid", "READ", "TOPIC", "t")]
        s.call(f"create with {label}", "CreateAcls", 3, {"Creations": creations})
    for field in ("ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType"):
        for code in (0, 99):
            wanted = permission_rows.acl_filter("ann") | {field: code}
            s.call(f"describe with {field} {code}", "DescribeAcls", 3, wanted)
            s.call(f"delete with {field} {code}", "DeleteAcls", 3, {"Filters": [wanted]})
    for labels in (["DENY", "READ"], ["MATCH"], ["everything"], ["everything"]):
        filters = [permission_rows.acl_filter("ann") | _FILTERS[label] for label in labels]
        response = s.main.call("DeleteAcls", 3, {"Filters": filters})
        for result in response["FilterResults"]:
            result["MatchingAcls"] = _sorted(result["MatchingAcls"])
        s.record(f"delete {labels}", "DeleteAcls", 3, response)
