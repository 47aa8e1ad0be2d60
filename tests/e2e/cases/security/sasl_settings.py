"""The SASL settings of listeners: where users come from, what is refused, and that no secret leaks."""

import contextlib
import os

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support import brokers, certificates, processes, sasl
from tests.support.connection import Connection
from tests.support.secured import AUTHORIZER, Secured, password

_SECRET = "hunter2-secret"
_PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
_DEFAULT_LOGIN = "org.apache.kafka.common.security.authenticator.DefaultLogin"
_PREFIX = "listener.name.sasl_plaintext."
_JAAS = _PREFIX + "plain.sasl.jaas.config"
_INITIAL = "pelton.scram.initial.users"
_BROKER, _BROKER_LOGGER = 4, 8
_INVALID_REQUEST = 42


def _plain(user, secret=_SECRET):
    return f'{_PLAIN} required user_{user}="{secret}";'


def _users(port, candidates, secret=_SECRET):
    """Returns the candidates that can log in with PLAIN."""
    admitted = []
    for user in candidates:
        with Connection(port) as connection:
            try:
                sasl.login(connection, sasl.PLAIN, user, secret)
            except sasl.LoginError:
                continue
        admitted.append(user)
    return admitted


def _alter(connection, settings, resource=_BROKER):
    """Sets dynamic keys of the broker, or deletes those whose value is None. Returns the result."""
    configs = [{"Name": key, "ConfigOperation": int(value is None), "Value": value} for key, value in settings.items()]
    request = {"Resources": [{"ResourceType": resource, "ResourceName": "1", "Configs": configs}]}
    return connection.call("IncrementalAlterConfigs", 1, request)["Responses"][0]


@case(brokers=("pelton",))
def sources_of_users(context):
    """The mechanism's key overrides the listener's section of the JAAS file, which overrides KafkaServer."""
    broker = context.own_unstarted()
    ports = {name: processes.free_port() for name in ("OWN_KEY", "SECTION", "GENERAL")}
    file = broker.work_dir / "jaas.conf"
    general = _plain("general", "${secret}").replace(" required", ' required path="${user.dir}${/}k"')
    file.write_text(
        f"KafkaServer {{ {general} }};\nsection.KafkaServer {{ {_plain('section')} }};\n"
        "Client { com.example.Unused required; };\n"
    )
    broker.start(
        {
            "listeners": ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items())
            + f",PLAINTEXT://127.0.0.1:{broker.port}",
            "listener.security.protocol.map": ",".join(f"{name}:SASL_PLAINTEXT" for name in ports)
            + ",PLAINTEXT:PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.jaas.config": _plain("unprefixed"),
            "connection.failed.authentication.delay.ms": 0,
        },
        environment={
            "KAFKA_OPTS": f"-Xmx1g -Djava.security.auth.login.config={file} -Dsecret={_SECRET}",
            "KAFKA_LISTENER_NAME_OWN__KEY_PLAIN_SASL_JAAS_CONFIG": _plain("own_key"),
            "KAFKA_LISTENER_NAME_OWN__KEY_PLAIN_CONNECTIONS_MAX_REAUTH_MS": "77000",
            "KAFKA_LISTENER_NAME_SECTION_SASL_ENABLED_MECHANISMS": "PLAIN,SCRAM-SHA-512",
        },
    )
    for name, port in ports.items():
        expect_equal(_users(port, ["own_key", "section", "general", "unprefixed"]), [name.lower()], f"users of {name}")
        with Connection(port) as connection:
            lifetime = sasl.login(connection, sasl.PLAIN, name.lower(), _SECRET)
        expect_equal(lifetime, 77000 if name == "OWN_KEY" else 0, f"session lifetime on {name}")
        with Connection(port) as connection:
            offered = connection.call("SaslHandshake", 1, {"Mechanism": "PLAIN"})["Mechanisms"]
        expect_equal(offered, ["PLAIN", sasl.SCRAM_512] if name == "SECTION" else ["PLAIN"], f"mechanisms of {name}")


@case(brokers=("pelton",))
def refusals_at_startup(context):
    """Each unusable setting exits with code 2 and a message without the secret, before a data directory exists."""
    folder = context.folder("refusals")
    (folder / "broken.conf").write_text(f"KafkaServer {{\n{_PLAIN} required user_a {_SECRET}; }};")
    (folder / "unexpanded.conf").write_text(f"KafkaServer {{ {_plain('a', '${missing}')} }};")
    usable = {"sasl.enabled.mechanisms": "PLAIN", _JAAS: _plain("alice")}
    authorized = usable | {"authorizer.class.name": AUTHORIZER}
    handler = _PREFIX + "plain.sasl.server.callback.handler.class"
    for settings, jaas_file, wanted in [
        ({}, None, "the default of sasl.enabled.mechanisms contains GSSAPI (Kerberos)"),
        (usable | {_PREFIX + "sasl.enabled.mechanisms": "GSSAPI"}, None, "contains GSSAPI"),
        (usable | {"sasl.enabled.mechanisms": ""}, None, "is empty"),
        ({"sasl.enabled.mechanisms": "PLAIN"}, None, f"PLAIN has no users; set {_JAAS}"),
        ({"sasl.enabled.mechanisms": "PLAIN"}, "absent.conf", "cannot use the JAAS file"),
        ({"sasl.enabled.mechanisms": "PLAIN"}, "broken.conf", "expected an equals sign in line 2"),
        ({"sasl.enabled.mechanisms": "PLAIN"}, "unexpanded.conf", "a property that KAFKA_OPTS does not define"),
        (usable | {_JAAS: f'{_PLAIN} required user_a="{_SECRET}"'}, None, "is not valid JAAS"),
        (usable | {_JAAS: f'com.example.Ldap required a="{_SECRET}";'}, None, "cannot load Java classes"),
        (usable | {handler: "com.example.Ldap"}, None, f"{handler}=com.example.Ldap: Pelton cannot load"),
        (usable | {"principal.builder.class": "com.example.Names"}, None, "cannot load Java classes"),
        (usable | {"sasl.jaas.confg": _plain("alice")}, None, "did you mean sasl.jaas.config"),
        (usable | {_INITIAL: f"SCRAM-SHA-1=[name=a,password={_SECRET}]"}, None, f"{_INITIAL}=[hidden]"),
        (usable | {_INITIAL: f"SCRAM-SHA-256=[name=a,password={_SECRET},iterations=1]"}, None, "4096 to 16384"),
        (usable | {_INITIAL: "SCRAM-SHA-256=[name=a,password=]"}, None, _INITIAL),
        (usable | {_INITIAL: "SCRAM-SHA-256=[name=a,password=${PASSWORD}]"}, None, "without ${...}"),
        (authorized | {"listener.name.ssl.principal.builder.class": "com.example.Names"}, None, "other principals"),
    ]:
        place = {"log.dirs": folder / "data", "listeners": f"SASL_PLAINTEXT://127.0.0.1:{processes.free_port()}"}
        options = f"-Djava.security.auth.login.config={folder / jaas_file}" if jaas_file else ""
        command = [brokers.pelton_binary(), *brokers.override_arguments(place | settings)]
        done = processes.run(command, check=False, timeout=20, env=os.environ | {"KAFKA_OPTS": options})
        expect(done.returncode == 2 and wanted in done.stderr, f"{wanted}: exit code {done.returncode}: {done.stderr}")
        expect(_SECRET not in done.stdout + done.stderr, f"the message has the secret: {done.stderr}")
        expect(not (folder / "data").exists(), f"{wanted}: a data directory was created")


@case(brokers=("pelton",))
def unused_settings_are_harmless(context):
    """Without a SASL listener, Kerberos, custom classes and a missing JAAS file do not prevent startup."""
    settings = {
        "sasl.enabled.mechanisms": "GSSAPI",
        "sasl.jaas.config": "{",
        "principal.builder.class": "com.example.X",
    }
    settings[_PREFIX + "plain.sasl.server.callback.handler.class"] = "com.example.Ldap"
    broker = context.own_unstarted()
    broker.start(settings, environment={"KAFKA_OPTS": f"-Djava.security.auth.login.config={broker.work_dir}/absent"})
    expect(broker.alive(), "the broker has exited")


@case()
def client_certificates(context):
    """A SASL_SSL listener ignores ssl.client.auth, and requires a certificate only through its own key."""
    authority = certificates.Authority(context.folder("certificates"))
    site = Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN], tls=authority.issue("broker"))
    site.start(
        {"ssl.client.auth": "required", "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}
    )
    site.connect("alice", tls=True).close()
    site.broker.stop()
    site.start({"listener.name.sasl_ssl.ssl.client.auth": "required"})
    try:
        site.connect("alice", tls=True).close()
    except OSError:
        return
    raise AssertionError("a client without a certificate has logged in")


@case(brokers=("pelton",))
def dynamic_changes(context):
    """Changed users apply after a restart, a SASL listener can be added, and unusable changes are refused."""
    site = Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN]).start({"pelton.shards": 2})
    port = processes.free_port()
    added = {
        "listeners": site.settings["listeners"] + f",ADDED://127.0.0.1:{port}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,ADDED:SASL_PLAINTEXT",
    }
    with site.admin() as admin, site.connect("alice") as established:
        for settings, wanted in [
            ({_JAAS: f"{_PLAIN} required {_SECRET};"}, "is not valid JAAS"),
            ({_JAAS: "com.example.Ldap required;"}, "cannot load Java classes"),
            ({_JAAS: _plain("a", "${file:/secrets:a}")}, "config providers are not resolved"),
            ({"sasl.enabled.mechanisms": "GSSAPI"}, "GSSAPI"),
            ({"sasl.enabled.mechanisms": "OAUTHBEARER"}, "cannot be enabled dynamically"),
            ({"principal.builder.class": "com.example.Names"}, "cannot load Java classes"),
            ({_PREFIX + "plain.sasl.login.class": _DEFAULT_LOGIN}, "cannot be set dynamically"),
            ({_PREFIX + "oauthbearer.sasl.jaas.config": _plain("a")}, "cannot be set dynamically"),
            ({_PREFIX + "oauthbearer.sasl.oauthbearer.jwks.endpoint.url": "file:keys"}, "cannot be set dynamically"),
            ({"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:PLAINTEXT"}, "cannot be changed"),
            ({_PREFIX + "plain.connections.max.reauth.ms": "0"}, "cannot be set dynamically"),
            (added, "listener ADDED: PLAIN has no users"),
        ]:
            result = _alter(admin, settings)
            expect(result["ErrorCode"] == _INVALID_REQUEST and wanted in result["ErrorMessage"], f"{wanted}: {result}")
            expect(_SECRET not in result["ErrorMessage"], f"the message has the secret: {result}")
        added |= {_JAAS: _plain("carol"), "listener.name.added.plain.sasl.jaas.config": _plain("dave")}
        expect_equal(_alter(admin, added)["ErrorCode"], 0, "error of a usable change")
        expect_equal(established.call("ApiVersions", 0, {})["ErrorCode"], 0, "error on an established connection")
    await_log(site.broker, "Listening on ADDED")
    expect_equal(_users(port, ["carol", "dave"]), ["dave"], "users of the added listener")
    expect(site.can_log_in("alice") and not site.can_log_in("carol", secret=_SECRET), "a running listener has changed")
    await_log(site.broker, "SASL settings of listener SASL_PLAINTEXT have changed")
    site.broker.stop()
    site.broker.start()
    expect(site.can_log_in("carol", secret=_SECRET) and not site.can_log_in("alice"), "a restart lost the change")
    with site.admin() as admin:
        expect_equal(_alter(admin, {_JAAS: None})["ErrorCode"], 0, "error of the deletion")
    expect(not site.can_log_in("alice"), "the deletion has changed a running listener")
    site.broker.stop()
    site.broker.start()
    expect(site.can_log_in("alice"), "the static users are not back")


@case(brokers=("pelton",))
def running_listeners_keep_their_logins(context):
    """The legacy AlterConfigs rotates a certificate, and changes no password, mechanism or need for a certificate."""
    authority = certificates.Authority(context.folder("certificates"))
    renewed, prefix = authority.issue("broker", issued_as="renewed"), "listener.name.sasl_ssl."
    site = Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN], tls=authority.issue("broker"))
    static = {
        prefix + "ssl.client.auth": "required",
        prefix + "ssl.truststore.location": str(authority.certificate),
        prefix + "plain.connections.max.reauth.ms": "600000",
    }
    site.start(static | {"pelton.shards": 2, "sasl.enabled.mechanisms": "GSSAPI,PLAIN"})
    await_log(site.broker, "does not offer GSSAPI")
    moved = processes.free_port()
    whole = static | {
        "listeners": site.settings["listeners"].replace(f":{site.port}", f":{moved}"),
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
        _JAAS: _plain("admin"),
        prefix + "ssl.client.auth": "none",
        prefix + "ssl.keystore.location": str(renewed.pem),
        prefix + "ssl.enabled.protocols": "TLSv1.3,TLSv1.1",
    }
    configs = [{"Name": key, "Value": value} for key, value in whole.items()]
    with site.admin() as admin:
        request = {"Resources": [{"ResourceType": _BROKER, "ResourceName": "1", "Configs": configs}]}
        result = admin.call("AlterConfigs", 2, request)["Responses"][0]
    expect_equal((result["ErrorCode"], result["ErrorMessage"] or None), (0, None), "the result")
    await_log(site.broker, "SASL_SSL has a new certificate", f"Listening on SASL_PLAINTEXT://127.0.0.1:{moved}")
    for _ in range(8):  # The kernel spreads the connections over the shards.
        expect_equal(_users(moved, ["admin"]), [], "users with the new password")
        expect_equal(_users(moved, ["admin"], password("admin")), ["admin"], "users with the old password")
    with Connection(moved) as connection:
        expect_equal(connection.call("SaslHandshake", 1, {"Mechanism": "PLAIN"})["Mechanisms"], ["PLAIN"], "mechanisms")
    with contextlib.suppress(OSError), site.connect("alice", tls=True):
        raise AssertionError("a client without a certificate has logged in")
    old_port, site.tls_port = site.tls_port, processes.free_port()
    with site.admin() as admin:
        _alter(admin, {"listeners": whole["listeners"].replace(f":{old_port}", f":{site.tls_port}")})
    await_log(site.broker, f"Listening on SASL_SSL://127.0.0.1:{site.tls_port}")
    with contextlib.suppress(OSError), site.connect("alice", tls=True):
        raise AssertionError("a client without a certificate has logged in on the new port")


@case(brokers=("pelton",))
def misplaced_passwords(context):
    """Pieces of JAAS text that have become keys or arguments are reported by their position."""
    file = context.folder("misplaced") / "server.properties"
    stray = f'"{_SECRET}";'
    # The invalid last line prevents startup.
    file.write_text(f"{stray}\n{stray}\nnum.partitions=0\n")
    for arguments, wanted in [
        (["--override", "sasl.jaas.config=x", "required", f"user_a={stray}"], "[argument 4, hidden]"),
        ([stray], "cannot read [argument 1, hidden]"),
        ([file, "--override", stray], "--override number 1"),
    ]:
        done = processes.run([brokers.pelton_binary(), *arguments], check=False, timeout=20, cwd=file.parent)
        expect(done.returncode == 2 and wanted in done.stderr and _SECRET not in done.stderr, done.stderr)
    broker = context.own({stray: ""})
    await_log(broker, "may hold a password")
    expect(_SECRET not in broker.log_file.read_text(), "the log has the secret")


@case(brokers=("pelton",))
def lockout_warnings(context):
    """Startup warns of mechanisms without users and of an authorizer that denies everything."""
    site = Secured(context.own_unstarted(), users=(), authorizer=True).start({"super.users": ""})
    await_log(site.broker, "log in with PLAIN", "log in with SCRAM", "denies every request")
    site = Secured(context.own_unstarted(), authorizer=True)
    site.start({"super.users": "User:a,User:b", _INITIAL: "SCRAM-SHA-256=[name=a,password=b]"}, create_users=False)
    await_log(site.broker, "separate principals with semicolons")
    expect("No client can log in" not in site.broker.log_file.read_text(), "a warning although users exist")


@case(brokers=("pelton",))
def no_secret_leaks(context):
    """No password appears in DescribeConfigs, in the data directory or in the log at trace level."""
    settings = {
        "pelton.log.level": "trace",
        _INITIAL: f"SCRAM-SHA-512=[name=first,password={_SECRET}]",
        "sasl.jaas.config": _plain("general", "${hunter2-secret}"),
        _PREFIX + "sasl.jaas.config": _plain("listener"),
        "listener.name.sasl.plaintext.plain.sasl.jaas.config": _plain("misspelled"),
    }
    site = Secured(context.own_unstarted()).start(settings)
    stored = b"".join(path.read_bytes() for path in site.broker.segments("__cluster_metadata"))
    expect(b"first" in stored and b"-secret" not in stored, "the metadata log lacks the user or has a password")
    with site.admin() as admin:
        expect_equal(_alter(admin, {"kafka.request.logger": "TRACE"}, _BROKER_LOGGER)["ErrorCode"], 0, "logger error")
        for mechanism in site.mechanisms:
            expect(site.can_log_in("alice", mechanism), f"alice cannot log in with {mechanism}")
            expect(not site.can_log_in("alice", mechanism, password("bob")), f"{mechanism} accepts a wrong password")
        expect_equal(_alter(admin, {_JAAS: _plain("dynamic")})["ErrorCode"], 0, "error of the change")
        request = {"Resources": [{"ResourceType": _BROKER, "ResourceName": "1", "ConfigurationKeys": None}]}
        described = admin.call("DescribeConfigs", 4, request | {"IncludeSynonyms": True})["Results"][0]["Configs"]
    hidden = {config["Name"] for config in described if config["IsSensitive"] and config["Value"] is None}
    expect(hidden >= {_JAAS, *settings} - {"pelton.log.level"}, f"hidden keys: {hidden}")
    expect("-secret" not in repr(described), "DescribeConfigs has a secret")
    site.broker.stop()
    log = site.broker.log_file.read_text(errors="backslashreplace")
    expect("sasl.jaas.config contains ${...}" in log, "no warning about the placeholder")
    expect("Completed request" in log, "the request log is off")
    expect_equal([line for line in log.splitlines() if "-secret" in line], [], "log messages with a secret")
