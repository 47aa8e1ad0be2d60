"""The cases of the container image and of the tarball. Each takes a Context."""

import dataclasses
import json
import pathlib
import shutil
import ssl
import urllib.request

from tests.container import glibc, identity_provider, sandbox
from tests.container.runtimes import DATA, DEFAULT_PROFILE, Image, Namespaces, Options, Podman
from tests.e2e.case import await_that, expect, expect_equal
from tests.support import certificates, processes, release_files, sasl, tokens
from tests.support.connection import Connection
from tests.support.kdc import Kdc

SHIPPED = processes.ROOT / "tools/package/image"
READY = "Transitioning from RECOVERY to RUNNING"
SECRETS = "/etc/kafka/secrets"
CONFIG = "/mnt/shared/config"
DEBIAN_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
CA_BUNDLES = ("/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem", DEBIAN_BUNDLE)


@dataclasses.dataclass
class Context:
    image: Image
    runtime: Podman | Namespaces
    folder: pathlib.Path  # Each case has an empty folder of its own.

    def serve(self, **options):
        container = self.runtime.start(Options(**options))
        await_log(container, READY)
        return container

    def new_folder(self, name, mode=0o755):
        folder = self.folder / name
        folder.mkdir()
        folder.chmod(mode)
        return folder


def await_log(container, text):
    try:
        await_that(lambda: text in container.log(), f"the log lacks {text!r}")
    except AssertionError as error:
        raise AssertionError(f"{error}:\n{container.log()}") from None


def expect_logged(container, text):
    expect(text in container.log(), f"the log lacks {text!r}:\n{container.log()}")


def kcat(*arguments, port=9092, **options):
    return processes.run(["kcat", "-b", f"127.0.0.1:{port}", "-m", 60, *arguments], timeout=120, **options).stdout


def advertised_address(port=9092):
    (broker,) = json.loads(kcat("-L", "-J", port=port))["brokers"]
    return broker["name"]


def expect_round_trip(*arguments, port=9092):
    kcat("-P", "-t", "trip", *arguments, port=port, input="there and back\n")
    expect_equal(kcat("-C", "-t", "trip", "-e", *arguments, port=port), "there and back\n", "the consumed records")


def expect_header_only_notices(folder):
    for package in ("libboost*-dev", "libcli11-dev", "libxxhash-dev", "nlohmann-json3-dev", "libpugixml-dev"):
        expect(any(folder.glob(f"{package}/copyright*")), f"{folder} lacks the notice of {package}")


def image_is_small_and_declares_its_interface(context):
    image = context.image
    expect(image.unpacked_bytes <= 60_000_000, f"the image has {image.unpacked_bytes} bytes")
    expect_equal(image.config["User"], "1000:1000", "the user")
    expect_equal(list(image.config["Volumes"]), [DATA], "the volumes")
    expect_header_only_notices(image.root / "usr/share/doc")
    authorities = ssl.create_default_context(cafile=image.root / "etc/ssl/certs/ca-certificates.crt").get_ca_certs()
    expect(len(authorities) > 100, f"the image trusts only {len(authorities)} certificate authorities")


def any_user_with_a_read_only_root_keeps_data_on_the_volume(context):
    first = context.serve(mounts={DATA: "kept"})
    expect_logged(first, "using epoll")
    expect_logged(first, "cluster.id=5L6g3nShT-eMCtK--X86sw")
    expect(first.is_healthy(), "the health check fails")
    status = first.execute("cat", "/proc/1/status").stdout
    for line in ("Name:\tpelton\n", "Uid:\t54321\t", "Seccomp:\t2\n", "CapEff:\t0000000000000000\n"):
        expect(line in status, f"process 1 lacks {line!r}:\n{status}")
    expect("Read-only" in first.execute("touch", "/tmp/file", check=False).stderr, "the root is writable")
    expect_equal(advertised_address(), "localhost:9092", "the advertised address")
    Connection(9092, host="127.0.0.2").close()  # A published port does not arrive at 127.0.0.1.
    first.execute("pelton-cli", "produce", "kept", input="one\ntwo\n")
    expect_equal(first.stop(), 0, "the exit code after SIGTERM")

    second = context.serve(mounts={DATA: "kept"})
    expect_equal(second.execute("pelton-cli", "consume", "kept", "--exit-at-end").stdout, "one\ntwo\n", "the records")
    second.execute("nc", "-z", "localhost", "9092")


def testcontainers_start_sequence(context):
    script = "/tmp/testcontainers_start.sh"
    environment = {
        "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
        "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
        "KAFKA_PROCESS_ROLES": "broker,controller",
        "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
        "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094",
        "KAFKA_NODE_ID": "1",
        "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
        "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
        "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1",
        "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
        "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
        "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
    }
    command = ["sh", "-c", f"while [ ! -f {script} ]; do sleep 0.1; done; {script}"]
    container = context.runtime.start(Options(env=environment, command=command, user=None, read_only=False))
    expect(not container.is_healthy(), "the health check passes without a broker")

    # 127.0.0.2 takes the place of the mapped address, which Testcontainers learns only after the start.
    starter = context.folder / "starter"
    starter.write_text(
        "#!/bin/bash\n"
        "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.2:9092,BROKER://3f2a9c1d7b4e:9093\n"
        "/etc/kafka/docker/run \n"
    )
    starter.chmod(0o777)
    container.copy_in(starter, script)
    await_log(container, READY)
    with Connection(9092) as connection:  # Unlike kcat, this client does not retry.
        connection.create_topic("first")
    expect_logged(container, "cluster.id=4L6g3nShT-eMCtK--X86sw")
    expect_equal(container.log().count(READY), 1, "the number of ready lines")
    expect_equal(advertised_address(), "127.0.0.2:9092", "the advertised address")
    kcat("-P", "-t", "first", input="hello\n")
    expect_equal(kcat("-G", "readers", "-o", "beginning", "-c", 1, "first"), "hello\n", "the group's records")
    expect(container.is_healthy(), "the health check fails")
    container.execute("sh", "-c", "kill -STOP $(pidof pelton)")
    expect(not container.is_healthy(), "the health check passes although the broker does not respond")


def declared_topics_exist_when_the_container_is_ready(context):
    path = context.new_folder("config") / "topics.yaml"
    # Nothing listens on the advertised port, as with a published port that has another number.
    environment = {
        "PELTON_APPLY_FILE": f"{CONFIG}/topics.yaml",
        "KAFKA_LISTENERS": "PLAINTEXT://:9192",
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://127.0.0.1:29092",
    }
    options = {"env": environment, "mounts": {CONFIG: path.parent, DATA: "declared"}}
    for topics, wanted in (
        ("{name: a, partitions: 2}", {"a": 2}),
        ("{name: a, partitions: 5}, {name: b}", {"a": 2, "b": 1}),
    ):
        path.write_text(f"topics: [{topics}]")
        container = context.serve(**options)
        with Connection(9192) as connection:
            rows = connection.call("Metadata", 12, {"Topics": None})["Topics"]
        expect_equal({row["Name"]: len(row["Partitions"]) for row in rows}, wanted, "the topics")
        expect(container.is_healthy(), "the health check fails")
        expect_equal(container.stop(), 0, "the exit code after SIGTERM")

    path.write_text("topics: [{name: c, config: {retention.ms: 600.000}}]")
    container = context.runtime.start(Options(**options))
    await_log(container, "was not applied")
    expect_logged(container, "write 600000")
    with Connection(9192) as connection:
        rows = connection.call("Metadata", 12, {"Topics": None})["Topics"]
    expect_equal({row["Name"] for row in rows}, {"a", "b"}, "the topics after a refused number")
    expect(not container.is_healthy() and READY not in container.log(), "the container is ready without its topics")
    expect_equal(container.stop(), 0, "the exit code after SIGTERM")
    path.write_text("topics:\n- nmae: c")
    container = context.runtime.start(Options(**options))
    expect_equal(container.wait(), 2, "the exit code for a malformed file")
    expect_logged(container, "topics.yaml:2: unknown key")


def failed_start_never_logs_the_ready_line(context):
    container = context.runtime.start(Options(env={"KAFKA_LISTENERS": "PLAINTEXT://192.0.2.1:9092"}))
    expect_equal(container.wait(), 1, "the exit code for an address that the container does not have")
    expect(READY not in container.log(), container.log())


def compose_file_uses_io_uring_and_shows_the_status_page(context):
    # Debian's python3-yaml belongs to Debian's interpreter.
    to_json = "import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout)"
    text = (SHIPPED / "compose.yaml").read_text()
    service = json.loads(processes.run(["/usr/bin/python3", "-c", to_json], 60, input=text).stdout)["services"][
        "pelton"
    ]
    expect_equal(service["ports"], ["127.0.0.1:9092:9092", "127.0.0.1:9404:9404"], "the published ports")
    (profile,) = (option.removeprefix("seccomp=") for option in service["security_opt"] if "seccomp" in option)
    container = context.serve(
        env=service["environment"],
        mounts={target: name for name, target in (volume.split(":") for volume in service["volumes"])},
        user=None,
        read_only=service["read_only"],
        seccomp=SHIPPED / profile,
    )
    expect_logged(container, "using io_uring")
    expect(container.is_healthy(), "the health check fails")
    expect_round_trip()
    expect_equal(container.execute("pelton-cli", "topic", "list").stdout, "trip\n", "the topics")
    expect_equal(advertised_address(19092), "pelton:19092", "the address for other services")
    request = urllib.request.Request("http://localhost:9404/", headers={"Accept": "text/html"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as page:
        expect_equal(page.headers.get_content_type(), "text/html", "the type of the status page")
    expect_equal(container.stop(), 0, "the exit code after SIGTERM")


def seccomp_profile_adds_only_io_uring_and_cachestat(_context):
    def allowed(path):
        rules = sandbox.applicable_rules(json.loads(path.read_text()))
        return {name for rule in rules if rule["action"] == "SCMP_ACT_ALLOW" for name in rule["names"]}

    added = allowed(SHIPPED / "seccomp.json") - allowed(DEFAULT_PROFILE) - {"cachestat"}
    expect_equal(added, {"io_uring_setup", "io_uring_enter", "io_uring_register"}, "the added system calls")


def mounted_file_overrides_defaults_and_variables_override_the_file(context):
    config, data = context.new_folder("config"), context.new_folder("data", 0o777)
    (config / "server.properties").write_text(
        "listeners = PLAINTEXT://:9192\nlog.dir=/data\nnode.id=5\npelton.metrics.listener=127.0.0.1:9504\n",
        encoding="utf-16",
    )
    container = context.serve(
        mounts={CONFIG: config, "/data": data}, env={"KAFKA_NODE_ID": "7", "KAFKA_LOG4J_ROOT_LOGLEVEL": "WARN"}
    )
    expect_equal(advertised_address(9192), "127.0.0.1:9192", "the advertised address")
    expect("node.id=7" in (data / "meta.properties").read_text(), "the variable did not override the file")
    expect(" ready in " not in container.log(), f"the log level is not warn:\n{container.log()}")
    expect("/ready: HTTP/1.1 200" in container.execute("/etc/kafka/docker/healthcheck").stdout, "/ready was not used")


def unreadable_configuration_stops_the_start(context):
    config = context.new_folder("config", 0o700)
    (config / "server.properties").write_text("log.retention.ms=-1\n")
    container = context.runtime.start(Options(mounts={CONFIG: config}))
    expect_equal(container.wait(), 2, "the exit code")
    expect_logged(container, f"cannot open {CONFIG}")


def volume_at_the_default_path_of_apache_kafka_is_used(context):
    data = context.new_folder("data", 0o777)
    container = context.serve(
        mounts={"/tmp/kraft-combined-logs": data},
        env={"KAFKA_LISTENERS": ""},
        command=[
            "/etc/kafka/docker/run",
            "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9292",
            *("--override", "pelton.metrics.listener="),
        ],
    )
    expect_round_trip(port=9292)
    Connection(9292, host="127.0.0.2").close()  # The derived listener binds more than the advertised address.
    expect((data / "trip-0").is_dir(), "the records are not on the mounted volume")
    expect(container.is_healthy(), "the health check fails without a metrics listener")


def tls_from_the_secrets_folder(context):
    secrets = context.new_folder("secrets")
    authority = certificates.Authority(secrets)
    broker, client = authority.issue("broker"), authority.issue("client")
    # The ciphers of -legacy need OpenSSL's legacy provider, which the image must contain.
    export = ["pkcs12", "-export", "-legacy", "-in", broker.pem, "-out", secrets / "broker.p12"]
    certificates.openssl(*export, "-passout", f"pass:{certificates.PASSWORD}")
    store = ["-keystore", secrets / "trusted.jks", "-storetype", "JKS", "-storepass", certificates.PASSWORD]
    certificates.keytool("-importcert", "-noprompt", "-file", authority.certificate, *store)
    (secrets / "password.txt").write_text(certificates.PASSWORD + "\n")
    environment = {
        "KAFKA_LISTENERS": "SSL://127.0.0.1:9093",
        "KAFKA_SSL_KEYSTORE_FILENAME": "broker.p12",
        "KAFKA_SSL_KEYSTORE_CREDENTIALS": "password.txt",
        "KAFKA_SSL_KEY_CREDENTIALS": "password.txt",
        "KAFKA_SSL_TRUSTSTORE_FILENAME": "trusted.jks",
        "KAFKA_SSL_TRUSTSTORE_CREDENTIALS": "password.txt",
        "KAFKA_SSL_CLIENT_AUTH": "required",
    }
    for file in secrets.iterdir():
        file.chmod(0o644)
    container = context.serve(env=environment, mounts={SECRETS: secrets})
    settings = {
        "security.protocol": "ssl",
        "ssl.ca.location": authority.certificate,
        "ssl.certificate.location": client.certificate,
        "ssl.key.location": client.key,
    }
    expect_round_trip(*(f"-X{key}={value}" for key, value in settings.items()), port=9093)
    expect(container.is_healthy(), "the health check fails")
    expect("_FILENAME" not in container.log(), f"the broker saw the variables of the image:\n{container.log()}")

    mistaken = environment | {"KAFKA_SSL_KEY_CREDENTIALS": certificates.PASSWORD}
    refused = context.runtime.start(Options(env=mistaken, mounts={SECRETS: secrets}))
    expect_equal(refused.wait(), 2, "the exit code for a missing file")
    expect_logged(refused, "KAFKA_SSL_KEY_CREDENTIALS")
    expect(certificates.PASSWORD not in container.log() + refused.log(), "the password is in the log")


def expect_oauth_login(context, start, bundle=DEBIAN_BUNDLE):
    """Checks libcurl, name resolution and the CA bundle. start(env, mounts) returns a broker that is ready."""
    authority = certificates.Authority(context.folder)
    identity = authority.issue("provider", addresses=f"DNS:{identity_provider.HOST}")
    key = tokens.SigningKey(context.folder)
    resolver = context.folder / "resolv.conf"
    resolver.write_text(f"nameserver {identity_provider.NAME_SERVER}\n")
    with identity_provider.serve(tokens.key_set(key), identity) as url:
        settings = tokens.settings("login", url) | {
            "listeners": "PLAINTEXT://127.0.0.1:9092,LOGIN://127.0.0.1:9093",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "OAUTHBEARER",
        }
        container = start(
            {"KAFKA_" + name.upper().replace(".", "_"): value for name, value in settings.items()},
            {"/etc/resolv.conf": resolver, bundle: authority.certificate},
        )

        def logs_in():
            try:
                with Connection(9093) as connection:
                    sasl.login(connection, "OAUTHBEARER", "alice", key.token("alice"))
                return True
            except sasl.LoginError:  # The broker may still be downloading the keys.
                return False

        await_that(logs_in, f"the token is rejected:\n{container.log()}")
    return container


def oauth_keys_are_downloaded_by_host_name(context):
    expect_oauth_login(
        context, lambda env, mounts: context.serve(env=env, mounts=mounts, seccomp=SHIPPED / "seccomp.json")
    )


def expect_kerberos_login(context, start, cli):
    """Checks that the broker and pelton-cli both load Kerberos, and need no writable directory for it."""
    secrets = context.new_folder("kerberos")
    with Kdc(context.folder / "kdc") as kdc:
        shutil.copyfile(kdc.add("kafka/localhost"), secrets / "broker.keytab")
        shutil.copyfile(kdc.add("alice"), secrets / "alice.keytab")
        (secrets / "jaas.conf").write_text(
            f"KafkaServer {{ {kdc.jaas('kafka/localhost', f'{SECRETS}/broker.keytab')} }};"
        )
        (secrets / "alice.properties").write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n"
            f"sasl.jaas.config={kdc.jaas('alice', f'{SECRETS}/alice.keytab')}\n"
        )
        environment = {
            "KAFKA_LISTENERS": "PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://127.0.0.1:9093",
            "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092,SASL_PLAINTEXT://localhost:9093",
            "KAFKA_SASL_KERBEROS_SERVICE_NAME": "kafka",
            "KAFKA_DELEGATION_TOKEN_SECRET_KEY": "secret",
            "KAFKA_OPTS": f"-Djava.security.auth.login.config={SECRETS}/jaas.conf",
        }
        container = start(environment, {SECRETS: secrets, "/etc/krb5.conf": kdc.config})
        login = ("-b", "localhost:9093", "--command-config", f"{SECRETS}/alice.properties")
        token = json.loads(container.execute(cli, "token", "create", "--json", *login).stdout)
        expect_equal(token["owner"], "User:alice", "the principal of the Kerberos login")


def kerberos_login_creates_a_delegation_token(context):
    expect_kerberos_login(context, lambda env, mounts: context.serve(env=env, mounts=mounts), "pelton-cli")


def expect_tarball_documents(tree, glibc_version):
    wanted = [
        ("README", "needs glibc 2."),
        ("config/pelton.service", "\nExecStart=/opt/pelton/bin/pelton /etc/pelton/server.properties\n"),
        ("share/man/man1/pelton.1", r"\fB\-\-check\-config\fR"),
        ("share/man/man1/pelton-cli.1", r"\fBtopic create\fR"),
        ("share/man/man1/pelton-cli-topic-create.1", r"\fB\-\-if\-not\-exists\fR"),
        ("share/man/man1/pelton-cli-consume.1", r"%s\en\(aq"),
    ]
    if glibc_version == glibc.OLDEST:
        wanted += [
            ("README", f"needs glibc {glibc.OLDEST} or newer"),
            ("licenses/gcc-runtime/RUNTIME.LIBRARY.EXCEPTION", "GCC RUNTIME LIBRARY EXCEPTION"),
            ("licenses/versions.txt", "libstdcxx\t"),
        ]
    for name, text in wanted:
        expect(text in (tree / name).read_text(), f"{name} lacks {text!r}")


def expect_system_trust(context, start, cli):
    """Checks that Kafka connections trust the CA bundle of each distribution, unless a variable replaces it."""
    secrets = context.new_folder("trust")
    authority, other = certificates.Authority(secrets), certificates.Authority(secrets, "other")
    authority.issue("broker").pem.chmod(0o644)
    listener = {
        "KAFKA_LISTENERS": "SSL://127.0.0.1:9092",
        "KAFKA_SSL_KEYSTORE_TYPE": "PEM",
        "KAFKA_SSL_KEYSTORE_LOCATION": f"{SECRETS}/broker.pem",
    }

    def connect(bundle, trusted, **variables):
        container = start(listener | variables, {SECRETS: secrets, bundle: trusted.certificate})
        done = container.execute(cli, "topic", "list", "-X", "security.protocol=SSL", check=False)
        container.stop()
        return done

    for bundle in CA_BUNDLES:
        done = connect(bundle, authority)
        expect(done.returncode == 0, f"{bundle} is not trusted: {done.stderr}")
    for done in (
        connect(CA_BUNDLES[0], other),
        connect(CA_BUNDLES[0], authority, SSL_CERT_FILE=f"{SECRETS}/other.crt"),
        connect(CA_BUNDLES[0], authority, SSL_CERT_DIR="/etc/ssl/certs"),
    ):
        expect(done.returncode != 0 and "certificate" in done.stderr, f"the broker is not rejected: {done.stderr}")


def tarball_runs_in_a_root_with_only_glibc(context):
    archive = release_files.find("*-x86_64.tar.gz")
    if not archive:
        archive = processes.run([processes.ROOT / "tools/tarball", context.folder], timeout=3600).stdout.strip()
    root = context.new_folder("root")
    glibc_version = glibc.install(root)
    home = "/opt/any place"
    for folder in ("/dev", "/proc", "/etc/ssl/certs", "/etc/pki/ca-trust/extracted/pem", SECRETS, home):
        (root / folder.lstrip("/")).mkdir(parents=True)
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
    processes.run(["tar", "-xf", archive, "-C", f"{root}{home}", "--strip-components=1"], timeout=120)
    tree = root / home.lstrip("/")
    expect_header_only_notices(tree / "licenses")
    expect_tarball_documents(tree, glibc_version)
    command = [f"{home}/bin/pelton", f"{home}/config/server.properties"]
    runtime = Namespaces(context.folder, root, {"Env": [], "Volumes": [], "Cmd": command})
    data = context.new_folder("data", 0o777)

    def start(env, mounts):
        container = runtime.start(Options(env=env, mounts=mounts | {"/pelton-data": data}))
        await_log(container, " ready in ")
        return container

    try:
        container = expect_oauth_login(context, start)
        cli = f"{home}/bin/pelton-cli"
        container.execute(cli, "produce", "relocated", input="one\ntwo\n")
        expect_equal(
            container.execute(cli, "consume", "relocated", "--exit-at-end").stdout, "one\ntwo\n", "the records"
        )
        expect_equal(container.stop(), 0, "the exit code after SIGTERM")
        expect(READY not in container.log(), "the line for Testcontainers appears outside the image")
        expect_oauth_login(context, start, CA_BUNDLES[0]).stop()
        expect_system_trust(context, start, cli)
        expect_kerberos_login(context, start, cli)
    finally:
        runtime.remove_containers()


CASES = [
    image_is_small_and_declares_its_interface,
    any_user_with_a_read_only_root_keeps_data_on_the_volume,
    testcontainers_start_sequence,
    declared_topics_exist_when_the_container_is_ready,
    failed_start_never_logs_the_ready_line,
    compose_file_uses_io_uring_and_shows_the_status_page,
    seccomp_profile_adds_only_io_uring_and_cachestat,
    mounted_file_overrides_defaults_and_variables_override_the_file,
    unreadable_configuration_stops_the_start,
    volume_at_the_default_path_of_apache_kafka_is_used,
    tls_from_the_secrets_folder,
    oauth_keys_are_downloaded_by_host_name,
    kerberos_login_creates_a_delegation_token,
    tarball_runs_in_a_root_with_only_glibc,
]
