"""The client library with SASL, ACLs and quotas, driven through pelton-cli and the producer's driver."""

import contextlib
import json
import os
import subprocess
import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.support import certificates, processes, sasl, secured, tokens
from tests.support import producer_driver as driver
from tests.support.built import built
from tests.support.token_endpoint import token_endpoint

_SESSION_S = 4
_MECHANISMS = (*secured.MECHANISMS, sasl.OAUTHBEARER)
_PACKAGE = "org.apache.kafka.common.security"


class _Site:
    """A broker with every mechanism and the authorizer, and the property files of its clients."""

    def __init__(self, context):
        self.folder = context.folder("client_sasl")
        self.authority = certificates.Authority(self.folder)
        self.key = tokens.SigningKey(self.folder)
        self.secrets = {secured.password(user) for user in secured.USERS}
        self.server = secured.Secured(
            context.own_unstarted(),
            authorizer=True,
            tls=self.authority.issue("broker"),
            jwks=tokens.write_key_set(self.folder / "jwks.json", self.key),
        )
        settings = {"listener.name.sasl_ssl.ssl.client.auth": "requested", "ssl.truststore.type": "PEM"}
        settings["ssl.truststore.location"] = self.authority.certificate
        self.server.start(settings | ({"connections.max.reauth.ms": _SESSION_S * 1000} if context.long else {}))
        self._files = 0

    def file(self, text):
        self._files += 1
        path = self.folder / f"file-{self._files}"
        path.write_text(text)
        return path

    def token(self, user, **claims):
        token = self.key.token(user, **claims)
        self.secrets.add(token)
        return token

    def login(self, user, mechanism=sasl.PLAIN, secret=None, tls=False):
        """Returns the properties that a Java client would use."""
        properties = {"bootstrap.servers": self.server.bootstrap, "security.protocol": "SASL_PLAINTEXT"}
        if tls:
            properties = {"bootstrap.servers": f"127.0.0.1:{self.server.tls_port}", "security.protocol": "SASL_SSL"}
            properties |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.certificate}
        properties["sasl.mechanism"] = mechanism
        if mechanism == sasl.OAUTHBEARER:
            return properties | {
                "sasl.jaas.config": f"{tokens.LOGIN_MODULE} required;",
                "sasl.login.callback.handler.class": f"{_PACKAGE}.oauthbearer.OAuthBearerLoginCallbackHandler",
                "sasl.oauthbearer.token.endpoint.url": f"file:{self.file(secret or self.token(user))}",
            }
        module = "plain.PlainLoginModule" if mechanism == sasl.PLAIN else "scram.ScramLoginModule"
        options = f'username="{user}" \\\n  password="{secret or secured.password(user)}"'
        return properties | {"sasl.jaas.config": f"{_PACKAGE}.{module} required \\\n  {options};"}

    def words(self, properties, command):
        config = self.file("".join(f"{name}={value}\n" for name, value in properties.items()))
        return [built("tools/pelton-cli"), *command.split(), "--command-config", config]

    def run(self, properties, command, given=""):
        """Returns the exit code, the output and the errors, none of which may contain a secret."""
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with processes.spawn(self.words(properties, command), text=True, **pipes) as child:
            try:
                out, errors = child.communicate(given, timeout=50)
            finally:
                child.kill()
        expect(not any(secret in out + errors for secret in self.secrets), f"`{command}` printed a secret")
        return child.returncode, out, errors

    def succeeds(self, properties, command, given=""):
        code, out, errors = self.run(properties, command, given)
        expect_equal(code, 0, f"exit code of `{command}`, which printed {errors!r}")
        return out

    def fails(self, properties, command, *texts, code=1):
        got, _, errors = self.run(properties, command, "record\n")
        expect_equal(got, code, f"exit code of `{command}`, which printed {errors!r}")
        for text in texts:
            expect(text in errors.splitlines()[-1], f"`{command}` printed {errors!r}, whose last line lacks {text!r}")


def _logins(site):
    site.succeeds(site.login("admin"), "topic create logins --partitions 1")
    wanted = ""
    for tls in (False, True):
        for mechanism in _MECHANISMS:
            properties = site.login("admin", mechanism, tls=tls)
            site.succeeds(properties, "produce logins", f"{mechanism} {tls}\n")
            wanted += f"{mechanism} {tls}\n"
            expect_equal(site.succeeds(properties, "consume logins --exit-at-end"), wanted, "records")
    properties = site.login("admin", sasl.SCRAM_512) | {"sasl.jaas.config": "", "sasl.username": "admin"}
    password = site.file(secured.password("admin") + "\n")
    expect("logins" in site.succeeds(properties, f"topic list --sasl-password-file {password}"), "no topic is listed")


def _files_of_other_tools(site):
    """The tool reads what Apache Kafka's tools and Windows editors leave in a file."""
    admin, secret = site.login("admin", tls=True), secured.password("admin")
    foreign = {
        "key.deserializer": "org.apache.kafka.common.serialization.StringDeserializer",
        "value.serializer": "io.confluent.kafka.serializers.KafkaAvroSerializer",
        "schema.registry.url": "https://127.0.0.1:1",
        "schema.registry.ssl.truststore.location": "/missing",
        "basic.auth.user.info": f"admin:{secret}",
        "application.id": "streams",
        "group.protocol": "classic",
        "ssl.engine.factory.class": f"{_PACKAGE}.ssl.DefaultSslEngineFactory",
    }
    site.succeeds(admin, "topic create files --partitions 1")
    expect_equal(site.run(admin | foreign, "produce files", "record\n"), (0, "", ""), "the result of produce")
    consume = "consume files --group files --from-beginning --max-messages 1"
    expect_equal(site.succeeds(admin | foreign, consume), "record\n", "records")
    warned = {"linger.sm": 1, "ssl.client.auth": "required", "partitioner.class": "a.B", "ssl.protocol": "TLSv1"}
    warned |= {"ssl.enabled.protocols": "TLSv1.2,TLSv1.1,TLSv1", "sasl.username": "nobody"}
    code, _, errors = site.run(admin | warned, "produce files", "record\n")
    expect(code == 0 and all(name in errors for name in warned), f"the exit code is {code}, after {errors!r}")

    def renamed(old, new):
        return {new if name == old else name: value for name, value in admin.items()}

    for name in ("security.protocl", "SECURITY_PROTOCOL"):
        site.fails(renamed("security.protocol", name), "topic list", "did you mean security.protocol", code=2)
    # The invalid timeout keeps the tool away from the default broker, even if it misses the mistake.
    misspelt = renamed("bootstrap.servers", "bootstrap.server") | {"request.timeout.ms": "x"}
    site.fails(misspelt, "topic list", "did you mean bootstrap.servers", code=2)
    site.succeeds(renamed("ssl.truststore.location", "ssl.ca.location"), "topic list")
    site.succeeds(admin | {"ssl.ca.location": "/missing"}, "topic list")
    tuned = admin | {"message.max.bytes": 10, "message.timeout.ms": 20_000, "socket.timeout.ms": 60_000, "debug": "all"}
    site.fails(tuned, "produce files")
    expect_equal(
        site.run(tuned, "produce files --command-property message.max.bytes=1000", "record\n"),
        (0, "", ""),
        "the result",
    )
    site.fails(admin | {"ssl.crl.location": "ca.crl"}, "topic list", "revocation", code=2)

    by_name = admin | {"sasl.jaas.config": "", "sasl.username": "admin"}
    provider = "org.apache.kafka.common.config.provider.FileConfigProvider"
    provided = by_name | {"config.providers": "file", "config.providers.file.class": provider}
    secrets = site.file(f"password={secret}\n")
    site.succeeds(provided | {"sasl.password": f"${{file:{secrets}:password}}"}, "topic list")
    site.fails(provided | {"sasl.password": f"${{file:{secrets}:other}}"}, "topic list", "no such key", code=2)
    for encoding in ("utf-8-sig", "utf-16", "utf-16-be"):
        password = site.file("")
        password.write_bytes(f"{secret}\r\nsecond line\r\n".encode(encoding))
        site.succeeds(by_name, f"topic list --sasl-password-file {password}")


def _client_credentials(site, endpoint):
    """Returns librdkafka's properties for the endpoint."""
    secret, ca = "s3cret &+", site.authority.certificate
    site.secrets.add(secret)
    granted = (200, {"access_token": site.token("admin")})
    java = site.login("admin", sasl.OAUTHBEARER, tls=True) | {"sasl.oauthbearer.token.endpoint.url": endpoint.url}
    options = f'clientId="app" clientSecret="{secret}" scope="a b&c" ssl.truststore.location="{ca}"'
    java["sasl.jaas.config"] = f"{tokens.LOGIN_MODULE} required {options};"
    librdkafka = {
        "bootstrap.servers": java["bootstrap.servers"],
        "security.protocol": "sasl_ssl",
        "ssl.ca.location": ca,
        "https.ca.location": ca,
        "sasl.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.token.endpoint.url": endpoint.url,
        "sasl.oauthbearer.client.id": "app",
        "sasl.oauthbearer.client.secret": secret,
        "sasl.oauthbearer.scope": "a b&c",
        "sasl.oauthbearer.extensions": "cluster=a,pool=b",
    }
    site.fails(librdkafka | {"https.ca.location": ""}, "topic list", "token endpoint", "certificate")
    expect_equal(endpoint.requests, [], "requests to an untrusted endpoint")
    for properties in (java, librdkafka):
        endpoint.replies = [(503, b""), granted]
        site.succeeds(properties, "topic list")
        form = {"grant_type": "client_credentials", "scope": "a b&c"}
        expect_equal(endpoint.requests[-1], (f"app:{secret}", form), "the token request")
    for status, body, text in (
        (401, {"error": "invalid_client", "error_description": secret}, "status 401 (invalid_client)"),
        (307, b"", "status 307"),
        (200, b"[" * 20_000, "access_token"),
        (200, b" " * 300_000, "exceeds"),
        (200, {"access_token": site.token("admin", lifetime=-60), "expires_in": 60}, "expired"),
    ):
        endpoint.replies = [(status, body)]
        site.fails(librdkafka, "topic list", text)
    return librdkafka


def _renewal(site, endpoint, properties):
    """A running producer refreshes its token, and presents the certificate that is in its files."""
    endpoint.replies = [(200, {"access_token": site.token("admin"), "expires_in": "4"})]
    site.succeeds(properties, "topic create renewal --partitions 1")
    own, errors = site.authority.issue("client"), site.file("")
    files = {"ssl.key.location": own.key, "ssl.certificate.location": own.certificate, "connections.max.idle.ms": 500}
    words = site.words(properties | files, "produce renewal")

    def stored():
        return site.succeeds(site.login("admin"), "consume renewal --exit-at-end")

    with errors.open("w") as log, processes.spawn(words, text=True, stdin=subprocess.PIPE, stderr=log) as child:
        try:
            print("first", file=child.stdin, flush=True)
            await_equal(stored, "first\n", "records")
            earlier = len(endpoint.requests)
            site.authority.issue("client", days=-1)
            await_that(lambda: len(endpoint.requests) > earlier, "the idle producer did not refresh its token")

            def is_rejected():
                print("later", file=child.stdin, flush=True)
                time.sleep(1)  # A connection that is still open becomes idle, so the next record needs a new one.
                return "certificate" in errors.read_text()

            await_that(is_rejected, "the producer did not present the expired certificate")
            site.authority.issue("client")
            child.communicate("last\n", timeout=50)
        finally:
            child.kill()
    expect(child.returncode == 0 and stored().endswith("later\nlast\n"), f"records are missing: {errors.read_text()}")


def _failed_logins(site):
    site.secrets.add("not-the-password")
    for mechanism in secured.MECHANISMS:
        properties = site.login("alice", mechanism, "not-the-password")
        site.fails(properties, "produce logins", f'as "alice" with {mechanism}: Authentication failed')
    foreign = site.login("alice", sasl.OAUTHBEARER, site.token("alice", aud="another"))
    site.fails(foreign, "consume logins", "Cannot log in", "invalid_token")

    alice, brief = site.login("alice"), {"default.api.timeout.ms": 3000}
    site.fails(alice | {"bootstrap.servers": site.server.broker.bootstrap}, "topic list", "does not use SASL")
    site.fails(alice | brief | {"security.protocol": "PLAINTEXT"}, "topic list", "if the listener uses SASL")
    site.fails(alice, f"topic list --sasl-password-file {site.folder}/missing", "must be readable", code=2)
    for mistake in (
        "--password=alice-secret",
        "password=alice-secret",
        "--command-property sasl.password:alice-secret",
    ):
        site.fails(alice, f"topic list {mistake}", "password", code=2)


def _denials(site):
    admin, bob = site.login("admin"), site.login("bob", sasl.SCRAM_256)
    for topic in ("hidden", "visible"):
        site.succeeds(admin, f"topic create {topic} --partitions 1")
        site.succeeds(admin, f"produce {topic}", "record\n")
    with site.server.admin() as connection:
        grants = [secured.acl("bob", "READ", "GROUP", "open"), secured.acl("bob", "DESCRIBE", "TOPIC", "visible")]
        secured.create_acls(connection, grants)
    await_equal(lambda: site.succeeds(bob, "topic list"), "visible\n", "the topics that bob can see")

    commands = ("produce {}", "consume {} --from-beginning", "consume {} --group open --from-beginning")
    for topic in ("hidden", "visible"):
        for command in (*commands, "topic describe {}", "topic delete {}", "topic create {}"):
            # An idempotent producer needs a permission of its own, which is checked below.
            site.fails(
                bob | {"enable.idempotence": "false"}, command.format(topic), topic, "TOPIC_AUTHORIZATION_FAILED"
            )
    site.fails(bob, "produce visible", "CLUSTER_AUTHORIZATION_FAILED")
    for command in ("consume visible --group closed", "group describe closed"):
        site.fails(bob, command, "closed", "GROUP_AUTHORIZATION_FAILED")

    properties = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": sasl.PLAIN, "transactional.id": "closed"}
    properties |= {"sasl.username": "bob", "sasl.password": secured.password("bob")}
    words = driver.command("transactions", site.server.bootstrap, "visible", properties)
    result = processes.run(words, input="init\n", timeout=50).stdout.strip()
    expect_equal(result, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", "the result of init_transactions")


def _throttling(site):
    """A throttled producer reports the throttle time, and loses neither a record nor a connection."""
    with site.server.admin() as connection:
        secured.set_quotas(connection, {"client-id": "throttled"}, {"producer_byte_rate": 20_000})
    properties = site.login("admin") | {"client.id": "throttled", "retries": 0, "enable.idempotence": "false"}

    def is_throttled():
        command = "perf produce throttled --num-records 110 --record-size 1000 --print-metrics --json"
        result = json.loads(site.succeeds(properties, command))
        expect_equal((result["records"], result["failed"]), (110, 0), "delivered and failed records")
        return result["metrics"]["produce-throttle-time-max"] > 0

    site.succeeds(properties, "topic create throttled --partitions 1")
    await_that(is_throttled, "the producer was not throttled")


def _reauthentication_under_load(site):
    """Each mechanism outlasts three sessions. A broker closes an expired connection, which the tool would report."""
    settings = {"retries": 0, "enable.idempotence": "false", "linger.ms": 1}
    logins = [site.login("admin", name, tls=index % 2 == 1) | settings for index, name in enumerate(_MECHANISMS)]
    # The first token expires during the run, so the clients must read its replacement.
    token_file = site.file(site.token("admin", lifetime=3 * _SESSION_S))
    logins[-1]["sasl.oauthbearer.token.endpoint.url"] = token_file.as_uri()
    rounds, lines = 40 * _SESSION_S, 200
    with contextlib.ExitStack() as stack:

        def start(properties, command, **streams):
            words = site.words(properties, command)
            child = stack.enter_context(processes.spawn(words, text=True, stderr=subprocess.PIPE, **streams))
            stack.callback(child.kill)
            return child

        producers, consumers, outputs = [], [], [site.file("") for _ in logins]
        for index, (properties, output) in enumerate(zip(logins, outputs, strict=True)):
            site.succeeds(logins[0], f"topic create load-{index} --partitions 1")
            command = f"consume load-{index} --group load-{index} --from-beginning --max-messages {rounds * lines}"
            consumers.append(start(properties, command, stdout=stack.enter_context(output.open("w"))))
            producers.append(start(properties, f"produce load-{index}", stdin=subprocess.PIPE))
        # Each Fetch of this consumer ends after its session, and the broker must still let it re-authenticate.
        site.succeeds(logins[0], "topic create quiet --partitions 1")
        long_poll = logins[1] | {"fetch.max.wait.ms": (_SESSION_S + 1) * 1000}
        consumers.append(start(long_poll, "consume quiet --from-beginning --max-messages 1", stdout=subprocess.PIPE))
        os.replace(site.file(site.token("admin")), token_file)
        for first in range(0, rounds * lines, lines):
            for producer in producers:
                print(*range(first, first + lines), sep="\n", file=producer.stdin, flush=True)
            time.sleep(0.08)  # This spreads the load over three sessions.
        site.succeeds(logins[0], "produce quiet", "record\n")
        for child in producers + consumers:
            errors = child.communicate(timeout=60)[1]
            expect_equal((child.returncode, errors), (0, ""), f"exit code and errors of {child.args[1:3]}")
    for output in outputs:
        expect(output.read_text().split() == [str(number) for number in range(rounds * lines)], f"{output} differs")


@case()
def logins_permissions_and_quotas(context):
    """The parts share one broker, because Apache Kafka starts slowly."""
    site = _Site(context)
    _logins(site)
    _files_of_other_tools(site)
    with token_endpoint(site.authority.issue("provider")) as endpoint:
        _renewal(site, endpoint, _client_credentials(site, endpoint))
    _failed_logins(site)
    _denials(site)
    _throttling(site)
    if context.long:
        _reauthentication_under_load(site)
    else:
        context.note("re-authentication under load runs only with --all")
