"""Starts Pelton or Apache Kafka with the same SASL listeners, users and authorizer, and administers either.

    site = Secured(context.own_unstarted(), authorizer=True).start()
    with site.admin() as admin:
        create_acls(admin, [acl("alice", "READ", "TOPIC", "orders")])
    with site.connect("alice", sasl.SCRAM_256) as connection:
        ...

The broker keeps its PLAINTEXT listener, whose principal User:ANONYMOUS is a super user, as is User:admin. Apache Kafka
responds to a change before it applies it, so a test waits for the effect of a new ACL or quota.
"""

import contextlib
import secrets

from tests.e2e.case import await_that, expect_equal
from tests.support import processes, sasl, tokens
from tests.support.connection import Connection
from tests.support.tls_client import TlsClient

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
USERS = ("admin", "alice", "bob")
MECHANISMS = (sasl.PLAIN, sasl.SCRAM_256, sasl.SCRAM_512)
# Each name's index is its number in the protocol.
RESOURCES = ("UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER")
PATTERNS = ("UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED")
PERMISSIONS = ("UNKNOWN", "ANY", "DENY", "ALLOW")
OPERATIONS = (
    *("UNKNOWN", "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION"),
    *("DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT"),
)
_MODULES = {
    sasl.PLAIN: "org.apache.kafka.common.security.plain.PlainLoginModule",
    sasl.SCRAM_256: "org.apache.kafka.common.security.scram.ScramLoginModule",
    sasl.SCRAM_512: "org.apache.kafka.common.security.scram.ScramLoginModule",
}


def password(user):
    return f"{user}-secret"


def login_settings(listener, mechanisms=MECHANISMS, users=USERS):
    """Returns the JAAS settings of a listener for PLAIN and SCRAM. They do not enable the mechanisms."""
    options = {sasl.PLAIN: "".join(f' user_{user}="{password(user)}"' for user in users)}
    return {
        f"listener.name.{listener}.{name}.sasl.jaas.config".lower(): f"{module} required{options.get(name, '')};"
        for name, module in _MODULES.items()
        if name in mechanisms
    }


class Secured:
    """Configures a broker that has not started. `port` is its SASL_PLAINTEXT listener.

    With `tls`, a certificates.Identity, `tls_port` is a SASL_SSL listener. With `jwks`, a URL, both listeners also
    offer OAUTHBEARER for the tokens of tests/support/tokens.py.
    """

    def __init__(self, broker, *, users=USERS, mechanisms=MECHANISMS, authorizer=False, tls=None, jwks=None):
        self.broker, self.users = broker, users
        self.mechanisms = (*mechanisms, *([sasl.OAUTHBEARER] if jwks else []))
        self.port, self.tls_port = processes.free_port(), processes.free_port()
        ports = {"SASL_PLAINTEXT": self.port} | ({"SASL_SSL": self.tls_port} if tls else {})
        listeners = ",".join(
            f"{name}://127.0.0.1:{port}" for name, port in ({"PLAINTEXT": broker.port} | ports).items()
        )
        self.settings = {"listeners": listeners, "sasl.enabled.mechanisms": ",".join(self.mechanisms)}
        for name in ports:
            self.settings |= login_settings(name, mechanisms, users) | (tokens.settings(name, jwks) if jwks else {})
        if authorizer:
            self.settings |= {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS;User:admin"}
        if tls:
            self.settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": tls.pem}
        if broker.name == "kafka":
            self.settings["listeners"] += f",CONTROLLER://127.0.0.1:{broker.controller_port}"
            self.settings["advertised.listeners"] = listeners
            if jwks:
                broker.jvm_flags.append(f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={jwks}")

    def start(self, overrides=None, *, data_dir=None, create_users=True):
        """Starts the broker and returns when every user can log in with every enabled SCRAM mechanism."""
        self.broker.start(self.settings | (overrides or {}), data_dir)
        scram = [mechanism for mechanism in self.mechanisms if mechanism in sasl.SCRAM_TYPES]
        if create_users and self.users:
            with self.admin() as admin:
                for mechanism in scram:
                    set_scram_users(admin, mechanism, {user: password(user) for user in self.users})
            for mechanism in scram:
                self.await_login(self.users[-1], mechanism)
        return self

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.port}"

    def admin(self):
        return Connection(self.broker.port)

    def connect(self, user, mechanism=sasl.PLAIN, secret=None, *, client_id="script", tls=False):
        """Returns an authenticated Connection, or raises sasl.LoginError."""
        connection = Connection(self.port, client_id=client_id, over=TlsClient(self.tls_port) if tls else None)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(connection.close)
            sasl.login(connection, mechanism, user, password(user) if secret is None else secret)
            on_failure.pop_all()
        return connection

    def can_log_in(self, user, mechanism=sasl.PLAIN, secret=None):
        try:
            self.connect(user, mechanism, secret).close()
        except (sasl.LoginError, ConnectionRefusedError):
            return False
        return True

    def await_login(self, user, mechanism=sasl.PLAIN, secret=None):
        await_that(lambda: self.can_log_in(user, mechanism, secret), f"{user} cannot log in with {mechanism}")


def set_scram_users(connection, mechanism, passwords, iterations=4096):
    upsertions = []
    for user, secret in passwords.items():
        salt = secrets.token_bytes(16)
        upsertions.append(
            {
                "Name": user,
                "Mechanism": sasl.SCRAM_TYPES[mechanism],
                "Iterations": iterations,
                "Salt": salt,
                "SaltedPassword": sasl.salted_password(mechanism, secret, salt, iterations),
            }
        )
    _change(connection, "AlterUserScramCredentials", 0, {"Upsertions": upsertions}, "Results")


def acl(user, operation, resource, name="kafka-cluster", *, pattern="LITERAL", permission="ALLOW", host="*"):
    """Returns an element of a CreateAcls request."""
    return {
        "ResourceType": RESOURCES.index(resource),
        "ResourceName": name,
        "ResourcePatternType": PATTERNS.index(pattern),
        "Principal": f"User:{user}",
        "Host": host,
        "Operation": OPERATIONS.index(operation),
        "PermissionType": PERMISSIONS.index(permission),
    }


def create_acls(connection, acls):
    _change(connection, "CreateAcls", 3, {"Creations": acls}, "Results")


def delete_acls(connection, acls):
    filters = [
        {
            "ResourceTypeFilter": entry["ResourceType"],
            "ResourceNameFilter": entry["ResourceName"],
            "PatternTypeFilter": entry["ResourcePatternType"],
            "PrincipalFilter": entry["Principal"],
            "HostFilter": entry["Host"],
            "Operation": entry["Operation"],
            "PermissionType": entry["PermissionType"],
        }
        for entry in acls
    ]
    _change(connection, "DeleteAcls", 3, {"Filters": filters}, "FilterResults")


def set_quotas(connection, entity, values):
    """`entity` is like {"user": "alice", "client-id": None}, where None is the default. A value of None is removed."""
    entry = {
        "Entity": [{"EntityType": kind, "EntityName": name} for kind, name in entity.items()],
        "Ops": [{"Key": key, "Value": float(value or 0), "Remove": value is None} for key, value in values.items()],
    }
    _change(connection, "AlterClientQuotas", 1, {"Entries": [entry]}, "Entries")


def _change(connection, api, version, request, results):
    response = connection.call(api, version, request)
    expect_equal([result for result in response[results] if result["ErrorCode"] != 0], [], f"errors of {api}")
