"""What certificates decide besides trust: how long a session resumes, and which host a TLS listener advertises."""

import ssl
import time

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.security.tls_refusals import _alert, _served
from tests.support import certificates, processes, wire
from tests.support.connection import Connection

_PELTON = ("pelton",)
_VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)


class _ResumingClient:
    """Offers its latest session in each connection."""

    def __init__(self, port, version=ssl.TLSVersion.TLSv1_3, identity=None):
        self._port, self._session = port, None
        self._settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._settings.check_hostname, self._settings.verify_mode = False, ssl.CERT_NONE
        self._settings.maximum_version = version
        if identity:
            self._settings.load_cert_chain(identity.pem)

    def advertised_hosts(self):
        """Requests all topics, because the broker caches that response."""
        secured = self._settings.wrap_socket(wire.connect(self._port), session=self._session)
        with Connection(over=secured) as connection:
            response = connection.call("Metadata", 12, {"Topics": None})
            self._session = secured.session
        return [row["Host"] for row in response["Brokers"]]


@case(brokers=_PELTON)
def resumptions_end_with_the_certificate(context):
    authority = certificates.Authority(context.folder("certificates"))
    served = _served(context, authority, {})
    identity = authority.issue("brief", days=4 / 86_400)
    expiry = ssl.cert_time_to_seconds(
        certificates.openssl("x509", "-in", identity.certificate, "-noout", "-enddate").partition("=")[2].strip()
    )
    admitted = [_ResumingClient(served.port, version, identity) for version in _VERSIONS]
    while admitted:
        for client in list(admitted):
            started = time.time()
            try:
                client.advertised_hosts()
            except OSError:
                expect(time.time() >= expiry, "the client was rejected before its certificate expired")
                admitted.remove(client)
            else:
                expect(started < expiry + 1, "the client was admitted after its certificate had expired")
        time.sleep(0.2)
    await_log(served.broker, "certificate has expired", "renew the certificate")


@case(brokers=_PELTON)
def large_client_certificate(context):
    authority = certificates.Authority(context.folder("certificates"))
    served = _served(context, authority, {})
    identity = authority.issue("large", addresses=",".join(f"DNS:host-{n:04}.example.com" for n in range(1000)))
    for version in _VERSIONS:
        client = _ResumingClient(served.port, version, identity)
        for _ in range(3):
            expect_equal(client.advertised_hosts(), ["127.0.0.1"], f"the brokers with {version.name}")


@case(brokers=_PELTON)
def reasons_of_rejected_certificates(context):
    """Java admits these certificates. The log explains why OpenSSL does not."""
    authority = certificates.Authority(context.folder("certificates"))

    def issue(name, subject, issuer, *extensions):
        identity = certificates.Identity(authority.folder, name)
        words = ["-CA", issuer.certificate, "-CAkey", issuer.key] if issuer else []
        for extension in ("basicConstraints=CA:FALSE", *extensions):
            words += ["-addext", extension]
        words += ["-subj", subject, "-keyout", identity.key, "-out", identity.certificate]
        certificates.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", *words)
        return identity.join()

    twin = issue("twin", "/CN=authority", authority, "subjectKeyIdentifier=none", "authorityKeyIdentifier=none")
    pinned = issue("pinned", "/CN=pinned", None, "extendedKeyUsage=serverAuth")
    any_use = issue("any", "/CN=any", authority, "extendedKeyUsage=anyExtendedKeyUsage")
    trusted = authority.folder / "trusted.pem"
    trusted.write_text(authority.certificate.read_text() + pinned.certificate.read_text())
    for identity, *texts in (
        (twin, "self-signed certificate", "another subject"),
        (pinned, "certificate purpose", "clientAuth"),
        (any_use, "certificate purpose", "anyExtendedKeyUsage is not enough"),
    ):
        served = _served(context, authority, {"ssl.truststore.location": trusted})
        expect(_alert(served, identity), f"{identity.name} was admitted")
        await_log(served.broker, "certificate verify failed", *texts)


@case(brokers=_PELTON)
def advertised_name(context):
    """A TLS listener advertises its written name only while its certificate covers that name and not the address."""
    authority = certificates.Authority(context.folder("certificates"))
    keystore, port = authority.folder / "served.pem", processes.free_port()

    def install(addresses):
        keystore.write_text(authority.issue("broker", addresses=addresses).pem.read_text())

    install("DNS:localhost")
    broker, numeric = context.own_unstarted(), processes.free_port()
    broker.start(
        {
            "listeners": f"PLAINTEXT://localhost:{broker.port},SSL://localhost:{port},IP://127.0.0.1:{numeric}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,IP:SSL",
            "ssl.keystore.location": keystore,
            "ssl.allow.san.changes": "true",
        }
    )
    with Connection(broker.port) as plain:
        expect_equal(plain.call("Metadata", 12, {"Topics": None})["Brokers"][0]["Host"], "127.0.0.1", "without TLS")
    expect_equal(_ResumingClient(numeric).advertised_hosts(), ["127.0.0.1"], "a listener without a name")
    client = _ResumingClient(port)
    for _ in range(2):
        expect_equal(client.advertised_hosts(), ["localhost"], "a certificate with only the name")
    for addresses, host in (
        ("DNS:localhost,IP:127.0.0.1", "127.0.0.1"),
        ("DNS:localhost,IP:127.0.0.2", "localhost"),
        ("DNS:other.example", "127.0.0.1"),
    ):
        install(addresses)
        await_that(lambda host=host: client.advertised_hosts() == [host], f"{addresses} does not advertise {host}")
