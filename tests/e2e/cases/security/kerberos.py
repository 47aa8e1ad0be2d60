"""The broker accepts GSSAPI logins with the tickets of a real KDC."""

import contextlib
import os
import pathlib
import struct
import time

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import brokers, cache, kafka_tools, processes, sasl, wire
from tests.support.connection import Connection
from tests.support.gssapi_client import Initiator
from tests.support.kdc import Kdc
from tests.support.secured import Secured

_PELTON = ("pelton",)
_SERVICE = "kafka/localhost"
_JAAS = "listener.name.sasl_plaintext.gssapi.sasl.jaas.config"
_RULES = "sasl.kerberos.principal.to.local.rules"
_NO_LAYER = b"\1\0\0\0"


@contextlib.contextmanager
def _kerberized(context, overrides=None, libdefaults=None):
    """Yields a KDC and a broker. The default ticket cache belongs to alice, who becomes the super user ALICE."""
    site = Secured(context.own_unstarted(), mechanisms=["GSSAPI", sasl.PLAIN], authorizer=True)
    with Kdc(site.broker.work_dir / "kdc") as kdc:
        for name in (_SERVICE, "alice", "bob"):
            kdc.add(name)
        kdc.kinit("alice")
        jaas = kdc.directory / "jaas.conf"
        jaas.write_text(f"KafkaServer {{ {kdc.jaas(_SERVICE)} }};")
        config = kdc.write_config("broker.conf", libdefaults)
        options = [f"-Djava.security.krb5.conf={config}", f"-Djava.security.auth.login.config={jaas}"]
        settings = site.settings | {
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{site.broker.port},SASL_PLAINTEXT://localhost:{site.port}",
            "sasl.kerberos.service.name": "kafka",
            _RULES: "RULE:[1:$1](a.*)/U,RULE:[2:$1/$2],DEFAULT",
            "super.users": "User:ANONYMOUS;User:ALICE",
            "connections.max.reauth.ms": 600000,
            "connection.failed.authentication.delay.ms": 0,
        }
        settings |= overrides or {}
        if site.broker.name == "kafka":
            # Apache Kafka recognizes the retriable Kerberos errors only if it can access this package.
            site.broker.jvm_flags += [*options, "--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED"]
            site.broker.start(settings)
        else:
            # The Java option must override the variable, whose file has another default realm.
            decoy = kdc.write_config("decoy.conf", {"default_realm": "OTHER.TEST"})
            site.broker.start(settings, environment={"KAFKA_OPTS": " ".join(options), "KRB5_CONFIG": str(decoy)})
        yield kdc, site


def _handshake(connection, version=1):
    expect_equal(connection.call("SaslHandshake", version, {"Mechanism": "GSSAPI"})["ErrorCode"], 0, "handshake error")


def _login(connection, kdc, *, service=_SERVICE, mutual=True, raw=False, choice=_NO_LAYER):
    """Returns the client's first token, or raises sasl.LoginError."""

    def exchange(token, last=False):
        if raw:
            connection.socket.sendall(struct.pack(">i", len(token)) + token)
            return None if last else wire.receive(connection.socket)
        response = connection.call("SaslAuthenticate", 2, {"AuthBytes": token})
        if response["ErrorCode"] != 0:
            raise sasl.LoginError(response)
        return response["AuthBytes"]

    with Initiator(kdc, kdc.principal(service), mutual) as client:
        first = client.call("init")
        _handshake(connection, 0 if raw else 1)
        reply = exchange(first)
        if mutual:
            reply = exchange(client.call("init", reply))
        expect_equal(client.call("unwrap", reply)[0], 1, "offered security layers")
        exchange(client.call("wrap", choice), last=True)
    return first


def _is_super_user(connection):
    return connection.call("DescribeUserScramCredentials", 0, {"Users": []})["ErrorCode"] == 0


def _admits(site, kdc, **options):
    with Connection(site.port) as connection:
        try:
            _login(connection, kdc, **options)
        except sasl.LoginError as error:
            expect_equal(error.code, sasl.AUTHENTICATION_FAILED, "error code")
            return False
    return True


def _expect_refused_token(site, token, reason):
    with Connection(site.port) as connection:
        _handshake(connection)
        response = connection.call("SaslAuthenticate", 2, {"AuthBytes": token})
    expect_equal(response["ErrorCode"], sasl.AUTHENTICATION_FAILED, f"error code for {reason}")
    await_log(site.broker, reason)


def _expect_closed(site, token, reason):
    """Clients retry after a closed connection, whereas an error code is fatal."""
    with Connection(site.port) as connection:
        _handshake(connection)
        connection.send("SaslAuthenticate", 2, {"AuthBytes": token})
        expect(wire.closed_by_peer(connection.socket, 60), f"the connection is not closed for {reason}")
    if site.broker.name == "pelton":
        await_log(site.broker, reason)


def _first_token(kdc):
    with Initiator(kdc, kdc.principal(_SERVICE)) as client:
        return client.call("init")


@case()
def logins(context):
    """Every form of the exchange works, only the ticket names the user, and a token cannot be used twice."""
    with _kerberized(context) as (kdc, site):
        for mutual, raw in [(True, False), (False, False), (True, True), (False, True)]:
            with Connection(site.port) as connection:
                token = _login(connection, kdc, mutual=mutual, raw=raw)
                expect(_is_super_user(connection), f"alice is not ALICE with {mutual=} and {raw=}")
        _expect_closed(site, token, "replayed token")
        with Connection(site.port) as connection:
            _login(connection, kdc)
            _login(connection, kdc)
            expect(_is_super_user(connection), "alice is not ALICE after re-authentication")
        expect(not _admits(site, kdc, choice=b"\4\0\1\0"), "a client has negotiated encryption")
        kdc.kinit("bob")
        with Connection(site.port) as connection:
            _login(connection, kdc, choice=_NO_LAYER + kdc.principal("alice").encode())
            expect(not _is_super_user(connection), "the authorization id has changed the user")


@case(long=True, brokers=_PELTON)
def invalid_tokens(context):
    """The log names the cause of each failure."""
    with _kerberized(context) as (kdc, site):
        token = _first_token(kdc)
        _expect_refused_token(site, b"", "the token cannot be accepted")
        _expect_refused_token(site, token[:100], "the token cannot be accepted")
        _expect_refused_token(site, token[:-1] + bytes([token[-1] ^ 1]), "the token is damaged")
        _expect_refused_token(site, bytes(70000), "too large")
        # The broker's keytab also has this key, but the JAAS entry does not name it.
        kdc.add("http/localhost")
        kdc.rotate("http/localhost", kdc.keytab(_SERVICE))
        expect(not _admits(site, kdc, service="http/localhost"), "a ticket for another service is accepted")
        expect(not _admits(site, kdc, choice=b""), "an empty choice of the security layer is accepted")
        kdc.kinit(_SERVICE)
        expect(not _admits(site, kdc), "a user name with a slash is accepted")
        await_log(site.broker, "wrong principal", "yields 'kafka/localhost'")
    with _kerberized(context, libdefaults={"clockskew": 1}) as (kdc, site):
        token = _first_token(kdc)
        time.sleep(3)  # The token then looks like that of a client whose clock is late.
        _expect_refused_token(site, token, "clock skew: ")


@case(long=True, brokers=_PELTON)
def concurrent_replays(context):
    """Several threads check the same token at once, and only one of them accepts it."""
    with _kerberized(context, {"pelton.shards": 8}) as (kdc, site):
        for _ in range(10):
            token = _first_token(kdc)
            with contextlib.ExitStack() as stack:
                connections = [stack.enter_context(Connection(site.port)) for _ in range(8)]
                for connection in connections:
                    _handshake(connection)
                for connection in connections:
                    connection.send("SaslAuthenticate", 2, {"AuthBytes": token})
                accepted = 0
                for connection in connections:
                    with contextlib.suppress(ConnectionError):
                        accepted += connection.receive()["ErrorCode"] == 0
            expect_equal(accepted, 1, "accepted copies of one token")


@case(long=True, brokers=_PELTON)
def keytab_replacement(context):
    """A replaced keytab applies without a restart, and a client that has its ticket needs no KDC."""
    with _kerberized(context) as (kdc, site):
        old_token = _first_token(kdc)
        newer = kdc.rotate(_SERVICE, kdc.directory / "newer.keytab")
        kdc.kinit("alice")
        expect(not _admits(site, kdc), "a login has succeeded without its key")
        await_log(site.broker, "key version mismatch")
        kdc.stop()
        kdc.keytab(_SERVICE).unlink()
        _expect_closed(site, old_token, "cannot load the key of")
        kdc.keytab(_SERVICE).touch()
        _expect_closed(site, old_token, "cannot load the key of")
        newer.rename(kdc.keytab(_SERVICE))
        expect(_admits(site, kdc), "the new keytab is not used")
        _expect_refused_token(site, old_token, "key version mismatch")


def _write_keytab(kdc, entries):
    """Replaces the broker's keytab with (name, version, password) entries, whose salt is that of one account."""
    commands = "".join(
        f"addent -password -p {name} -k {version} -e aes256-cts -s {kdc.realm}\n{password}\n"
        for name, version, password in entries
    )
    kdc.keytab(_SERVICE).unlink()
    processes.run(["ktutil"], 60, input=f"{commands}wkt {kdc.keytab(_SERVICE)}\n", env=os.environ | kdc.environment)


@case(brokers=_PELTON)
def key_under_another_version(context):
    """As in Active Directory, several names share one key, and the keytab's version numbers are not the KDC's."""
    with _kerberized(context) as (kdc, site):
        alias, sibling, stranger = "kafka/LOCALHOST", "http/localhost", "host/localhost"
        for name in (alias, sibling, stranger):
            kdc.add(name)
        for name, password in [(_SERVICE, "right"), (alias, "right"), (sibling, "right"), (stranger, "other")]:
            kdc.run("kadmin.local", "cpw", "-pw", password, "-e", "aes256-cts:onlyrealm", name)
            kdc.run("kadmin.local", "modprinc", "-kvno", "7", name)
        for versions in ({0: "right"}, {300: "right"}, {7: "stale", 1: "right"}, {1: "right", 2: "stale"}):
            _write_keytab(kdc, [(_SERVICE, *entry) for entry in versions.items()])
            expect(_admits(site, kdc), f"the keytab {versions} is refused")

        _write_keytab(kdc, [(sibling, 1, "right"), (_SERVICE, 1, "right"), (stranger, 7, "other")])
        with Connection(site.port) as connection:
            token = _login(connection, kdc)
            expect(_is_super_user(connection), "alice is not ALICE")
        _expect_closed(site, token, "replayed token")
        expect(_admits(site, kdc, service=alias), "another spelling of the broker's name is refused")
        for name in (sibling, stranger):
            expect(not _admits(site, kdc, service=name), f"a ticket for {name} is accepted")

        _write_keytab(kdc, [(_SERVICE, 1, "stale"), (sibling, 7, "right")])
        expect(not _admits(site, kdc), "the key of another principal is used")
        await_log(site.broker, "wrong principal", "key version mismatch")


def _abandon_logins(site, count):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Connection(site.port)) for _ in range(count)]
        for connection in connections:
            _handshake(connection)
            connection.send("SaslAuthenticate", 2, {"AuthBytes": bytes(65000)})
        for connection in connections:
            expect(wire.closed_by_peer(connection.socket, 60), "a login has not timed out")


@case(long=True, brokers=_PELTON)
def hung_keytab(context):
    """While opening the keytab blocks, Kerberos logins time out, and other clients and shutdown proceed."""
    with _kerberized(context, {"pelton.shards": 1, "pelton.sasl.timeout.ms": 3000}) as (kdc, site):
        token = _first_token(kdc)
        kdc.keytab(_SERVICE).unlink()
        os.mkfifo(kdc.keytab(_SERVICE))
        with contextlib.ExitStack() as stack:
            for _ in range(8):
                connection = stack.enter_context(Connection(site.port))
                _handshake(connection)
                connection.send("SaslAuthenticate", 2, {"AuthBytes": token})
            await_log(site.broker, "did not finish within")
        if not brokers.sanitized():  # AddressSanitizer keeps freed memory.
            _abandon_logins(site, 128)
            before = site.broker.rss_bytes()
            for _ in range(4):
                _abandon_logins(site, 128)
            growth = (site.broker.rss_bytes() - before) >> 20
            expect(growth < 16, f"{growth} MiB remain of the 32 MiB that closed connections have sent")
        site.await_login("bob")
        with site.admin() as admin:
            admin.create_topic(context.topic())
        site.broker.stop()
        await_log(site.broker, "Stopped")


@case(long=True, brokers=_PELTON)
def settings(context):
    """--check-config finds an unusable setup, a client cannot choose the keytab, and the library loads on demand."""
    with _kerberized(context, {"sasl.enabled.mechanisms": "PLAIN"}) as (kdc, site):
        usable = {"listeners": f"SASL_PLAINTEXT://127.0.0.1:{processes.free_port()}", _JAAS: kdc.jaas(_SERVICE)}
        usable["log.dirs"] = kdc.directory / "data"
        absent = {_JAAS: kdc.jaas(_SERVICE, kdc.directory / "absent")}
        for changed, code, wanted in [
            ({}, 0, "GSSAPI"),
            (absent, 2, "cannot load the key of"),
            (absent | {"sasl.enabled.mechanisms": "GSSAPI,SCRAM-SHA-256"}, 0, "GSSAPI is not offered: cannot load"),
            ({_JAAS: kdc.jaas(_SERVICE, kdc.keytab("bob"))}, 2, "cannot load the key of"),
            ({_RULES: "RULE:[1:$2]"}, 2, "invalid rule"),
        ]:
            command = [brokers.pelton_binary(), "--check-config", *brokers.override_arguments(usable | changed)]
            done = processes.run(command, check=False, timeout=60, env=os.environ | kdc.environment)
            expect(done.returncode == code and wanted in done.stdout, f"{changed}: {done.returncode}: {done.stdout}")
        command = [brokers.pelton_binary(), "--check-config", *brokers.override_arguments(usable)]
        mistyped = {"KAFKA_OPTS": f"{kdc.java_option}.absent"}
        done = processes.run(command, check=False, timeout=60, env=os.environ | kdc.environment | mistyped)
        expect(done.returncode == 2 and "krb5.conf.absent" in done.stdout, f"a missing krb5.conf: {done.stdout}")

        maps = pathlib.Path(f"/proc/{site.broker.pid}/maps")
        expect("krb5" not in maps.read_text(), "MIT Kerberos is loaded although no listener uses it")
        site.port = processes.free_port()
        added = {
            "listeners": f"{site.settings['listeners']},ADDED://127.0.0.1:{site.port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,ADDED:SASL_PLAINTEXT",
            "listener.name.added.sasl.enabled.mechanisms": "GSSAPI",
        }
        refusal = _alter(site, added | {"listener.name.added.gssapi.sasl.jaas.config": kdc.jaas("bob")})
        expect("cannot be set dynamically" in refusal, f"the response to a dynamic keytab: {refusal}")
        expect_equal(_alter(site, added), "", "error of adding a listener that uses the JAAS file")
        await_log(site.broker, "Listening on ADDED")
        await_that(lambda: _admits(site, kdc), "the added listener refuses alice")


@case(long=True, brokers=_PELTON)
def dynamic_changes(context):
    """A change that would leave a listener with only its other mechanisms after a restart is refused."""
    with _kerberized(context) as (kdc, site):
        expect("invalid rule" in _alter(site, {_RULES: "RULE:[1:$2]"}), "invalid rules are accepted")
        expect("cannot be set dynamically" in _alter(site, {_JAAS: kdc.jaas("bob")}), "a dynamic keytab is accepted")
        expect_equal(_alter(site, {_RULES: "DEFAULT"}), "", "error of setting valid rules")
        expect_equal(_alter(site, {"sasl.enabled.mechanisms": "PLAIN"}), "", "error of removing GSSAPI")


def _alter(site, values):
    """Sets dynamic keys of the broker, and returns the error message."""
    configs = [{"Name": key, "ConfigOperation": 0, "Value": value} for key, value in values.items()]
    request = {"Resources": [{"ResourceType": 4, "ResourceName": "1", "Configs": configs}]}
    with site.admin() as admin:
        return admin.call("IncrementalAlterConfigs", 1, request)["Responses"][0]["ErrorMessage"] or ""


@case(long=True)
def java_and_librdkafka(context):
    """The Java producer logs in from a keytab and outlasts its session. kcat reads with a ticket cache."""
    with _kerberized(context, {"connections.max.reauth.ms": 4000}) as (kdc, site):
        topic, address = context.topic(), f"localhost:{site.port}"
        with site.admin() as admin:
            admin.create_topic(topic)
        common = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n"
        file = kdc.directory / "client.properties"
        file.write_text(f"{common}sasl.jaas.config={kdc.jaas('alice')}\n")
        arguments = ["--bootstrap-server", address, "--topic", topic, "--command-config", file]
        arguments += ["--max-messages", 30, "--throughput", 4]
        flags = [*kafka_tools.tool_flags(), kdc.java_option]
        processes.run(kafka_tools.java("org.apache.kafka.tools.VerifiableProducer", *arguments, flags=flags), 180)
        file.write_text(f"{common}sasl.kerberos.min.time.before.relogin=0\nbroker.address.family=v4\n")
        command = [cache.program("kcat", "kcat"), "-F", file, "-b", address, "-m", 60, "-C", "-t", topic, "-e"]
        read = processes.run(command, 120, env=os.environ | kdc.environment).stdout
        expect_equal(read.split(), [str(number) for number in range(30)], "records")
