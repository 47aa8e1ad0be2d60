"""Certificates of TLS listeners: replaced under connections, by every way a file is replaced; refused; asked of
clients."""

import contextlib
import json
import os
import socket
import ssl
import time

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import alerts, brokers, certificates, clients, kafka_tools, metrics, processes, status, wire
from tests.support.connection import Connection
from tests.support.secret_volume import SecretVolume

_LIMIT = 30  # seconds, which only a fault takes


class Served:
    """A broker with a PLAINTEXT and a TLS listener, whose keystore is a file that changes."""

    def __init__(self, context, keystore, more=None, listeners=""):
        self.port = processes.free_port()
        self.broker = context.own_unstarted()
        self.broker.start(metrics.listener() | {
            "listeners": f"PLAINTEXT://127.0.0.1:{self.broker.port},SSL://127.0.0.1:{self.port}{listeners}",
            "ssl.keystore.type": "PEM", "ssl.keystore.location": keystore, **(more or {})})

    def connect(self, port=None, identity=None):
        """A connection with its handshake done; nothing is verified here: Java and librdkafka do."""
        settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        settings.check_hostname, settings.verify_mode = False, ssl.CERT_NONE
        if identity:
            settings.load_cert_chain(identity.pem)
        return settings.wrap_socket(socket.create_connection(("127.0.0.1", port or self.port), timeout=_LIMIT))

    def certificate(self):
        with self.connect() as connection:
            return ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True))

    def serves(self, identity):
        return self.certificate().strip() == identity.certificate.read_text().strip()

    def wait_for(self, identity):
        await_that(lambda: self.serves(identity), f"no certificate {identity.certificate.name}", _LIMIT)

    @contextlib.contextmanager
    def changing_to(self, identity):
        """The block makes the change: it is served afterwards, and a connection from before goes on."""
        with self.connect() as old:
            expect_equal(wire.metadata_brokers(old), 1, "a connection")
            yield
            self.wait_for(identity)
            expect_equal(wire.metadata_brokers(old), 1, "an older connection")

    def metric(self, name, **labels):
        """Of the TLS listener, if no labels say of what."""
        return metrics.value(self.broker, name, **(labels or {"listener": "SSL"}))

    def log(self):
        return self.broker.log_file.read_text()


def _replace(path, identity):
    """As most tools do: written aside, then renamed."""
    aside = path.with_suffix(".new")
    aside.write_text(identity.pem.read_text())
    aside.rename(path)


@case(smoke=True, brokers=("pelton",))
def reload(context):
    """A new file is served to new connections; those that are there go on."""
    authority = certificates.Authority(context.folder("certificates"))
    first, second, third = (authority.issue("broker", issued_as=name) for name in ("first", "second", "third"))
    keystore = authority.folder / "served.pem"
    _replace(keystore, first)
    served = Served(context, keystore)
    expect(served.serves(first), "the first certificate is not served")
    loaded = served.metric("pelton_tls_certificate_loaded_timestamp_seconds")
    with served.changing_to(second):
        _replace(keystore, second)
    with served.changing_to(third):
        keystore.write_text(third.pem.read_text())  # in place
    # In whole seconds, and each reload takes two looks at the file, a second apart.
    expect(served.metric("pelton_tls_certificate_loaded_timestamp_seconds") > loaded, "loaded no later than before")
    expect(served.metric("pelton_tls_certificate_expiry_timestamp_seconds") > time.time(), "expired in the metrics")
    expect_equal(served.metric("pelton_tls_reload_failures_total"), 0, "failures")
    expect(served.metric("pelton_tls_handshakes_total", protocol="TLSv1.3") >= 4, "handshakes that are not counted")


@case(brokers=("pelton",))
def symlink_swap(context):
    """As Kubernetes changes a secret: the files' own links stay, the link to their folder turns."""
    authority = certificates.Authority(context.folder("certificates"))
    volume = context.folder("volume")
    for name in ("one", "two"):
        (volume / name).mkdir()
        (volume / name / "broker.pem").write_text(authority.issue("broker", issued_as=name).pem.read_text())
    (volume / "..data").symlink_to("one")
    (volume / "broker.pem").symlink_to("..data/broker.pem")
    served = Served(context, volume / "broker.pem")
    (volume / "..data_tmp").symlink_to("two")
    with served.changing_to(certificates.Identity(authority.folder, "two")):
        os.rename(volume / "..data_tmp", volume / "..data")


@case(brokers=("pelton",))
def renewed_through_a_provider(context):
    """A renewed Secret replaces an expired certificate, and an unusable one does not replace a valid one."""
    authority = certificates.Authority(context.folder("certificates"))
    old, renewed = authority.issue("broker", days=-1), authority.issue("broker", issued_as="renewed")
    secret = SecretVolume(context.folder("volume"), authority, old)
    served = Served(context, "", secret.settings() | {"ssl.allow.san.changes": "true"})
    with served.changing_to(renewed):
        secret.update(authority, renewed)
    successor = certificates.Authority(authority.folder, "successor")
    for identity, reason in (
        (old, "the new certificate expired on"),
        (authority.issue("broker", days=1.5, issued_as="early"), "keeping the previous one until then"),
        (successor.issue("broker", issued_as="untrusted"), "has no chain to a CA in the truststore"),
        (authority.issue("broker", addresses="DNS:other.invalid", issued_as="other"), "advertised host 127.0.0.1"),
    ):
        secret.update(authority, identity)
        await_log(served.broker, reason)
        expect(served.serves(renewed), f"the valid certificate is gone: {reason}")
    reissued = successor.issue("broker", days=1 + 4 / 86_400, issued_as="reissued")  # It becomes valid in 4 s.
    with served.changing_to(reissued):
        secret.update(successor, reissued)
    expect("PRIVATE KEY" not in served.log(), "the log shows the key")


@case(brokers=("pelton",))
def bad_pair(context):
    """A key that does not fit, half a file, another host's certificate: the old one stays, and somebody is told."""
    authority = certificates.Authority(context.folder("certificates"))
    good, other = authority.issue("broker"), authority.issue("other")
    narrow = authority.issue("broker", addresses="IP:127.0.0.1", issued_as="narrow")
    keystore = authority.folder / "served.pem"
    _replace(keystore, good)
    served = Served(context, keystore)
    mistakes = {
        "does not match any of the certificates": other.key.read_text() + good.certificate.read_text(),
        "contains a private key but no certificate": good.key.read_text(),
        "ssl.allow.dn.changes=true or a restart": other.pem.read_text(),
        "ssl.allow.san.changes=true or a restart": narrow.pem.read_text(),
    }

    def rejections():
        warnings = status.get(served.broker, "overview")["warnings"]
        return [each for each in warnings if each["code"] == "certificate_rejected"]

    healthy = alerts.scrape(served.broker)
    for count, (told, content) in enumerate(mistakes.items(), 1):
        keystore.write_text(content)
        await_that(lambda: served.metric("pelton_tls_reload_failures_total") == count, f"no failure {count}", _LIMIT)
        await_log(served.broker, told)
        expect(served.serves(good), f"the old certificate is gone: {told}")
        await_that(lambda: told in str(rejections()), f"no warning says {told!r}")
    alerts.expect_firing("PeltonCertificateRejected", healthy, alerts.scrape(served.broker), once=True)
    _replace(keystore, good)
    await_that(lambda: not rejections(), "the warning outlasts the return of the old file")
    keystore.write_text("")
    await_that(rejections, "an empty file gives no warning")
    renewed = authority.issue("broker", issued_as="renewed")
    _replace(keystore, renewed)
    served.wait_for(renewed)
    await_that(lambda: not rejections(), "the warning outlasts a renewal")


@case(brokers=("pelton",))
def expired(context):
    """Served all the same, with a warning: clients say the rest."""
    authority = certificates.Authority(context.folder("certificates"))
    identity = authority.issue("broker", days=-1)
    served = Served(context, identity.pem)
    await_log(served.broker, "The certificate of listener SSL expired on")
    expect(served.serves(identity), "not served")


@case(smoke=True, brokers=("pelton",))
def mistakes_at_start(context):
    """Exit code 2 and one sentence that names the line, before anything is touched."""
    authority = certificates.Authority(context.folder("certificates"))
    keystore, folder = authority.issue("broker").pkcs12, context.folder("config")
    path = folder / "server.properties"
    for settings, told in (
            (f"ssl.keystore.location={keystore}\nssl.keystore.password=guess",
             f"{path} line 4: ssl.keystore.password=[hidden]: wrong password for the store"),
            (f"ssl.keystore.location={folder}/none.p12",
             f"{path} line 3: ssl.keystore.location={folder}/none.p12: the file does not exist"),
            ("", "listener SSL: ssl.keystore.location=: a TLS listener needs a private key and its certificate")):
        path.write_text(f"log.dirs={folder}/data\nlisteners=SSL://127.0.0.1:{processes.free_port()}\n{settings}\n")
        done = processes.run([brokers.pelton_binary(), path], check=False, timeout=_LIMIT)
        expect_equal(done.returncode, 2, f"exit code: {done.stderr}")
        expect(done.stderr.startswith(f"pelton: {told}") and done.stderr.count("\n") == 1, done.stderr)
        expect(not (folder / "data").exists(), "a data directory was made")


@case(brokers=("pelton",))
def changed_by_configuration(context):
    """kafka-configs.sh tries the files before it is told yes."""
    authority = certificates.Authority(context.folder("certificates"))
    first, second = authority.issue("broker"), authority.issue("broker", issued_as="second")
    other = authority.issue("other")
    served = Served(context, first.pem)

    def alter(setting, check=True):
        return kafka_tools.run(
            "kafka-configs", "--bootstrap-server", served.broker.bootstrap, "--alter", "--entity-type", "brokers",
            "--entity-name", "1", "--add-config", f"listener.name.ssl.{setting}", check=check)

    for setting, told in ((f"ssl.keystore.location={authority.folder}/none.pem", "the file does not exist"),
                          (f"ssl.keystore.location={other.pem}", "ssl.allow.dn.changes=true or a restart"),
                          ("ssl.client.auth=required", "set ssl.truststore.location to")):
        refused = alter(setting, check=False)
        expect(told in refused.stdout + refused.stderr, f"{setting}: {refused.stdout}{refused.stderr}")
    with served.changing_to(second):
        alter(f"ssl.keystore.location={second.pem}")
    served.broker.stop()
    served.broker.start()
    expect(served.serves(second), "a restart forgets the dynamic keystore")
    await_log(served.broker, f"{first.pem} is overridden by listener.name.ssl.ssl.keystore.location={second.pem}")


@case(brokers=("pelton",))
def every_kind_of_listener(context):
    """Listeners for controllers' tools and direct ones, each port of them, speak TLS as well."""
    identity = certificates.Authority(context.folder("certificates")).issue("broker")
    controller, direct = processes.free_port(), processes.free_ports(2)
    served = Served(context, identity.pem, {
        "controller.listener.names": "CONTROLLER", "pelton.direct.listeners": "DIRECT", "pelton.shards": 2,
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL,DIRECT:SSL"},
                    f",CONTROLLER://127.0.0.1:{controller},DIRECT://127.0.0.1:{direct}")
    served.connect(controller).close()
    for port, brokers_told in ((served.port, 1), (direct, 2), (direct + 1, 2)):
        with served.connect(port) as connection:
            expect_equal(wire.metadata_brokers(connection), brokers_told, f"brokers told at port {port}")


@case(brokers=("pelton",))
def client_auth(context):
    """none, requested, required: who gets in, with the Java client, librdkafka old and new."""
    authority = certificates.Authority(context.folder("certificates"))
    broker, client = authority.issue("broker"), authority.issue("client", "/C=DE/O=Org/OU=Dept/CN=client")
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}
    for mode, without in (("none", True), ("requested", True), ("required", False)):
        served = Served(context, broker.pem, {"ssl.client.auth": mode, **trust})
        for identity, allowed in ((None, without), (client, True)):
            for name in ("java", "confluent", "kcat"):
                job = _one_record(authority.folder, context.topic(f"{name}-{mode}"))
                job["security"] = certificates.security_of(authority, identity)
                refused = metrics.closed(served.broker, "tls_handshake")
                expect_equal(_gets_in(clients.ALL[name], f"127.0.0.1:{served.port}", job), allowed,
                             f"{name} with ssl.client.auth={mode} and {identity and identity.name}")
                if not allowed:
                    await_that(lambda: metrics.closed(served.broker, "tls_handshake") > refused,
                               f"{name} has failed, but not in a handshake")


@case(brokers=("pelton",))
def super_users(context):
    """Only a client whose certificate super.users names may fetch as a replica; a client without TLS never may.
    Every client may write transaction markers, as in Apache Kafka without an authorizer."""
    authority = certificates.Authority(context.folder("certificates"))
    peer, other = (authority.issue(name, f"/O=Org/CN={name}") for name in ("peer", "other"))
    served = Served(context, authority.issue("broker").pem, {
        "ssl.client.auth": "required", "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate,
        "super.users": "User:ANONYMOUS; User:CN=peer,O=Org"})
    with Connection(served.broker.port) as plain:
        topic_id = plain.create_topic("marked")
        expect_equal(_as_broker(plain, topic_id), (0, 29), "without TLS")
    for identity, wanted in ((peer, (0, 6)), (other, (0, 29))):
        settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        settings.check_hostname, settings.verify_mode = False, ssl.CERT_NONE
        settings.load_cert_chain(identity.pem)
        socket_ = settings.wrap_socket(socket.create_connection(("127.0.0.1", served.port), timeout=_LIMIT))
        with Connection(over=socket_) as connection:
            expect_equal(_as_broker(connection, topic_id), wanted, identity.certificate.name)


def _as_broker(connection, topic_id):
    """The errors of a marker that ends a transaction, and of a replica's Fetch."""
    marked = connection.call("WriteTxnMarkers", 1, {"Markers": [
        {"ProducerId": 7, "ProducerEpoch": 0, "TransactionResult": True, "CoordinatorEpoch": 0, "Topics": [
            {"Name": "marked", "PartitionIndexes": [0]}]}]})
    fetched = connection.call("Fetch", 17, {"SessionEpoch": -1, "ReplicaState": {"ReplicaId": 2}, "Topics": [
        {"TopicId": topic_id, "Partitions": [{"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1000}]}]})
    return (marked["Markers"][0]["Topics"][0]["Partitions"][0]["ErrorCode"],
            fetched["Responses"][0]["Partitions"][0]["ErrorCode"])


def _one_record(folder, topic):
    path = folder / topic
    path.write_text(json.dumps({"p": 0, "k": "6b", "v": "76", "h": [], "t": int(time.time() * 1000)}) + "\n")
    return {"op": "write", "topic": topic, "codec": "none", "file": str(path)}


def _gets_in(client, bootstrap, job):
    try:
        client.run(bootstrap, [job], timeout=_LIMIT)
        return True
    except AssertionError:
        return False
