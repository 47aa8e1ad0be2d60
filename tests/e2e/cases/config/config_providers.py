"""The environment, file and directory config providers."""

import contextlib
import http.client
import os

from tests.e2e.case import await_equal, await_log, case, expect, expect_equal
from tests.support import processes, sasl
from tests.support.configured import configured, providers, reported_settings, set_dynamic
from tests.support.connection import Connection

_ALL = providers(env="EnvVar", file="File", dir="Directory")
_SECRET = "hunter2-secret"


@case(brokers=("pelton",))
def values_apply_and_secrets_stay_hidden(context):
    """Each provider supplies a password that works, and that neither DescribeConfigs nor any output contains."""
    broker = configured(context)
    (broker.work_dir / "users.properties").write_text(f"bob=old\nbob={_SECRET}-b\npartitions=5\n")
    (broker.work_dir / "carol").write_text(f"{_SECRET}-c\n")
    port = processes.free_port()
    broker.write(
        f"{broker.base()}{_ALL}broker.rack=${{env:RACK}}-1\nnum.partitions=${{file:users.properties:partitions}}\n"
        "sasl.enabled.mechanisms=PLAIN\nplugin.token=${env:ALICE}\n"
        "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "
        'required user_alice="${env:ALICE}" user_bob="${file:users.properties:bob}" user_carol="${dir:.:carol}";\n'
    )
    environment = {
        "RACK": "north",
        "ALICE": f"{_SECRET}-a",
        "KAFKA_LISTENERS": f"PLAINTEXT://127.0.0.1:{broker.port},SASL_PLAINTEXT://127.0.0.1:{port}",
    }
    broker.start({"pelton.log.level": "trace"}, environment=environment)
    for user in ("alice", "bob", "carol"):
        with Connection(port) as connection:
            sasl.login(connection, "PLAIN", user, f"{_SECRET}-{user[0]}")
    described = broker.describe()
    expect_equal([described[key]["Value"] for key in ("broker.rack", "num.partitions")], ["north-1", "5"], "values")
    report = broker.check(environment)
    expect_equal(report.returncode, 0, report.stdout)
    rack = reported_settings(report.stdout)["broker.rack"]
    expect_equal(rack, ("north-1", "server.properties line 8 (provider env)"), "the rack in the report")
    provider_class = reported_settings(report.stdout)["config.providers.env.class"][0]
    expect(provider_class.endswith("EnvVarConfigProvider"), provider_class)
    broker.stop()
    for text in (str(described), report.stdout, report.stderr, broker.log_file.read_text()):
        expect(_SECRET not in text, f"a secret is visible in {text}")


@case(brokers=("pelton",))
def values_of_other_keys(context):
    """The status page shows no value from a provider, and --check-config shows none in a URL."""
    broker = configured(context)
    url_key, port = "sasl.oauthbearer.jwks.endpoint.url", processes.free_port()
    broker.write(f"{broker.base()}{_ALL}broker.rack=${{env:RACK}}\n{url_key}=https://127.0.0.1:1/?t=${{env:TOKEN}}\n")
    environment = {"RACK": "north-rack", "TOKEN": _SECRET}
    expect_equal(reported_settings(broker.check(environment).stdout)[url_key][0], "[hidden]", "the URL")
    broker.start({"pelton.metrics.listener": f"127.0.0.1:{port}"}, environment=environment)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", "/api/config?defaults=false")
        page = connection.getresponse().read().decode()
    expect(page.count("(provider env)") == 2 and _SECRET not in page and "north-rack" not in page, page)


@case(brokers=("pelton",))
def dynamic_values_are_not_resolved(context):
    """A reference from a client stays text, also after the broker has read it from the metadata log."""
    broker = configured(context)
    broker.write(broker.base() + _ALL).start(environment={"PRIVATE": _SECRET, "COUNT": "7"})
    key = "metric.reporters"
    expect_equal(set_dynamic(broker.port, {key: "${env:PRIVATE}", "config.providers": "env"}), None, "the error")
    await_equal(lambda: broker.describe()[key]["Value"], "${env:PRIVATE}", "the dynamic value")
    error = set_dynamic(broker.port, {"max.connections.per.ip": "${env:COUNT}"})
    expect("${env:COUNT}: not a whole number" in (error or ""), error)
    broker.stop()
    broker.start(environment={"PRIVATE": _SECRET})
    expect_equal(broker.describe()[key]["Value"], "${env:PRIVATE}", "the value after a restart")


@case(brokers=("pelton",))
def file_encodings(context):
    """Files from other editors give the same value, and a resolved value is not resolved again."""
    broker = configured(context)
    for encoding in ("utf-8", "utf-8-sig", "utf-16", "latin-1"):
        (broker.work_dir / "values").write_bytes("# Zone\r\nzone : Zürich\r\n".encode(encoding))
        (broker.work_dir / "row").write_bytes("é${env:HOME} \r\n\r\n".encode(encoding))
        broker.write(broker.base() + _ALL + "broker.rack=${file:values:zone}/${dir:.:row}/${other:x}\n")
        report = broker.check().stdout
        expect_equal(reported_settings(report)["broker.rack"][0], "Zürich/é${env:HOME}/${other:x}", encoding)
        expect("refers to a provider that config.providers does not list" in report, report)


@case(brokers=("pelton",))
def restrictions_and_mistakes(context):
    """A reference that cannot be resolved stops startup with one line, which contains no value."""
    broker = configured(context)
    allowed, outside = broker.work_dir / "secrets", broker.work_dir / "secrets-other"
    for folder in (allowed, outside):
        folder.mkdir()
        (folder / "file").write_text(f"key={_SECRET}\n")
    (allowed / "link").symlink_to(outside / "file")
    (allowed / "large").write_bytes(b"x" * ((1 << 20) + 1))
    (allowed / "binary").write_bytes(b"\x80\0\1" + _SECRET.encode())
    os.mkfifo(allowed / "fifo")
    start = broker.base() + _ALL + "config.providers.env.param.allowlist.pattern=APP_.*\n"
    start += "".join(f"config.providers.{name}.param.allowed.paths={allowed}/\n" for name in ("file", "dir"))
    references = {
        "${env:MY_APP_KEY}": "does not match config.providers.env.param.allowlist.pattern",
        "${env:APP_UNSET}": "the environment variable is not set",
        "${env:APP_KEY:-default}": "takes no path or default",
        "${file:key}": "needs a path",
        "${file:secrets/file:other}": "the file has no such key",
        "${file:secrets/missing:key}": "No such file",
        "${file:secrets-other/file:key}": "is outside config.providers.file.param.allowed.paths",
        "${file:secrets/../secrets-other/file:key}": "is outside",
        "${file:secrets/link:key}": "is outside",
        "${dir:secrets-other:file}": "is outside config.providers.dir.param.allowed.paths",
        "${dir:secrets:../secrets-other/file}": "without a slash",
        "${dir:secrets:fifo}": "not a regular file",
        "${dir:secrets:large}": "larger than 1 MiB",
        "${dir:secrets:binary}": "the file is binary",
    }
    mistakes = {f"ssl.key.password={reference}": why for reference, why in references.items()} | {
        "config.providers.dir.param.allowed.path=/": "did you mean config.providers.dir.param.allowed.paths?",
        "config.providers.env.allowlist.pattern=X": "did you mean config.providers.env.param.allowlist.pattern?",
        "config.providers=vault": "set config.providers.vault.class",
        "config.providers.env.class=org.example.Vault": "cannot load Java classes",
        "config.providers.env.param.allowlist.pattern=(": "not a regular expression",
        "config.providers.dir.param.allowed.paths=secrets": "is not an absolute path",
        "config.providers.dir.param.allowed.paths=/no/such/folder": "No such file",
        "listener.name.plaintext.ssl.keystore.pasword=${env:APP_KEY}": "did you mean",
    }
    environment = {"MY_APP_KEY": _SECRET, "APP_KEY": _SECRET}
    for line, why in mistakes.items():
        done = broker.write(f"{start}{line}\n").run(environment=environment)
        expect_equal((done.returncode, done.stderr.count("\n")), (2, 1), f"{line}: {done.stderr}")
        expect("line 11: " in done.stderr and why in done.stderr and _SECRET not in done.stderr, done.stderr)
    expect(not (broker.work_dir / "pelton-data").exists(), "a data directory was created")

    broker.write(
        start + "ssl.key.password=${env:APP_KEY}${file:secrets/file:key}${dir:secrets:file}\n"
        "config.providers.dir.param.color=red\nbroker.rack=${env:APP_EMPTY}\n"
    )
    broker.start(environment=environment | {"APP_EMPTY": ""})
    await_log(
        broker,
        "line 12: config.providers.dir.param.color is ignored, because the provider has no",
        "${env:APP_EMPTY} is empty",
    )
