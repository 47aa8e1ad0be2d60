"""The SASL state machine of a connection: the order of requests, frame limits, deadlines and re-authentication."""

import ssl
import struct

from tests.e2e.case import await_equal, await_log, await_that, case, expect, expect_equal
from tests.support import certificates, kafka_codec, metrics, processes, sasl, secured, tokens, wire
from tests.support.connection import Connection

_UNSUPPORTED_MECHANISM, _ILLEGAL_STATE, _UNSUPPORTED_VERSION = 33, 34, 35
_FRAME_LIMIT = 200_000
_LONG_SESSION_MS, _SHORT_SESSION_MS = 600_000, 300
_ALICE = {"AuthBytes": b"\0alice\0alice-secret"}
_NO_TOPICS: dict[str, list] = {"Topics": []}


def _expect_closed(connection, what):
    expect(wire.closed_by_peer(connection.socket, 30), f"{what}: the connection was not closed without a response")


def _handshake(connection, mechanism=sasl.PLAIN, version=1):
    return connection.call("SaslHandshake", version, {"Mechanism": mechanism})


def _is_served(connection):
    try:
        return bool(connection.call("Metadata", 1, _NO_TOPICS)["Brokers"])
    except ConnectionError:
        return False


def _rejection(connection, mechanism, user, secret):
    try:
        sasl.login(connection, mechanism, user, secret)
    except sasl.LoginError as error:
        return error
    raise AssertionError(f"{user} logged in with {mechanism}")


def _check_sasl_is_unexpected(connection):
    expect_equal(_handshake(connection), {"ErrorCode": _ILLEGAL_STATE, "Mechanisms": []}, "SaslHandshake")
    response = connection.call("SaslAuthenticate", 2, _ALICE)
    expect_equal(
        (response["ErrorCode"], response["ErrorMessage"]),
        (_ILLEGAL_STATE, "SaslAuthenticate request received after successful authentication"),
        "SaslAuthenticate",
    )
    expect(_is_served(connection), "the connection ended after ILLEGAL_SASL_STATE")


def _check_order_before_handshake(site):
    for api, version, values in (("Metadata", 1, _NO_TOPICS), ("SaslAuthenticate", 2, _ALICE)):
        with Connection(site.port) as connection:
            connection.send(api, version, values)
            _expect_closed(connection, f"{api} before the handshake")
    with Connection(site.port) as connection:
        connection.socket.sendall(wire.request(wire.API_VERSIONS, 99, 7, b"\0"))
        expect_equal(wire.receive(connection.socket)[:6], struct.pack(">ih", 7, _UNSUPPORTED_VERSION), "version 99")
        ranges = {row["ApiKey"]: row["MaxVersion"] for row in connection.call("ApiVersions", 0, {})["ApiKeys"]}
        expect_equal((ranges[17], ranges[36]), (1, 2), "the versions of the SASL APIs")
        connection.send("ApiVersions", 0, {})
        _expect_closed(connection, "a second ApiVersions")
    with Connection(site.port) as connection:
        response = _handshake(connection, "plain")
        expect_equal(response["ErrorCode"], _UNSUPPORTED_MECHANISM, "an unknown mechanism")
        expect_equal(sorted(response["Mechanisms"]), sorted(site.mechanisms), "the offered mechanisms")
        _expect_closed(connection, "an unknown mechanism")


def _check_order_after_handshake(site):
    for api, version, values in (("SaslHandshake", 1, {"Mechanism": sasl.SCRAM_256}), ("ApiVersions", 0, {})):
        with Connection(site.port) as connection:
            _handshake(connection)
            expect_equal(connection.call(api, version, values)["ErrorCode"], _ILLEGAL_STATE, f"{api} during a login")
            _expect_closed(connection, f"{api} during a login")
    with Connection(site.port) as connection:
        _handshake(connection)
        connection.send("Metadata", 1, _NO_TOPICS)
        if site.broker.name == "kafka":
            expect_equal(connection.receive()["Brokers"], [], "the brokers shown during a login")
        _expect_closed(connection, "Metadata during a login")
    for connection in (site.connect("alice"), site.admin()):
        with connection:
            _check_sasl_is_unexpected(connection)


def _check_framing(site):
    for mechanism in (sasl.PLAIN, sasl.SCRAM_256):
        for version in (None, 0, 1, 2):
            with Connection(site.port) as connection:
                sasl.login(connection, mechanism, "alice", secured.password("alice"), version=version)
                expect(_is_served(connection), f"{mechanism} with SaslAuthenticate version {version}")
    for token in (b"", b"\0alice\0wrong"):
        with Connection(site.port) as connection:
            _handshake(connection, version=0)
            connection.socket.sendall(struct.pack(">i", len(token)) + token)
            _expect_closed(connection, f"the raw token {token!r}")


def _check_frame_limit(site):
    for handshake_version in (None, 0, 1):
        for size in (_FRAME_LIMIT + 1, -1):
            with Connection(site.port) as connection:
                if handshake_version is not None:
                    _handshake(connection, version=handshake_version)
                connection.socket.sendall(struct.pack(">i", size))
                _expect_closed(connection, f"a frame of {size} bytes after handshake version {handshake_version}")
    with Connection(site.port) as connection:
        error = _rejection(connection, sasl.PLAIN, "alice", "x" * (_FRAME_LIMIT - 100))
        expect_equal(error.code, sasl.AUTHENTICATION_FAILED, "a large token within the limit")


def _check_pipelining(site, topic_id):
    """A Produce request above the frame limit of the login follows the login without waiting for its responses."""
    for secret, accepted in ((b"wrong", False), (b"alice-secret", True)):
        value = bytes(2 * _FRAME_LIMIT if accepted else 1)
        data = {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": kafka_codec.batch([(None, value)])}]}
        with Connection(site.port) as connection:
            connection.send("SaslHandshake", 1, {"Mechanism": sasl.PLAIN})
            connection.send("SaslAuthenticate", 2, {"AuthBytes": b"\0alice\0" + secret})
            connection.send("Produce", 13, {"Acks": -1, "TimeoutMs": 10_000, "TopicData": [data]})
            expect_equal(connection.receive()["ErrorCode"], 0, "the pipelined handshake")
            if accepted:
                expect_equal(connection.receive()["ErrorCode"], 0, "the pipelined login")
                produced = connection.receive()["Responses"][0]["PartitionResponses"][0]
                expect_equal((produced["ErrorCode"], produced["BaseOffset"]), (0, 0), "the first record of the topic")
            else:
                expect_equal(connection.receive()["ErrorCode"], sasl.AUTHENTICATION_FAILED, "a wrong password")
                _expect_closed(connection, "a request behind a failed login")


def _check_reauthentication(site, topic_id):
    with site.connect("alice", sasl.SCRAM_256) as connection:
        partition = {"Partition": 1, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20}
        topics = [{"TopicId": topic_id, "Partitions": [partition]}]
        connection.send("Fetch", 17, {"MaxWaitMs": 200, "MinBytes": 1, "SessionEpoch": -1, "Topics": topics})
        connection.send("SaslHandshake", 1, {"Mechanism": sasl.SCRAM_256})
        expect_equal(connection.receive()["ErrorCode"], 0, "the fetch in flight")
        expect_equal(connection.receive()["ErrorCode"], 0, "the handshake behind it")
        scram = sasl.Scram(sasl.SCRAM_256, "alice", secured.password("alice"))
        challenge = connection.call("SaslAuthenticate", 2, {"AuthBytes": scram.first_message()})["AuthBytes"]
        response = connection.call("SaslAuthenticate", 2, {"AuthBytes": scram.final_message(challenge)})
        expect_equal((response["ErrorCode"], response["SessionLifetimeMs"]), (0, _LONG_SESSION_MS), "the new session")
        expect(_is_served(connection), "the connection ended after its re-authentication")
    with site.connect("alice", sasl.SCRAM_256) as connection:
        error = _rejection(connection, sasl.SCRAM_256, "bob", secured.password("bob"))
        expect_equal(
            (error.code, error.message),
            (sasl.AUTHENTICATION_FAILED, "Cannot change principals during re-authentication from User.alice: User.bob"),
            "another user",
        )
        _expect_closed(connection, "another user")
    with site.connect("alice", sasl.SCRAM_256) as connection:
        expect_equal(_handshake(connection, sasl.PLAIN)["ErrorCode"], 0, "the handshake for another mechanism")
        connection.send("SaslAuthenticate", 2, _ALICE)
        _expect_closed(connection, "another mechanism")
    with site.connect("alice", sasl.SCRAM_512) as connection:
        await_that(lambda: not _is_served(connection), "an expired session is still served")


@case(smoke=True)
def protocol(context):
    """One broker serves all checks, because Apache Kafka is slow to start."""
    site = secured.Secured(context.own_unstarted()).start(
        {
            "sasl.server.max.receive.size": _FRAME_LIMIT,
            "connection.failed.authentication.delay.ms": 10,
            "listener.name.sasl_plaintext.scram-sha-256.connections.max.reauth.ms": _LONG_SESSION_MS,
            "listener.name.sasl_plaintext.scram-sha-512.connections.max.reauth.ms": _SHORT_SESSION_MS,
        }
    )
    with site.admin() as admin:
        topic_id = admin.create_topic("logins", 2)
    _check_order_before_handshake(site)
    _check_order_after_handshake(site)
    _check_framing(site)
    _check_frame_limit(site)
    _check_pipelining(site, topic_id)
    _check_reauthentication(site, topic_id)


@case(brokers=("pelton",))
def deadline(context):
    site = secured.Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN])
    site.start({"pelton.sasl.timeout.ms": 2000} | metrics.listener())
    with site.connect("alice") as user, Connection(site.port) as silent, Connection(site.port) as unfinished:
        _handshake(unfinished)
        _expect_closed(silent, "a silent client")
        _expect_closed(unfinished, "an unfinished login")
        expect(_is_served(user), "the deadline applied after the login")
    await_equal(lambda: metrics.closed(site.broker, "authentication"), 2, "closed connections")
    expect_equal(metrics.value(site.broker, "pelton_sasl_authentications_total", result="failure"), 1, "failures")
    await_log(site.broker, "login_failed", "pelton.sasl.timeout.ms")


@case(brokers=("pelton",))
def unfinished_login_gives_up_its_slot(context):
    site = secured.Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN])
    site.start({"pelton.sasl.timeout.ms": 0, "listener.name.sasl_plaintext.max.connections": 2})
    with site.connect("alice") as user, Connection(site.port) as unfinished:
        _handshake(unfinished)
        site.connect("bob").close()
        _expect_closed(unfinished, "an unfinished login")
        expect(_is_served(user), "an authenticated connection was closed")


@case(brokers=("pelton",))
def logs(context):
    """The request log shows no token or credential, and the audit log shows an abandoned OAUTHBEARER login."""
    folder = context.folder("keys")
    key = tokens.SigningKey(folder)
    site = secured.Secured(context.own_unstarted(), jwks=tokens.write_key_set(folder / "jwks.json", key)).start()
    with site.admin() as admin:
        admin.set_request_log("DEBUG")
        secured.set_scram_users(admin, sasl.SCRAM_256, {"carol": "carol-secret"})
    with site.connect("carol", sasl.SCRAM_256) as connection:
        expect(_is_served(connection), "carol is not served")
    with Connection(site.port) as connection:
        lifetime = sasl.login(connection, sasl.OAUTHBEARER, "alice", key.token("alice", lifetime=3600))
        expect(0 < lifetime <= 3_600_000, f"the session of a token for one hour lasts {lifetime} ms")
    with Connection(site.port) as connection:
        _handshake(connection, sasl.OAUTHBEARER)
        message = sasl.bearer_message(key.token("alice", lifetime=-3600))
        expect(connection.call("SaslAuthenticate", 2, {"AuthBytes": message})["AuthBytes"], "no error was reported")
    await_log(site.broker, '"securityProtocol":"SASL_PLAINTEXT","principal":"User:carol"', "the token expired")
    lines = site.broker.log_file.read_text().splitlines()
    for api in ("SaslAuthenticate", "AlterUserScramCredentials"):
        logged = [line for line in lines if f'"requestApiKey":{kafka_codec.api_key(api)},' in line]
        expect(logged and all('"request":null,"response":null' in line for line in logged), f"{api}: {logged}")


@case(brokers=("pelton",))
def certificate_is_not_the_principal(context):
    authority = certificates.Authority(context.folder("certificates"))
    client = authority.issue("admin")
    site = secured.Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN], tls=authority.issue("broker"))
    site.start(
        {
            "listener.name.sasl_ssl.ssl.client.auth": "required",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": authority.certificate,
            "ssl.principal.mapping.rules": "RULE:^CN=nobody$/nobody/",
        }
    )
    with site.admin() as admin:
        topic_id = admin.create_topic("encrypted")
        admin.set_request_log("DEBUG")
    tls = ssl.create_default_context(cafile=authority.certificate)
    tls.load_cert_chain(client.certificate, client.key)
    with Connection(over=tls.wrap_socket(wire.connect(site.tls_port), server_hostname="localhost")) as connection:
        sasl.login(connection, sasl.PLAIN, "alice", secured.password("alice"))
        records = kafka_codec.batch([(None, bytes(300_000))])
        expect_equal(connection.produce(topic_id, 0, records)["ErrorCode"], 0, "Produce")
        expect(connection.fetch(topic_id, 0, 0)["Records"][16:] == records[16:], "the fetched batch differs")
    await_log(site.broker, '"securityProtocol":"SASL_SSL","principal":"User:alice"')


@case(brokers=("pelton",))
def direct_and_controller_listeners(context):
    broker = context.own_unstarted()
    direct, controller = processes.free_ports(2), processes.free_port()
    ports = {"PLAINTEXT": broker.port, "FAST": direct, "CONTROLLER": controller}
    broker.start(
        {
            "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items()),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,FAST:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "controller.listener.names": "CONTROLLER",
            "pelton.direct.listeners": "FAST",
            "pelton.shards": 2,
            "sasl.enabled.mechanisms": sasl.PLAIN,
        }
        | secured.login_settings("FAST", [sasl.PLAIN])
        | secured.login_settings("CONTROLLER", [sasl.PLAIN])
    )
    for port in (direct, direct + 1, controller):
        request = {"EndpointType": 2 if port == controller else 1}
        with Connection(port) as connection:
            connection.send("DescribeCluster", 1, request)
            _expect_closed(connection, f"DescribeCluster without a login on port {port}")
        with Connection(port) as connection:
            sasl.login(connection, sasl.PLAIN, "alice", secured.password("alice"))
            expect_equal(connection.call("DescribeCluster", 1, request)["ErrorCode"], 0, f"port {port}")
