"""Whom a TLS listener lets in, and as whom: certificates of clients, names for them, versions and ciphers."""

import contextlib
import json
import ssl

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.e2e.cases.security.tls_certificates import Served
from tests.support import certificates, wire
from tests.support.connection import Connection
from tests.support.tls_client import CIPHERS, TlsClient, TlsError

_LIMIT = 30  # seconds, which only a fault takes
_LONG_CHAIN = 75_000  # bytes: more than the broker's 64 KiB, less than OpenSSL's own limit of 100 KB
_LONG_CHAINS = 20


def _alert(served, identity=None):
    """What the broker says to a client with this certificate; "" when it answers its request, "closed" when it just
    ends the connection."""
    settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    settings.check_hostname, settings.verify_mode = False, ssl.CERT_NONE
    settings.options |= 1 << 32  # SSL_OP_NO_TX_CERTIFICATE_COMPRESSION keeps a long chain long on the wire.
    if identity:
        settings.load_cert_chain(identity.pem)
    try:
        with settings.wrap_socket(wire.connect(served.port, _LIMIT), server_hostname="a.broker") as client:
            with contextlib.suppress(ConnectionError):  # an alert is there all the same
                client.sendall(wire.request(wire.API_VERSIONS, 0, 1))
            return "" if client.recv(1) else "closed"
    except ssl.SSLError as refusal:
        return str(refusal).lower()
    except ConnectionError:
        return "closed"


def _served(context, authority, more):
    return Served(context, authority.issue("broker").pem, {
        "ssl.client.auth": "required", "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate,
        "pelton.log.level": "debug"} | more)


@case(smoke=True, brokers=("pelton",))
def client_certificates(context):
    """None, one of a foreign authority, an expired one, one with a chain that is too long: each is told what is wrong.
    Another truststore lets in others, who were refused before."""
    authority = certificates.Authority(context.folder("certificates"))
    foreign = certificates.Authority(context.folder("foreign"), "foreign")
    trusted = authority.folder / "trusted.pem"
    trusted.write_text(authority.certificate.read_text())
    served = _served(context, authority, {"ssl.truststore.location": trusted})
    good, stranger = authority.issue("good"), foreign.issue("stranger")
    long_chain = authority.issue("good", issued_as="long")
    each = ssl.PEM_cert_to_DER_cert(foreign.certificate.read_text())
    with long_chain.pem.open("a") as chain:
        chain.write(foreign.certificate.read_text() * (_LONG_CHAIN // len(each)))
    for identity, told in ((None, "certificate required"), (stranger, "unknown ca"),
                           (authority.issue("late", days=-1), "certificate expired"),
                           (good, "")):
        said = _alert(served, identity)
        expect(told in said and bool(told) == bool(said), f"{identity and identity.name}: {said!r}, not {told!r}")
    for _ in range(_LONG_CHAINS):  # the rest of the chain is unread when the broker has seen enough
        said = _alert(served, long_chain)
        expect("illegal parameter" in said, f"a chain that is too long: {said!r}")
    for reason, count in (("no_certificate", 1), ("certificate", 2), ("other", _LONG_CHAINS)):
        await_equal(lambda: served.metric("pelton_tls_handshake_failures_total", reason=reason), count, reason)
    trusted.write_text(foreign.certificate.read_text())
    await_that(lambda: not _alert(served, stranger), "the new truststore is not used")
    expect("unknown ca" in _alert(served, good), "the old truststore is still used")


@case(smoke=True, brokers=("pelton",))
def principals(context):
    """A connection is its certificate's subject after the mapping rules; whom none of them fits is refused."""
    authority = certificates.Authority(context.folder("certificates"))
    served = _served(context, authority, {"ssl.principal.mapping.rules": "RULE:^CN=([^,]+),OU=Dept$/$1@dept/U"})
    with Connection(served.broker.port) as connection:
        connection.set_request_log("DEBUG")
    expect_equal(_alert(served, authority.issue("ann", "/OU=Dept/CN=ann")), "", "refused")
    await_that(lambda: _logged_principals(served), "no request in the log")
    expect_equal(_logged_principals(served), ["User:ANN@DEPT"], "principals")
    expect(", server name a.broker, User:ANN@DEPT" in served.log(), served.broker.log_tail())
    expect_equal(_alert(served, authority.issue("bob", "/OU=Other/CN=bob")), "closed", "whom no rule fits")
    await_that(lambda: "no rule in ssl.principal.mapping.rules matches CN=bob,OU=Other" in served.log(), "not told why")


def _logged_principals(served):
    """Of the requests on the TLS listener."""
    lines = [json.loads(line.partition("Completed request:")[2]) for line in served.log().splitlines(keepends=True)
             if "Completed request:" in line and line.endswith("\n")]
    return [line["principal"] for line in lines if line["listener"] == "SSL"]


@case(smoke=True, brokers=("pelton",))
def protocols_and_ciphers(context):
    """What ssl.enabled.protocols and ssl.cipher.suites leave out is refused."""
    identity = certificates.Authority(context.folder("certificates")).issue("broker")
    for settings, allowed in (
            ({"ssl.enabled.protocols": "TLSv1.3"}, {"1.3 AES-128", "1.3 AES-256"}),
            ({"ssl.enabled.protocols": "TLSv1.2"}, {"1.2 AES-128", "1.2 AES-256"}),
            ({"ssl.cipher.suites": "TLS_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"},
             {"1.3 AES-256", "1.2 AES-256"})):
        served = Served(context, identity.pem, settings)
        got_in = set()
        for cipher in ("1.3 AES-128", "1.3 AES-256", "1.2 AES-128", "1.2 AES-256"):
            try:
                with TlsClient(served.port, cipher) as client:
                    expect_equal(wire.metadata_brokers(client), 1, "brokers")
                    expect_equal(served.metric("pelton_tls_connections", cipher=CIPHERS[cipher][1]), 1, "open")
                    got_in.add(cipher)
            except TlsError as refusal:
                expect("alert" in str(refusal), str(refusal))
        expect_equal(got_in, allowed, f"ciphers with {settings}")
