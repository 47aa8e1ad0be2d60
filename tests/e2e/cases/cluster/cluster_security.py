"""TLS, SASL and ACLs between the nodes of a cluster.

Brokers reach the controller on the listener QUORUM and each other on INTERNAL. The fixture keeps its plaintext
listeners, on which it is a super user.
"""

import re
import socket
import time

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.e2e.cases.library.cli import _Tool
from tests.support import certificates, log_tool, metrics, processes, sasl, secured, tokens
from tests.support.cluster import BROKER, own_cluster
from tests.support.connection import Connection
from tests.support.kdc import Kdc
from tests.support.secret_volume import SecretVolume
from tests.support.transactional import error_codes

_PELTON = ("pelton",)
_TOPIC_DENIED, _CLUSTER_DENIED, _QUOTA_EXCEEDED = 29, 31, 89
_PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule"
_SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"


def _cluster(context, kinds, quorum, internal, settings, **options):
    """Returns a cluster that has not started. `quorum` and `internal` are security protocols."""
    cluster = own_cluster(context, kinds, start=False, **options)
    controller, port = cluster.controllers[0], processes.free_port()
    protocols = f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,QUORUM:{quorum},INTERNAL:{internal}"
    for node in cluster.nodes:
        node.overrides |= {
            "controller.quorum.voters": f"{controller.id}@127.0.0.1:{port}",
            "controller.listener.names": "QUORUM,CONTROLLER",
            "listener.security.protocol.map": protocols,
            "authorizer.class.name": secured.AUTHORIZER,
            "super.users": "User:ANONYMOUS;User:node;User:CN=node",
        } | settings
    controller.overrides["listeners"] = f"QUORUM://127.0.0.1:{port},CONTROLLER://{controller.bootstrap}"
    for node in cluster.brokers.values():
        node.internal_port = processes.free_port()
        node.overrides["listeners"] = f"PLAINTEXT://{node.bootstrap},INTERNAL://127.0.0.1:{node.internal_port}"
        node.overrides["inter.broker.listener.name"] = "INTERNAL"
    return cluster


def _stores(authority, identity, prefix=""):
    return {
        f"{prefix}ssl.keystore.type": "PEM",
        f"{prefix}ssl.keystore.location": identity.pem,
        f"{prefix}ssl.truststore.type": "PEM",
        f"{prefix}ssl.truststore.location": authority.certificate,
    }


def _plain_entry(own_password="node-secret"):
    users = 'user_node="node-secret" user_alice="alice-secret"'
    return f'{_PLAIN_MODULE} required username="node" password="{own_password}" {users};'


_PLAIN_LOGINS = {
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.controller.protocol": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.quorum.plain.sasl.jaas.config": _plain_entry(),
    "listener.name.internal.plain.sasl.jaas.config": _plain_entry(),
}


def _expect_replication(cluster, topic):
    """Lets each broker lead one partition, which all the others must copy."""
    count = len(cluster.brokers)
    cluster.create_topic(topic, count, {"min.insync.replicas": count})
    for partition in range(count):
        cluster.produce(topic, [b"small", bytes(500_000)], partition)
        cluster.await_identical(topic, partition)


@case(long=True, brokers=_PELTON)
def certificates_and_scram_in_a_mixed_cluster(context):
    """Mutual TLS towards the controller and SCRAM over TLS between brokers need the same settings for both kinds."""
    authority = certificates.Authority(context.folder("tls"))
    settings = (
        _stores(authority, authority.issue("server"))
        | _stores(authority, authority.issue("node"), "listener.name.quorum.")
        | {
            "listener.name.quorum.ssl.client.auth": "required",
            "sasl.enabled.mechanisms": sasl.SCRAM_512,
            "sasl.mechanism.inter.broker.protocol": sasl.SCRAM_512,
            "listener.name.internal.scram-sha-512.sasl.jaas.config": (
                f'{_SCRAM_MODULE} required username="node" password="node-secret";'
            ),
            "connections.max.reauth.ms": 3000,
        }
    )
    user = ["--add-scram", "SCRAM-SHA-512=[name=node,password=node-secret]"]
    kinds = ["pelton", "kafka", "pelton"]
    cluster = _cluster(context, kinds, "SSL", "SASL_SSL", settings, format_arguments=user, session_ms=60_000).start()
    _expect_replication(cluster, "first")
    cluster.coordinator("group")
    cluster.until(
        lambda: metrics.value(cluster.brokers[1], "pelton_sasl_authentications_total", result="reauthentication"),
        lambda count: count >= 3,
        "the followers to renew their sessions",
    )
    _expect_replication(cluster, "second")
    cluster.brokers[1].stop()


@case(long=True, brokers=_PELTON)
def kerberos_in_a_mixed_cluster(context):
    """A broker waits for the KDC, logs in to both kinds of nodes, and outlives its tickets and its key."""
    service = "node/localhost"
    with Kdc(context.folder("kdc")) as kdc:
        kdc.add(service)
        settings = {
            "sasl.kerberos.service.name": "node",
            "listener.name.quorum.gssapi.sasl.jaas.config": kdc.jaas(service),
            "listener.name.internal.gssapi.sasl.jaas.config": kdc.jaas(service),
            "connections.max.reauth.ms": 3000,
        }
        kinds = ["pelton", "kafka", "pelton"]
        cluster = _cluster(context, kinds, "SASL_PLAINTEXT", "SASL_PLAINTEXT", settings, session_ms=60_000)
        for node in cluster.nodes:
            node.environment |= kdc.environment | {"JAVA_TOOL_OPTIONS": kdc.java_option}
            voters = "controller.quorum.voters"
            node.overrides[voters] = node.overrides[voters].replace("127.0.0.1", "localhost")
            node.overrides["advertised.listeners"] = re.sub(
                "(QUORUM|INTERNAL)://127.0.0.1", r"\1://localhost", node.overrides["listeners"]
            )
        first = cluster.brokers[1]
        short = kdc.write_config("short.conf", {"ticket_lifetime": "10s"})
        first.environment["JAVA_TOOL_OPTIONS"] = f"-Djava.security.krb5.conf={short}"
        cluster.controllers[0].launch()
        cluster.brokers[3].start()
        kdc.stop()
        await_log(first.launch(), "the KDC is unreachable")
        kdc.start()
        first.await_ready()
        _expect_replication(cluster.start(), "first")

        kdc.rotate(service)
        before = kdc.log.read_text().count("AS_REQ")
        # The first broker has one ticket for each of the two listeners.
        cluster.until(lambda: kdc.log.read_text().count("AS_REQ"), lambda count: count >= before + 4, "two renewals")
        _expect_replication(cluster, "second")
        first.stop()


@case(long=True, brokers=_PELTON)
def fast_failover_with_tls_and_sasl(context):
    authority = certificates.Authority(context.folder("tls"))
    settings = _stores(authority, authority.issue("server")) | _PLAIN_LOGINS
    cluster = _cluster(context, 3, "SASL_SSL", "SASL_SSL", settings, session_ms=3_600_000).start()
    cluster.until(
        lambda: [metrics.value(node, "pelton_failover_watched_peers") for node in cluster.running()],
        lambda counts: counts == [2, 2, 2],
        "the brokers to watch each other",
    )
    cluster.brokers[1].kill9()
    cluster.await_brokers({2, 3})
    cluster.brokers[2].stop()


@case(long=True, brokers=_PELTON)
def fast_failover_needs_describe_configs(context):
    """The brokers' principal has only ClusterAction at first. No session expires."""
    settings = _PLAIN_LOGINS | {"super.users": "User:ANONYMOUS"}
    cluster = _cluster(context, 3, "SASL_PLAINTEXT", "SASL_PLAINTEXT", settings, session_ms=3_600_000)
    controller = cluster.controllers[0]
    controller.overrides["early.start.listeners"] = "QUORUM,CONTROLLER"
    controller.start()

    def allow(operation):
        cluster.change("CreateAcls", 3, {"Creations": [secured.acl("node", operation, "CLUSTER")]})

    allow("CLUSTER_ACTION")
    cluster.start().create_topic("orders", [[1, 2, 3]])
    cluster.until(
        lambda: [metrics.value(node, "pelton_failover_watched_peers") for node in cluster.running()],
        lambda counts: counts == [2, 2, 2],
        "the brokers to watch each other",
    )
    cluster.brokers[1].kill9()
    for node in cluster.running():
        await_log(node, 'reason="unclean_election"', "DescribeConfigs")
    expect_equal(cluster.leaders("orders"), [1], "leaders")
    for node in cluster.running():
        node.kill9()


@case(long=True, brokers=_PELTON)
def the_broker_authorizes_for_a_controller_without_authorizer(context):
    """Alice has her ACLs from the time when the controller had an authorizer."""
    cluster = _cluster(context, 1, "SASL_PLAINTEXT", "SASL_PLAINTEXT", _PLAIN_LOGINS, session_ms=60_000).start()
    broker, controller = cluster.brokers[1], cluster.controllers[0]
    kept = cluster.create_topic("kept")
    with broker.connect() as admin:
        secured.create_acls(admin, [secured.acl("alice", "ALL", "TOPIC", "alice-", pattern="PREFIXED")])
        secured.create_acls(admin, [secured.acl("alice", "CREATE", "TOPIC", "blind")])

    def errors(api, version, body):
        with Connection(broker.internal_port, timeout=90) as connection:
            sasl.login(connection, sasl.PLAIN, "alice", "alice-secret")
            return error_codes(connection.call(api, version, body))

    def create(*names):
        topics = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in names]
        return errors("CreateTopics", 7, {"Topics": topics, "timeoutMs": 60_000})

    def warns():
        return "Set authorizer.class.name" in log_tool.cluster_status(broker.bootstrap)

    expect_equal(create("alice-0", "bob-0"), {_TOPIC_DENIED}, "errors with an authorizer")
    cluster.await_leader("alice-0")
    expect(not warns(), "a warning without cause")
    controller.stop()
    del controller.overrides["authorizer.class.name"]
    controller.start()
    for api, version, body, error in (
        ("DeleteTopics", 5, {"TopicNames": ["kept"], "TimeoutMs": 60_000}, _TOPIC_DENIED),
        ("DeleteTopics", 6, {"Topics": [{"TopicId": kept}]}, _TOPIC_DENIED),
        ("CreatePartitions", 3, {"Topics": [{"Name": "kept", "Count": 2, "Assignments": None}]}, _TOPIC_DENIED),
        ("AlterUserScramCredentials", 0, {"Deletions": [{"Name": "bob", "Mechanism": 1}]}, _CLUSTER_DENIED),
        ("AlterClientQuotas", 1, {"Entries": [{"Entity": [{"EntityType": "user"}]}]}, _CLUSTER_DENIED),
        ("AlterPartitionReassignments", 0, {}, _CLUSTER_DENIED),
        ("ListPartitionReassignments", 0, {}, _CLUSTER_DENIED),
        ("ElectLeaders", 2, {}, _CLUSTER_DENIED),
        ("UpdateFeatures", 1, {}, _CLUSTER_DENIED),
        ("UnregisterBroker", 0, {"BrokerId": 1}, _CLUSTER_DENIED),
    ):
        expect_equal(errors(api, version, body), {error}, f"errors of {api}")
    expect_equal(create("alice-1", "bob-1"), {_TOPIC_DENIED}, "errors without an authorizer")
    expect_equal(create("alice-1"), set(), "errors of the allowed topic alone")
    with Connection(broker.internal_port) as connection:
        sasl.login(connection, sasl.PLAIN, "alice", "alice-secret")
        for name, described in (("alice-2", True), ("blind", False)):
            topics = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1}]
            [topic] = connection.call("CreateTopics", 7, {"Topics": topics, "timeoutMs": 60_000})["Topics"]
            expect_equal((topic["ErrorCode"], bool(topic["Configs"])), (0, described), f"the description of {name}")
    expect_equal(errors("DeleteTopics", 5, {"TopicNames": ["alice-0"], "TimeoutMs": 60_000}), set(), "errors")
    names = {topic["Name"] for topic in cluster.metadata()["Topics"]}
    expect("kept" in names and not names & {"bob-0", "bob-1"}, f"the topics are {names}")
    await_log(broker, "Set authorizer.class.name", 'denied principal="User:alice"')
    expect(warns(), "the status does not warn")
    _Tool("-b", broker.bootstrap).run("cluster status --wait 60")


@case(long=True)
def the_controller_authorizes_the_client(context):
    """A forwarded request has the client's principal and address. Requests between brokers need ClusterAction."""
    cluster = _cluster(context, 2, "SASL_PLAINTEXT", "SASL_PLAINTEXT", _PLAIN_LOGINS, session_ms=60_000).start()
    broker = cluster.brokers[1]
    _expect_replication(cluster, "alice-0")

    def as_alice(api, version, body, host="127.0.0.2"):
        link = socket.create_connection(("127.0.0.1", broker.internal_port), 60, source_address=(host, 0))
        with Connection(over=link) as connection:
            sasl.login(connection, sasl.PLAIN, "alice", "alice-secret")
            return connection.call(api, version, body)

    def create(topic, host="127.0.0.2", partitions=1):
        topics = [{"Name": topic, "NumPartitions": partitions, "ReplicationFactor": 1}]
        return as_alice("CreateTopics", 7, {"Topics": topics}, host)

    permission = secured.acl("alice", "ALL", "TOPIC", "alice-", pattern="PREFIXED", host="127.0.0.2")
    expect_equal(error_codes(as_alice("CreateAcls", 3, {"Creations": [permission]})), {_CLUSTER_DENIED}, "errors")
    expect_equal(error_codes(create("alice-1")), {_TOPIC_DENIED}, "errors without an ACL")
    with broker.connect() as admin:
        secured.create_acls(admin, [permission])
        secured.set_scram_users(admin, sasl.SCRAM_256, {"bob": "bob-secret"})
    cluster.until(lambda: error_codes(create("alice-1")), lambda errors: not errors, "the ACL to apply")
    expect_equal(error_codes(create("alice-2", "127.0.0.1")), {_TOPIC_DENIED}, "errors from another address")
    expect_equal(error_codes(create("bob-1")), {_TOPIC_DENIED}, "errors for another topic")
    automatic = {"Topics": [{"Name": "alice-3"}], "AllowAutoTopicCreation": True}
    cluster.until(lambda: error_codes(as_alice("Metadata", 12, automatic)), lambda errors: not errors, "a new topic")

    fetch = {"ReplicaId": 2, "Topics": [{"Topic": "alice-0", "Partitions": [{"Partition": 0}]}]}
    expect_equal(error_codes(as_alice("Fetch", 12, fetch)), {_TOPIC_DENIED}, "errors of a follower's fetch")
    markers = {"Markers": [{"ProducerId": 1, "Topics": [{"Name": "alice-0", "PartitionIndexes": [0]}]}]}
    expect_equal(error_codes(as_alice("WriteTxnMarkers", 1, markers)), {_CLUSTER_DENIED}, "errors of a marker")
    expect_equal(error_codes(as_alice("AddPartitionsToTxn", 5, {})), {_CLUSTER_DENIED}, "errors of a verification")
    for fields in ({"AcceptCopy": 4}, {"AcceptLoss": True, "LossBegin": 0, "LossEnd": 1}, {"HandOver": True}):
        change = {"DescribeCopies": True, "Topics": [{"Topic": "alice-0", "Partitions": [fields]}]}
        expect_equal(error_codes(as_alice("OffsetForLeaderEpoch", 4, change)), {_CLUSTER_DENIED}, f"errors of {fields}")

    with broker.connect() as admin:
        secured.set_quotas(admin, {"user": "alice"}, {"controller_mutation_rate": 0.01})
        throttled = cluster.until(
            lambda: create(context.topic("alice-more")),
            lambda response: error_codes(response) == {_QUOTA_EXCEEDED},
            "the controller to enforce the quota",
        )
        expect(throttled["ThrottleTimeMs"] > 0, f"no throttle time in {throttled}")
        secured.delete_acls(admin, [permission])
    if context.kind == "pelton":
        await_log(
            broker, 'created the ACL ALLOW "User:alice"', "deleted the ACL", "of user bob", "quotas of user alice"
        )


@case(long=True, brokers=_PELTON)
def tokens_and_a_jaas_file(context):
    """Brokers log in to each other with a token file, and to the controller with the JAAS file of KAFKA_OPTS."""
    folder = context.folder("secrets")
    key = tokens.SigningKey(folder)
    (folder / "token").write_text(key.token("node"))
    (folder / "jaas.conf").write_text(f"quorum.KafkaServer {{ {_plain_entry()} }};")
    cluster = _cluster(context, 2, "SASL_PLAINTEXT", "SASL_PLAINTEXT", _PLAIN_LOGINS, session_ms=60_000)
    for node in cluster.brokers.values():
        node.environment["KAFKA_OPTS"] = f"-Djava.security.auth.login.config={folder / 'jaas.conf'}"
        node.overrides |= tokens.settings("internal", tokens.write_key_set(folder / "keys", key)) | {
            "listener.name.quorum.plain.sasl.jaas.config": None,
            "listener.name.internal.oauthbearer.sasl.oauthbearer.token.endpoint.url": (folder / "token").as_uri(),
            "sasl.enabled.mechanisms": sasl.OAUTHBEARER,
            "sasl.mechanism.inter.broker.protocol": sasl.OAUTHBEARER,
        }
    _expect_replication(cluster.start(), "orders")


@case(long=True, brokers=_PELTON)
def corrections_need_no_restart(context):
    """A broker reports a wrong truststore, host name and password, and uses each correction while it runs."""
    folder = context.folder("tls")
    authority, stranger = certificates.Authority(folder), certificates.Authority(folder, "stranger")
    own = authority.issue("node", issued_as="own")
    settings = _PLAIN_LOGINS | _stores(authority, authority.issue("node"))
    cluster = _cluster(context, 2, "SSL", "SASL_SSL", settings, session_ms=60_000)
    leader, follower = cluster.brokers.values()
    jaas_key = "listener.name.internal.plain.sasl.jaas.config"
    leader.overrides |= _stores(authority, authority.issue("misnamed", addresses="DNS:other.invalid"))
    follower.overrides |= _stores(stranger, own, "listener.name.quorum.") | {jaas_key: _plain_entry("wrong-secret")}
    cluster.controllers[0].launch()
    leader.start()
    await_log(follower.launch(), "cannot reach a controller", "certificate")
    stranger.certificate.write_text(authority.certificate.read_text())
    follower.await_ready()

    cluster.create_topic("orders", [[1, 2]])
    cluster.produce("orders", [b"one"], acks=1)
    await_log(follower, "cannot reach broker 1")
    expect("login_failed" not in leader.log_file.read_text(), "the password went to a host with another name")
    cluster.configure(BROKER, 2, {"listener.name.internal.ssl.endpoint.identification.algorithm": ""})
    await_log(leader, 'login_failed user="node"')
    cluster.configure(BROKER, 2, {jaas_key: _plain_entry()})
    cluster.await_identical("orders")

    own.pem.write_text(authority.issue("renamed").pem.read_text())
    await_log(follower, "Keeping the previous security settings", "the client certificate's subject changes")
    expect("-secret" not in follower.log_file.read_text(), "the log shows a password")


@case(long=True, brokers=_PELTON)
def starting_brokers_take_a_renewed_secret(context):
    """Brokers with an expired certificate log why they wait, and join when the CA, subject and key are replaced."""
    folder = context.folder("tls")
    former, authority = certificates.Authority(folder, "former"), certificates.Authority(folder)
    renewed = authority.issue("node")
    secret = SecretVolume(context.folder("volume"), former, former.issue("old", days=-1))
    cluster = _cluster(context, 2, "SSL", "SSL", {"ssl.client.auth": "required"}, session_ms=60_000)
    cluster.controllers[0].start(_stores(authority, renewed))
    nodes = [node.launch(secret.settings() | {"ssl.allow.dn.changes": "true"}) for node in cluster.brokers.values()]
    reason = re.compile("No active controller for .*certificate")
    cluster.until(nodes[0].log_file.read_text, reason.search, "the reason in the log")
    secret.update(authority, renewed)
    for node in nodes:
        node.await_ready()
    _expect_replication(cluster.start(), "orders")
    secret.update(authority, authority.issue("node", days=-1, issued_as="expired"))
    await_log(nodes[0], "the new client certificate has expired")
    secret.update(former, authority.issue("node", issued_as="untrusted"))
    await_log(nodes[0], "QUORUM of other nodes: the new certificate of ssl.keystore.certificate.chain has no chain")
    secret.update(authority, authority.issue("node", days=1.5, issued_as="early"))
    await_log(nodes[0], "The new client certificate for listener QUORUM is not valid before")
    secret.update(authority, authority.issue("node", days=1 + 4 / 86_400, issued_as="valid-in-4-s"))
    loaded = "Loaded new security settings for connections to listener QUORUM"
    cluster.until(lambda: nodes[0].log_file.read_text().count(loaded), lambda count: count == 2, "the second renewal")


@case(long=True, brokers=_PELTON)
def new_plain_password_waits_for_the_listeners(context):
    """The listeners keep their users, so the brokers have to keep their logins."""
    cluster = _cluster(context, 2, "PLAINTEXT", "SASL_PLAINTEXT", _PLAIN_LOGINS, session_ms=60_000).start()
    rotated = _plain_entry().replace("node-secret", "other-secret")
    for broker_id, node in cluster.brokers.items():
        cluster.configure(BROKER, broker_id, {"listener.name.internal.plain.sasl.jaas.config": rotated})
        await_log(node, "dynamic SASL settings of listener INTERNAL have changed")
    time.sleep(4)  # A changed login would be in use by now, and no event shows that it is not.
    _expect_replication(cluster, "orders")


@case(brokers=_PELTON)
def unusable_settings_prevent_startup(context):
    """The broker and --check-config name the key and exit with code 2, before any directory is formatted."""
    authority = certificates.Authority(context.folder("tls"))
    settings = _PLAIN_LOGINS | _stores(authority, authority)
    broker = _cluster(context, 1, "SASL_SSL", "SASL_PLAINTEXT", settings).brokers[1]
    valid = dict(broker.overrides)
    for key, value, message in (
        ("sasl.mechanism.controller.protocol", None, "sasl.mechanism.controller.protocol is GSSAPI"),
        ("sasl.mechanism.controller.protocol", sasl.OAUTHBEARER, "token.endpoint.url=file:"),
        ("sasl.mechanism.controller.protocol", sasl.SCRAM_256, "username in listener.name.quorum.scram-sha-256."),
        ("sasl.mechanism.inter.broker.protocol", sasl.SCRAM_256, "is not in sasl.enabled.mechanisms"),
        ("listener.name.internal.plain.sasl.jaas.config", _plain_entry(""), "needs the option password"),
        ("listener.name.quorum.ssl.truststore.location", "missing", "ssl.truststore.location=missing"),
        ("pelton.direct.listeners", "PLAINTEXT", "cannot be used in a cluster"),
    ):
        broker.overrides = valid | {key: value}
        expect_equal(broker.launch().wait(), 2, f"the exit code with {key}={value}")
        checked = processes.run([broker.binary, "--check-config", broker.properties], timeout=60, check=False)
        expect_equal(checked.returncode, 2, f"the exit code of the check with {key}={value}")
        for output in (broker.log_file.read_text(), checked.stdout):
            expect(message in output and "node-secret" not in output, f"{message} is not in {output[-1500:]}")
        expect(not (broker.data_dir / "meta.properties").exists(), "the directory was formatted")
