"""AlterClientQuotas, and what DescribeClientQuotas reports afterwards. No quota is small enough to throttle."""

from tests.e2e.case import await_that
from tests.e2e.compare import secured_pair

OVERRIDES = secured_pair.OVERRIDES
configure = secured_pair.configure
AT_ONCE = True
EXACT, DEFAULT, ANY = 0, 1, 2
_RATE = [("producer_byte_rate", 1e9)]
_ANN = [("user", "ann")]
# A value of None removes the key, and a name of None is the default entity.
_CHANGES = {
    "a user": (_ANN, [*_RATE, ("consumer_byte_rate", 2e9), ("request_percentage", 12.5)]),
    "mutations": (_ANN, [("controller_mutation_rate", 0.5)]),
    "the default user": ([("user", None)], _RATE),
    "a client": ([("client-id", "app")], _RATE),
    "the default client": ([("client-id", None)], _RATE),
    "a user's client": ([*_ANN, ("client-id", "app")], _RATE),
    "a user's default client": ([*_ANN, ("client-id", None)], _RATE),
    "both defaults": ([("user", None), ("client-id", None)], _RATE),
    "an address": ([("ip", "192.0.2.1")], [("connection_creation_rate", 10.0)]),
    "the default address": ([("ip", None)], [("connection_creation_rate", 1e6)]),
    "a removal": (_ANN, [("consumer_byte_rate", None)]),
    "a removal of nothing": ([("user", "bob")], [("consumer_byte_rate", None)]),
    "no keys": ([("user", "bob")], []),
    "no entity": ([], _RATE),
    "an unknown type": ([("group", "g")], _RATE),
    "an empty name": ([("user", "")], _RATE),
    "an address and a user": ([("ip", "192.0.2.1"), *_ANN], _RATE),
    "a user's key for an address": ([("ip", "192.0.2.1")], _RATE),
    "an address's key for a user": (_ANN, [("connection_creation_rate", 10.0)]),
    "an unknown key": (_ANN, [("unknown", 1.0)]),
    "an unknown key to remove": (_ANN, [("unknown", None)]),
    "a key twice": (_ANN, _RATE * 2),
    "zero": (_ANN, [("producer_byte_rate", 0.0)]),
    "a negative value": (_ANN, [("request_percentage", -1.0)]),
    "a fraction": (_ANN, [("producer_byte_rate", 1000.5)]),
    "too many bytes": (_ANN, [("producer_byte_rate", 1e30)]),
    "too many connections": ([("ip", "192.0.2.1")], [("connection_creation_rate", 1e10)]),
}
_FILTERS = (
    [],
    [("user", ANY, None)],
    [("user", EXACT, "ann")],
    [("user", DEFAULT, None)],
    [("client-id", EXACT, "app")],
    [("user", ANY, None), ("client-id", DEFAULT, None)],
    [("ip", ANY, None)],
    [("ip", DEFAULT, None)],
)


def _alter(s, version, changes, validate_only=False):
    entries = [
        {
            "Entity": [{"EntityType": kind, "EntityName": name} for kind, name in entity],
            "Ops": [{"Key": key, "Value": value or 0.0, "Remove": value is None} for key, value in values],
        }
        for entity, values in changes
    ]
    response = s.main.call("AlterClientQuotas", version, {"Entries": entries, "ValidateOnly": validate_only})
    return _ordered(response)


def _describe(s, version, components, strict=False):
    rows = [{"EntityType": kind, "MatchType": match, "Match": name} for kind, match, name in components]
    return _ordered(s.main.call("DescribeClientQuotas", version, {"Components": rows, "Strict": strict}))


def _ordered(response):
    """Gives each entry a name, by which the comparison sorts it."""
    for entry in response["Entries"] or []:
        entry["Name"] = str(sorted((part["EntityType"], str(part["EntityName"])) for part in entry.pop("Entity")))
    return response


def _wait_until_applied(s, marker):
    """Apache Kafka applies changes after it responds, but in order."""
    _alter(s, 1, [([("user", marker)], _RATE)])
    await_that(lambda: _describe(s, 1, [("user", EXACT, marker)])["Entries"], "the quota does not appear")


def run(s):
    for version, validate_only in ((0, True), (1, False), (0, False)):
        for label, change in _CHANGES.items():
            s.record(label, "AlterClientQuotas", version, _alter(s, version, [change], validate_only))
        _wait_until_applied(s, f"marker-{version}-{validate_only}")
        for components in _FILTERS:
            for strict in (False, True):
                response = _describe(s, version, components, strict)
                s.record(f"{components}, strict {strict}", "DescribeClientQuotas", version, response)
    s.record("an entity twice", "AlterClientQuotas", 1, _alter(s, 1, [(_ANN, _RATE)] * 2, True))
