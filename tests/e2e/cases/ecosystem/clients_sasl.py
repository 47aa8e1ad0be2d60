"""Unmodified clients log in with every SASL mechanism that they have, re-authenticate, and report a rejected login."""

import functools
import json
import re

from tests.e2e import records
from tests.e2e.case import case, expect, expect_equal
from tests.support import certificates, clients, metrics, processes, sasl, secured, tokens

_COUNT = 60
_SESSION_MS = 3000
# Each client's error for rejected credentials matches its pattern.
_REJECTIONS = {
    "java": "SaslAuthenticationException",
    "confluent": "SASL authentication error",
    "kcat": "SASL authentication error",
    "franz": "SASL_AUTHENTICATION_FAILED|unexpected data in oauth response",
    "sarama": "SASL Authentication failed",
    "aiokafka": "SaslAuthenticationFailed",
    "kafkajs": "KafkaJSSASLAuthenticationError",
}
_REAUTHENTICATING = ("java", "confluent", "franz", "sarama", "kafkajs")


class _Site:
    """A broker with all mechanisms, on which alice may use only topics and groups whose names begin with "sasl-"."""

    def __init__(self, context, tls=False, overrides=None):
        self._context, self._folder = context, context.folder("sasl")
        self._key = tokens.SigningKey(self._folder)
        authority = certificates.Authority(self._folder) if tls else None
        site = secured.Secured(
            context.own_unstarted(),
            authorizer=True,
            tls=authority.issue("broker") if authority else None,
            jwks=tokens.write_key_set(self._folder / "jwks.json", self._key),
        )
        site.start(context.overrides | (metrics.listener() if context.kind == "pelton" else {}) | (overrides or {}))
        with site.admin() as admin:
            secured.create_acls(
                admin, [secured.acl("alice", "ALL", kind, "sasl-", pattern="PREFIXED") for kind in ("TOPIC", "GROUP")]
            )
        self.broker, self.bootstrap = site.broker, f"127.0.0.1:{site.tls_port if tls else site.port}"
        self._security = {"security": certificates.security_of(authority)} if authority else {}

    def login(self, mechanism, valid=True):
        """Returns the part of a job that describes how to connect."""
        login = {"mechanism": mechanism, "user": "alice", "secret": secured.password("alice") if valid else "wrong"}
        if mechanism == sasl.OAUTHBEARER:
            login["secret"] = self._key.token("alice", aud=tokens.AUDIENCE if valid else "another-service")
            path = self._context.folder("token") / "token"
            path.write_text(login["secret"])
            login["token_url"] = path.as_uri()
        return {"login": login} | self._security

    def jobs(self, client, login, extra_ms=0, count=_COUNT):
        """Returns the records to write, and the jobs that create a topic, write the records and read them."""
        topic = self._context.topic("sasl")
        originals = records.make(topic, count, writer=client)
        source = records.save(self._folder / f"{topic}.written", originals)
        read = {"op": "read", "topics": [topic], "group": topic, "count": count, "from": [], "extra_ms": extra_ms}
        jobs = [
            {"op": "create", "topic": topic, "partitions": records.PARTITIONS},
            {"op": "write", "topic": topic, "codec": "none", "file": str(source)},
            read | {"file": str(self._folder / f"{topic}.read")},
        ]
        return originals, [job | login for job in jobs]

    def write_and_read(self, client, mechanisms, extra_ms=0):
        plans = {mechanism: self.jobs(client, self.login(mechanism), extra_ms) for mechanism in mechanisms}
        counts = client.run(self.bootstrap, [job for _, jobs in plans.values() for job in jobs])
        expect_equal(counts, [0, _COUNT, _COUNT] * len(plans), f"records with {mechanisms}")
        for mechanism, (originals, jobs) in plans.items():
            records.expect_same(records.load(self._folder / jobs[-1]["file"]), originals, mechanism, client, client)

    def expect_rejection(self, client, mechanism):
        _, (create, write, _) = self.jobs(client, self.login(mechanism, valid=False), count=1)
        # The producer of franz-go retries until its deadline, whatever the error.
        error = _error_of(client, self.bootstrap, create if client.name == "franz" else write)
        expect(re.search(_REJECTIONS[client.name], error), f"invalid credentials for {mechanism}: {error}")


def _error_of(client, bootstrap, job):
    if client.name == "kcat":
        try:
            return f"kcat wrote {client.run(bootstrap, [job])} records"
        except AssertionError as failure:
            return str(failure)
    ended = processes.run(client.command(bootstrap), timeout=120, check=False, input=json.dumps(job) + "\n")
    expect(ended.returncode > 0, f"{client.name} ended with {ended.returncode}: {ended.stderr[-500:]}")
    return ended.stdout + ended.stderr


def _mechanisms(context, client):
    if client.name != "kcat":
        return (*secured.MECHANISMS, sasl.OAUTHBEARER)
    context.note("OAUTHBEARER is omitted: Debian's kcat can only send unsigned tokens")
    if context.kind == "pelton":
        return secured.MECHANISMS
    context.note("SCRAM is omitted: Apache Kafka rejects the repeated nonce of librdkafka before 2.6.1")
    return (sasl.PLAIN,)


def _logins(context, client, tls=False):
    """Writes and reads with each mechanism, and is rejected with a wrong password. --all tries every rejection."""
    site, mechanisms = _Site(context, tls), _mechanisms(context, client)
    site.write_and_read(client, mechanisms)
    for mechanism in mechanisms if context.long else mechanisms[:1]:
        if mechanism == sasl.OAUTHBEARER and client.name in ("aiokafka", "kafkajs"):
            context.note("the invalid token is omitted: this client takes the broker's error message for a success")
        else:
            site.expect_rejection(client, mechanism)


def _reauthentication(context, client):
    """A consumer polls for longer than its session lasts, and renews the session on its open connections."""
    site = _Site(context, overrides={"connections.max.reauth.ms": _SESSION_MS})
    site.write_and_read(client, [sasl.SCRAM_512], extra_ms=2 * _SESSION_MS)
    if context.kind == "pelton":
        renewed = metrics.value(site.broker, "pelton_sasl_authentications_total", result="reauthentication")
        expect(renewed > 0, "the client never re-authenticated")
        expect_equal(metrics.value(site.broker, "pelton_sasl_authentications_total", result="failure"), 0, "failures")


@case()
def franz_guesses_the_version(context):
    """franz-go infers the broker's release from its APIs. A single node lacks the APIs that change a quorum."""
    command = clients.ALL["franz"].command(context.shared().bootstrap)
    guess = processes.run(command, timeout=120, input='{"op": "version"}\n').stdout.splitlines()[0]
    wanted = "at least v3.9" if context.kind == "pelton" else "v4."
    expect(wanted in guess, f"franz-go guesses: {guess}")


def _cases():
    for name in _REJECTIONS:
        yield name, _logins, {}, name, False
        yield f"{name}_tls", _logins, {"tls": True}, name, name != "franz"
        if name in _REAUTHENTICATING:
            yield f"{name}_reauthentication", _reauthentication, {}, name, name != "franz"


def _register():
    for name, body, options, client, long in _cases():
        function = functools.partial(body, client=clients.ALL[client], **options)
        function.__module__, function.__doc__ = __name__, f"{client}: {body.__doc__}"
        globals()[name] = case(long=long)(function)


_register()
