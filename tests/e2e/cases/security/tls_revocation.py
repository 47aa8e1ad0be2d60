"""Certificate revocation lists, from a file and from distribution points."""

import base64
import contextlib
import ssl

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import brokers, certificates, metrics, processes, wire
from tests.support.cluster import own_cluster
from tests.support.revocation import Publisher, crl, issue

_PELTON = ("pelton",)
_FILE = "pelton.ssl.crl.location"
_CHECK = "-Dcom.sun.net.ssl.checkRevocation=true"
_DOWNLOAD = f"{_CHECK} -Dcom.sun.security.enableCRLDP=true"


class _Site:
    """A broker with a listener that requires client certificates."""

    def __init__(self, context):
        self.authority = certificates.Authority(context.folder("certificates"))
        self.broker, self.port = context.own_unstarted(), processes.free_port()
        self.settings = certificates.tls_settings(self.broker, self.port, self.authority.issue("broker"))
        self.settings |= {"ssl.client.auth": "required", "ssl.truststore.location": self.authority.certificate}

    def start(self, settings=None, options=""):
        self.broker.start(self.settings | metrics.listener() | (settings or {}), environment={"KAFKA_OPTS": options})

    def connect(self, client, session=None):
        return client.wrap_socket(wire.connect(self.port, 60), session=session)

    def serves(self, identity, session=None):
        client = identity if isinstance(identity, ssl.SSLContext) else _client(identity)
        try:
            with self.connect(client, session) as connection:
                connection.sendall(wire.request(wire.API_VERSIONS, 0, 1))
                return bool(connection.recv(1))
        except (ssl.SSLError, ConnectionError):
            return False


def _client(identity, version=ssl.TLSVersion.TLSv1_3):
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode, client.maximum_version = False, ssl.CERT_NONE, version
    client.load_cert_chain(identity.pem)
    return client


def _der(pem):
    return base64.b64decode("".join(line for line in pem.splitlines() if "-----" not in line))


@case(brokers=_PELTON)
def lists_in_a_file(context):
    """A new list applies without a restart, also to resumed sessions and to the clients of an intermediate CA."""
    site = _Site(context)
    root, file = site.authority, site.authority.folder / "lists.pem"
    middle = issue(root, "middle", is_ca=True)
    alice, bob, carol = issue(root, "alice"), issue(root, "bob"), issue(middle, "carol")
    command = [brokers.pelton_binary(), "--check-config", *brokers.override_arguments(site.settings | {_FILE: file})]
    checked = processes.run(command, check=False, timeout=60)
    expect(checked.returncode == 2 and "does not exist" in checked.stdout, f"a missing list: {checked.stdout[-900:]}")
    file.write_text(crl(root, bob))
    site.start({_FILE: file})
    expect_equal([site.serves(each) for each in (alice, bob, carol)], [True, False, False], "served clients")
    await_log(site.broker, "the certificate is revoked", "issued by CN=middle are rejected")
    failures = metrics.value(site.broker, "pelton_tls_handshake_failures_total", reason="certificate")
    expect(failures >= 1, "a revoked certificate is not counted")

    sessions = []
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        client = _client(alice, version)
        with site.connect(client) as connection:
            expect_equal(wire.metadata_brokers(connection), 1, "brokers")
            sessions.append((client, connection.session))
        expect(site.serves(*sessions[-1]), f"a client that offers its {version.name} session is rejected")
    file.write_text(crl(root, alice, bob) + crl(middle))
    await_that(lambda: site.serves(carol) and not site.serves(alice), "the new lists do not apply")
    expect_equal([site.serves(*each) for each in sessions], [False, False], "resumed sessions of a revoked client")

    file.write_text(file.read_text()[:-100])
    await_that(
        lambda: site.serves(carol) and "Keeping the previous revocation lists" in site.broker.log_file.read_text(),
        "a truncated file is not reported, or it has replaced the lists",
    )
    file.write_bytes(_der(crl(root, middle)) + _der(crl(middle)))
    await_that(lambda: site.serves(alice) and not site.serves(carol), "a revoked intermediate CA is accepted")


@case(brokers=_PELTON)
def lists_from_distribution_points(context):
    """The first handshake waits for the download. Without a usable list, the client is rejected."""
    site = _Site(context)
    root = site.authority
    impostor = certificates.Authority(context.folder("impostor"))
    with Publisher() as server:
        alice, bob = issue(root, "alice", f"{server.url}/list"), issue(root, "bob", f"{server.url}/list")
        part = "issuingDistributionPoint=critical,@part\n[part]\n"
        unusable = {
            "missing": "",
            "garbage": "<html>",
            "expired": crl(root, expired=True),
            "forged": crl(impostor),
            "delta": crl(root, extension="deltaCRL=critical,DER:02:01:01"),
            "other-part": crl(root, extension=f"{part}fullname=URI:{server.url}/part"),
            "only-cas": crl(root, extension=f"{part}onlyCA=TRUE"),
        }
        server.documents = {f"/{name}": text.encode() for name, text in unusable.items()}
        server.documents |= {"/list": _der(crl(root, bob)), "/part": unusable["other-part"].encode()}
        site.start(options=_DOWNLOAD)
        expect_equal([site.serves(bob), site.serves(alice)], [False, True], "served clients")
        expect(site.serves(issue(root, "part", f"{server.url}/part")), "a list with the client's scope is not used")
        expect(not site.serves(issue(root, "nowhere")), "a client without a distribution point is served")
        clients = {name: issue(root, name, f"{server.url}/{name}") for name in unusable}
        expect_equal([name for name, each in clients.items() if site.serves(each)], [], "unusable lists that count")
        server.documents["/missing"] = server.documents["/list"]
        await_that(lambda: site.serves(clients["missing"]), "a failed download is not repeated")
        expect(not site.serves(issue(impostor, "stranger", f"{server.url}/stranger")), "a stranger is served")
        expect("/stranger" not in server.requests, "a stranger has chosen a URL")

        server.stalled.add("/slow")
        with contextlib.closing(site.connect(_client(issue(root, "slow", f"{server.url}/slow")))):
            await_that(lambda: "/slow" in server.requests, "the list is not requested")
            server.documents["/late"] = server.documents["/list"]
            expect(site.serves(issue(root, "late", f"{server.url}/late")), "a stalled download blocks another one")
            expect("/slow:" not in site.broker.log_file.read_text(), "the other client has waited for the timeout")
            site.broker.stop()


@case(brokers=_PELTON)
def no_source_rejects_every_certificate(context):
    """As in the JDK, checkRevocation alone fails closed."""
    site = _Site(context)
    site.start(options=_CHECK)
    expect(not site.serves(issue(site.authority, "alice")), "a client of unknown status is served")
    await_log(site.broker, "has no source of revocation lists")


@case(long=True, brokers=_PELTON)
def downloads_are_renewed(context):
    site = _Site(context)
    with Publisher() as server:
        alice = issue(site.authority, "alice", f"{server.url}/list")
        server.documents["/list"] = crl(site.authority).encode()
        site.start(options=_DOWNLOAD)
        expect(site.serves(alice), "a valid client is rejected")
        server.documents["/list"] = crl(site.authority, alice).encode()
        await_that(lambda: not site.serves(alice), "the list is not downloaded again", 120)


@case(long=True, brokers=_PELTON)
def followers_check_their_leader(context):
    """A follower trusts the JVM's truststore, and does not replicate from a leader whose certificate is revoked."""
    authority = certificates.Authority(context.folder("certificates"))
    file, identities = authority.folder / "lists.pem", {}
    cluster = own_cluster(context, 2, start=False, session_ms=60_000)
    for number, node in cluster.brokers.items():
        identities[number] = issue(authority, f"node-{number}")
        node.environment["KAFKA_OPTS"] = f"-Djavax.net.ssl.trustStore={authority.certificate}"
        node.overrides |= {
            "listeners": f"PLAINTEXT://{node.bootstrap},SSL://127.0.0.1:{processes.free_port()}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
            "inter.broker.listener.name": "SSL",
            "ssl.keystore.location": identities[number].pem,
            "ssl.enabled.protocols": "TLSv1.2,TLSv1.1,SSLv3",
            "ssl.cipher.suites": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,SSL_RSA_WITH_3DES_EDE_CBC_SHA",
            _FILE: file,
        }
    file.write_text(crl(authority, identities[1]))
    cluster.start().create_topic("orders", [[1, 2]])
    cluster.produce("orders", [b"one"], acks=1)
    await_log(cluster.brokers[2], "cannot reach broker 1", "certificate revoked")
    file.write_text(crl(authority))
    cluster.await_identical("orders")
