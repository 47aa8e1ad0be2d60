"""Delegation tokens through pelton-cli and Apache Kafka's tools, on a single node and in a mixed cluster."""

import base64
import hmac
import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.cluster.cluster_security import _PLAIN_LOGINS, _SCRAM_MODULE, _cluster
from tests.e2e.cases.library.cli import _Tool
from tests.e2e.cases.library.cli_admin import _LossyTap, _stored_acls
from tests.support import kafka_tools, processes, sasl, secured
from tests.support.connection import Connection

_KEY = "key-of-all-tokens"
_ENABLED = {"delegation.token.secret.key": _KEY}
_HOUR_MS = 3_600_000


def _login(context, port, mechanism, entry):
    """Returns the tool with connection options that Apache Kafka's tools accept too."""
    path = context.folder("login") / "client.properties"
    path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\nsasl.jaas.config={entry};\n")
    return _Tool("--bootstrap-server", f"127.0.0.1:{port}", "--command-config", str(path))


def _as_user(context, port, user):
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    return _login(context, port, sasl.PLAIN, f'{module} required username="{user}" password="{secured.password(user)}"')


def _as_token(context, port, token, mechanism=sasl.SCRAM_512):
    entry = f'{_SCRAM_MODULE} required username="{token["token_id"]}" password="{token["hmac"]}" tokenauth=true'
    return _login(context, port, mechanism, entry)


def _connect(port, user, secret, mechanism=sasl.PLAIN, **extensions):
    connection = Connection(port)
    try:
        sasl.login(connection, mechanism, user, secret, extensions=extensions)
    except sasl.LoginError:
        connection.close()
        raise
    return connection


def _connect_with(port, token):
    return _connect(port, token["token_id"], token["hmac"], sasl.SCRAM_512, tokenauth="true")


def _logs_in(port, token):
    try:
        _connect_with(port, token).close()
    except sasl.LoginError:
        return False
    return True


def _await_ids(tool, tokens, *options):
    wanted = [token["token_id"] for token in tokens]
    await_equal(lambda: [row["token_id"] for row in tool.json("token list", *options)], wanted, "the listed tokens")


@case()
def commands(context):
    site = secured.Secured(context.own_unstarted(), authorizer=True).start(_ENABLED, create_users=False)
    admin, alice, bob = (_as_user(context, site.port, user) for user in secured.USERS)
    admin.run("acl add --allow-principal User:alice --producer --topic orders")
    (token,) = alice.json("token create --renewer User:bob --max-lifetime 2d")
    name, issued = token["token_id"], token["issue_timestamp"]
    expect_equal(base64.b64decode(token["hmac"]), hmac.digest(_KEY.encode(), name.encode(), "sha512"), "the HMAC")
    expect_equal((token["owner"], token["renewers"]), ("User:alice", ["User:bob"]), "the principals")
    expect_equal(token["expiry_timestamp"] - issued, 24 * _HOUR_MS, "the time until the expiry")
    expect_equal(token["max_timestamp"] - issued, 48 * _HOUR_MS, "the lifetime")
    await_equal(lambda: bob.json("token list --show-hmac"), [token], "the renewer's list")
    for command in ("token list", "token list --json"):
        printed = alice.text(command)
        expect(name in printed and token["hmac"] not in printed, f"`{command}` printed {printed}")

    job = _as_token(context, site.port, token)
    job.run("topic create orders")
    job.fails("topic create other", "TOPIC_AUTHORIZATION_FAILED")
    job.fails("token create", "not with a delegation token")
    admin.fails("token renew", "neither the token's owner", name)
    for command, hours in (("token renew --period 2h", 2), ("token expire --after 1h --yes", 1), ("token renew", 24)):
        (changed,) = bob.json(command, name)
        expect(issued <= changed["expiry_timestamp"] - hours * _HOUR_MS <= time.time() * 1000, f"{command}: {changed}")

    bob.fails("token create --owner User:carol", "needs CreateTokens")
    admin.run("acl add --allow-principal User:bob --operation CreateTokens --user-principal User:carol")
    await_equal(lambda: len(_stored_acls(site)), 4, "the number of ACLs")
    (carols,) = bob.json("token create --owner User:carol")
    expect_equal((carols["owner"], carols["requester"]), ("User:carol", "User:bob"), "the principals")
    _await_ids(admin, [carols], "--owner", "User:carol", "--owner", "User:bob")
    _await_ids(alice, [token])
    admin.run("acl add --allow-principal User:alice --operation Describe --delegation-token", carols["token_id"])
    _await_ids(alice, [token, carols])

    alice.fails("token expire", "--yes", name)
    expect(_logs_in(site.port, token), "the token expired without a confirmation")
    expect_equal(alice.json("token expire --yes", name), [{"token_id": name, "expiry_timestamp": None}], "the result")
    _await_ids(admin, [carols])
    job.fails("topic list", "SCRAM-SHA-512")
    alice.fails("token renew", "no token with this ID", name)

    expect("(expired)" not in alice.text("token list"), "a valid token is marked as expired")
    (brief,) = alice.json("token create --max-lifetime 1ms")
    await_that(lambda: "(expired)" in alice.text("token list"), "an expired token is not marked")
    alice.fails("token renew", "create a new one", brief["token_id"])

    allow = "acl add --allow-principal User:bob"
    for command, message in {
        "token renew": "--token-id",
        "token create --max-lifetime 0s": "positive duration",
        "token expire id --after soon": "positive duration",
        "token create --renewer bob": "User:NAME",
        "token create --owner User:": "User:NAME",
        f"{allow} --operation CreateTokens --user-principal carol": "User:NAME",
        f"{allow} --operation Read --delegation-token id": "Read",
        f"{allow} --producer --topic orders --delegation-token id": "need --operation",
    }.items():
        admin.fails(command, message, code=2)


@case(long=True, brokers=("pelton",))
def lost_response(context):
    site, port = secured.Secured(context.own_unstarted()), processes.free_port()
    listeners = f"PLAINTEXT://{site.broker.bootstrap},SASL_PLAINTEXT://127.0.0.1:{port}"
    site.start(_ENABLED | {"advertised.listeners": listeners}, create_users=False)
    alice = _as_user(context, port, "alice")
    with _LossyTap(port, site.port) as tap:
        (token,) = alice.json("token create")
        expect(_logs_in(site.port, token), "the new token does not log in")
        tap.api, tap.losses = "ExpireDelegationToken", 1
        printed = alice.text("token expire --yes", token["token_id"])
        expect(tap.losses == 0 and "Expired token" in printed, f"the command printed {printed!r}")
    expect(not _logs_in(site.port, token), "the token still logs in")


@case(long=True)
def java_tools(context):
    site = secured.Secured(context.own_unstarted()).start(_ENABLED, create_users=False)
    alice = _as_user(context, site.port, "alice")

    def java(tool, login, words, check=True):
        done = kafka_tools.run(tool, *login.connection, *words.split(), timeout=180, check=check)
        return done.stdout + done.stderr

    created = java("kafka-delegation-tokens", alice, "--create --max-life-time-period -1 --renewer-principal User:bob")
    await_that(lambda: alice.json("token list"), f"no token is listed after {created}")
    (token,) = alice.json("token list --show-hmac")
    for printed in (created, java("kafka-delegation-tokens", alice, "--describe --owner-principal User:alice")):
        expect(all(text in printed for text in (token["token_id"], token["hmac"], "User:bob")), printed)
    for mechanism in sasl.SCRAM_TYPES:
        job = _as_token(context, site.port, token, mechanism)
        java("kafka-topics", job, f"--create --topic {mechanism}")
    await_equal(lambda: alice.text("topic list").split(), sorted(sasl.SCRAM_TYPES), "the topics")
    java("kafka-delegation-tokens", alice, f"--renew --renew-time-period {_HOUR_MS} --hmac {token['hmac']}")
    await_that(lambda: alice.json("token list")[0]["expiry_timestamp"] < token["expiry_timestamp"], "no new expiry")
    java("kafka-delegation-tokens", alice, f"--expire --expiry-time-period -1 --hmac {token['hmac']}")
    _await_ids(alice, [])
    printed = java("kafka-topics", job, "--list", check=False)
    expect("SaslAuthenticationException" in printed, f"with an expired token, Java printed {printed}")


@case(long=True, brokers=("pelton",))
def mixed_cluster(context):
    """A token that one kind of broker creates works on both, and the other kind renews and expires it."""
    settings = _ENABLED | _PLAIN_LOGINS | secured.login_settings("internal", [sasl.SCRAM_512])
    settings["listener.name.internal.sasl.enabled.mechanisms"] = "PLAIN,SCRAM-SHA-512"
    cluster = _cluster(context, ["pelton", "kafka"], "SASL_PLAINTEXT", "SASL_PLAINTEXT", settings, session_ms=15_000)
    ports = [node.internal_port for node in cluster.start().brokers.values()]
    cluster.change("CreateAcls", 3, {"Creations": [secured.acl("alice", "CREATE", "TOPIC", "orders")]})

    # The tool may send a request to any broker, so these requests use connections of their own.
    def call(port, api, version, body):
        with _connect(port, "alice", secured.password("alice")) as connection:
            response = connection.call(api, version, body)
        expect_equal(response["ErrorCode"], 0, f"the error of {api}")
        return response

    def views():
        return [call(port, "DescribeDelegationToken", 3, {"Owners": None})["Tokens"] for port in ports]

    def await_logins(token, wanted):
        await_equal(lambda: [_logs_in(port, token) for port in ports], [wanted] * 2, "logins at Pelton and Kafka")

    def exercise(first, second):
        created = call(first, "CreateDelegationToken", 2, {"MaxLifetimeMs": -1})
        token = {"token_id": created["TokenId"], "hmac": base64.b64encode(created["Hmac"]).decode()}
        await_logins(token, True)
        topics = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in ("orders", "other")]
        for port in ports:
            with _connect_with(port, token) as job:
                rows = job.call("CreateTopics", 7, {"Topics": topics, "timeoutMs": 60_000, "validateOnly": True})
                codes = {row["Name"]: row["ErrorCode"] for row in rows["Topics"]}
                expect_equal(codes, {"orders": 0, "other": 29}, "the permissions of the token at the controller")
                expect_equal(job.call("CreateDelegationToken", 2, {})["ErrorCode"], 64, "a token from a token")
        renewed = call(second, "RenewDelegationToken", 2, {"Hmac": created["Hmac"], "RenewPeriodMs": _HOUR_MS})
        await_equal(
            lambda: [row["ExpiryTimestamp"] for (row,) in views()], [renewed["ExpiryTimestampMs"]] * 2, "expiry"
        )
        expect_equal(*views(), "Pelton's description beside Kafka's")
        call(second, "ExpireDelegationToken", 2, {"Hmac": created["Hmac"], "ExpiryTimePeriodMs": -1})
        await_logins(token, False)

    exercise(*ports)
    exercise(*reversed(ports))
    (token,) = _as_user(context, ports[0], "alice").json("token create")
    cluster.brokers[1].stop()
    cluster.start()
    await_logins(token, True)
