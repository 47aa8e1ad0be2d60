"""The pair of brokers with SASL and an authorizer that the scripts about security share, and its users."""

from tests.support import processes, sasl, secured, share_member, streams_member
from tests.support.connection import Connection

# Permissions cover the topics, groups and transactional ids with this prefix, and no others.
PREFIX = "m-"
_OPERATIONS = {
    "TOPIC": "READ WRITE CREATE DELETE ALTER DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS",
    "GROUP": "READ DELETE DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS",
    "TRANSACTIONAL_ID": "WRITE DESCRIBE TWO_PHASE_COMMIT",
    "CLUSTER": "CREATE DELETE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS IDEMPOTENT_WRITE",
}
_COMBINATIONS = (
    "GROUP.READ-TOPIC.READ",
    "GROUP.READ-TOPIC.DESCRIBE",
    "GROUP.DESCRIBE-TOPIC.DESCRIBE",
    "GROUP.DELETE-TOPIC.READ",
    "TRANSACTIONAL_ID.WRITE-TOPIC.WRITE",
    "TRANSACTIONAL_ID.WRITE-GROUP.READ",
    "TRANSACTIONAL_ID.WRITE-GROUP.READ-TOPIC.READ",
    "TRANSACTIONAL_ID.DESCRIBE-TOPIC.DESCRIBE",
    "TOPIC.DESCRIBE-TOPIC.CREATE",
    "TOPIC.DESCRIBE-CLUSTER.CREATE",
    "TOPIC.CREATE-TOPIC.DESCRIBE_CONFIGS",
    "TOPIC.ALL-GROUP.ALL-TRANSACTIONAL_ID.ALL-CLUSTER.ALL",
)
NOBODY = "nobody"
# A user's name lists its permissions.
USERS = (NOBODY, *(f"{kind}.{name}" for kind, names in _OPERATIONS.items() for name in names.split()), *_COMBINATIONS)

OVERRIDES = {
    "auto.create.topics.enable": "true",
    "group.consumer.assignment.interval.ms": "0",
    "group.consumer.assignor.offload.enable": "false",
    "group.consumer.max.session.timeout.ms": "900000",
    "group.consumer.session.timeout.ms": "900000",
    "group.share.max.session.timeout.ms": "900000",
    "group.share.session.timeout.ms": "900000",
    "group.streams.max.session.timeout.ms": "900000",
    "group.streams.session.timeout.ms": "900000",
    **share_member.QUICK_ASSIGNMENT,
    **streams_member.QUICK_ASSIGNMENT,
}
_sites = {}
_controller_ports = {}


def acls_of(user):
    permissions = [] if user == NOBODY else [permission.split(".") for permission in user.split("-")]
    return [
        secured.acl(user, operation, kind)
        if kind == "CLUSTER"
        else secured.acl(user, operation, kind, PREFIX, pattern="PREFIXED")
        for kind, operation in permissions
    ]


def configure(broker):
    """Returns the broker's settings. A second controller listener lets users log in to the controller."""
    site = _sites[broker] = secured.Secured(broker, users=USERS, mechanisms=[sasl.PLAIN], authorizer=True)
    port = _controller_ports[broker] = processes.free_port()
    listeners = site.settings["listeners"]
    controller_port = getattr(broker, "controller_port", None) or processes.free_port()
    if "CONTROLLER" not in listeners:
        listeners += f",CONTROLLER://127.0.0.1:{controller_port}"
    return (
        site.settings
        | secured.login_settings("ADMINS", [sasl.PLAIN], USERS)
        | {
            "process.roles": "broker,controller",
            "controller.quorum.voters": f"1@127.0.0.1:{controller_port}",
            "listeners": f"{listeners},ADMINS://127.0.0.1:{port}",
            "controller.listener.names": "CONTROLLER,ADMINS",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,"
            "SASL_PLAINTEXT:SASL_PLAINTEXT,ADMINS:SASL_PLAINTEXT",
        }
    )


def connect(s, user, *, controller=False):
    """Returns a connection of the session on which the user has logged in."""
    connection = s.adopt(Connection(_controller_ports[s.broker] if controller else _sites[s.broker].port))
    sasl.login(connection, sasl.PLAIN, user, secured.password(user))
    return connection
