"""Records and compares the ACLs, SCRAM users and client quotas of a StoredState."""

from tests.compatibility.stored_state import expect_success
from tests.e2e.case import expect_equal
from tests.support import processes, sasl, secured
from tests.support.connection import Connection

# The test's own connections are anonymous.
SETTINGS = {"authorizer.class.name": secured.AUTHORIZER, "super.users": "User:ANONYMOUS"}
_ANY = 1


def add_acls(client, *acls):
    secured.create_acls(client.connection, list(acls))
    client.state.acls += acls


def delete_acl(client, acl):
    secured.delete_acls(client.connection, [acl])
    client.state.acls.remove(acl)


def set_user(client, name, mechanism, password, iterations=4096):
    secured.set_scram_users(client.connection, mechanism, {name: password}, iterations)
    _forget_user(client.state, name, mechanism)
    client.state.users.append({"name": name, "mechanism": mechanism, "password": password, "iterations": iterations})


def delete_user(client, name, mechanism):
    request = {"Deletions": [{"Name": name, "Mechanism": sasl.SCRAM_TYPES[mechanism]}]}
    expect_success(client.connection.call("AlterUserScramCredentials", 0, request)["Results"][0], f"deleting {name}")
    _forget_user(client.state, name, mechanism)


def _forget_user(state, name, mechanism):
    state.users = [user for user in state.users if (user["name"], user["mechanism"]) != (name, mechanism)]


def set_quotas(client, entity, changes):
    """A name of None is the default entity, and a value of None removes the quota."""
    secured.set_quotas(client.connection, entity, changes)
    quotas = client.state.quotas
    before = next((values for other, values in quotas if other == entity), {})
    after = {key: value for key, value in (before | changes).items() if value is not None}
    quotas[:] = [entry for entry in quotas if entry[0] != entity] + ([[entity, after]] if after else [])


def compare(connection, state):
    if state.acls:  # Directories without ACLs are opened without an authorizer.
        _compare_acls(connection, state)

    results = connection.call("DescribeUserScramCredentials", 0, {"Users": None})["Results"]
    served = {
        (row["User"], each["Mechanism"], each["Iterations"]) for row in results for each in row["CredentialInfos"]
    }
    written = {(user["name"], sasl.SCRAM_TYPES[user["mechanism"]], user["iterations"]) for user in state.users}
    expect_equal(served, written, "SCRAM credentials")

    entries = expect_success(connection.call("DescribeClientQuotas", 1, {}), "DescribeClientQuotas")["Entries"]
    served = {
        frozenset((part["EntityType"], part["EntityName"]) for part in row["Entity"]): {
            value["Key"]: value["Value"] for value in row["Values"]
        }
        for row in entries
    }
    expect_equal(served, {frozenset(entity.items()): values for entity, values in state.quotas}, "quotas")


def _compare_acls(connection, state):
    request = dict.fromkeys(("ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType"), _ANY)
    request |= dict.fromkeys(("ResourceNameFilter", "PrincipalFilter", "HostFilter"))
    served = []
    for row in expect_success(connection.call("DescribeAcls", 3, request), "DescribeAcls")["Resources"]:
        resource = {key: row[key] for key in ("ResourceType", "ResourceName")}
        served += [resource | {"ResourcePatternType": row["PatternType"]} | acl for acl in row["Acls"]]
    expect_equal(
        sorted(sorted(acl.items()) for acl in served), sorted(sorted(acl.items()) for acl in state.acls), "ACLs"
    )


class ScramListener:
    """A further listener for a broker. Only a login shows that the stored salts and keys are intact."""

    def __init__(self, broker):
        self.port = processes.free_port()
        self.settings = secured.login_settings("SASL_PLAINTEXT", sasl.SCRAM_TYPES) | {
            "listeners": f"PLAINTEXT://{broker.bootstrap},SASL_PLAINTEXT://{processes.LOOPBACK}:{self.port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms": ",".join(sasl.SCRAM_TYPES),
        }

    def log_in(self, users):
        for user in users:
            with Connection(self.port) as connection:
                sasl.login(connection, user["mechanism"], user["name"], user["password"])
