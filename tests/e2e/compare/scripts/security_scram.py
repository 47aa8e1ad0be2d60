"""AlterUserScramCredentials, and what DescribeUserScramCredentials reports afterwards."""

from tests.e2e.case import await_that
from tests.e2e.compare import secured_pair

OVERRIDES = secured_pair.OVERRIDES
configure = secured_pair.configure
AT_ONCE = True
SHA_256, SHA_512 = 1, 2


def _set(name, mechanism=SHA_256, iterations=4096):
    secret = b"p" * (64 if mechanism == SHA_512 else 32)
    return {"Name": name, "Mechanism": mechanism, "Iterations": iterations, "Salt": b"salt", "SaltedPassword": secret}


def _remove(name, mechanism=SHA_256):
    return {"Name": name, "Mechanism": mechanism}


_CHANGES = {
    "nothing": ([], []),
    "two users": ([], [_set("ann"), _set("bob", SHA_512, 8192)]),
    "a second mechanism": ([], [_set("ann", SHA_512)]),
    "a replacement": ([], [_set("ann", iterations=16384)]),
    "a user twice": ([], [_set("cat"), _set("cat", SHA_512), _set("dan")]),
    "a deletion and an upsertion": ([_remove("ann")], [_set("ann", SHA_512, 5000)]),
    "an empty name": ([_remove("")], [_set("eve")]),
    "an empty name to set": ([], [_set("")]),
    "iterations out of range": ([], [_set("few", iterations=4095), _set("many", iterations=16385)]),
    "unknown mechanisms": ([_remove("ann", 0), _remove("bob", 9)], [_set("cat", 0), _set("fay", 9)]),
    "missing credentials": ([_remove("nobody"), _remove("bob")], []),
    "deletions": ([_remove("ann"), _remove("bob", SHA_512)], []),
}


def _wait_until_applied(s, number):
    """Apache Kafka applies changes after it responds, but in order."""
    s.main.call("AlterUserScramCredentials", 0, {"Upsertions": [_set("marker", iterations=5000 + number)]})

    def applied():
        result = s.main.call("DescribeUserScramCredentials", 0, {"Users": [{"Name": "marker"}]})["Results"][0]
        return [info["Iterations"] for info in result["CredentialInfos"]] == [5000 + number]

    await_that(applied, "the credential does not appear")


def run(s):
    for number, (label, (deletions, upsertions)) in enumerate(_CHANGES.items()):
        s.call(label, "AlterUserScramCredentials", 0, {"Deletions": deletions, "Upsertions": upsertions})
        _wait_until_applied(s, number)
        for users in (None, [{"Name": name} for name in ("ann", "bob", "bob", "nobody")]):
            response = s.main.call("DescribeUserScramCredentials", 0, {"Users": users})
            for result in response["Results"]:
                result["CredentialInfos"].sort(key=lambda info: info["Mechanism"])
            s.record(f"{'named' if users else 'all'} after {label}", "DescribeUserScramCredentials", 0, response)
