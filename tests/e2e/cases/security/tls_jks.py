"""JKS keystores and truststores, as keytool writes them."""

import hashlib
import shutil
import ssl
import struct

from tests.e2e.case import await_equal, case, expect, expect_equal
from tests.e2e.cases.security.tls_certificates import Served
from tests.support import certificates, processes, tokens, wire
from tests.support.built import built
from tests.support.certificates import PASSWORD
from tests.support.configured import configured, set_dynamic

_KEY_PASSWORD = "key-secret"
_DIGEST_BYTES = 20


def _keytool(*arguments):
    certificates.keytool("-noprompt", *arguments)


def _import_key(store, identity, authority, alias, key_password=_KEY_PASSWORD):
    """Adds the identity with its chain."""
    source = authority.folder / "source.p12"
    export = ("pkcs12", "-export", "-in", identity.pem, "-certfile", authority.certificate, "-name", alias)
    certificates.openssl(*export, "-out", source, "-passout", f"pass:{PASSWORD}")
    read = ("-srckeystore", source, "-srcstorepass", PASSWORD, "-srcalias", alias)
    write = ("-destkeystore", store, "-deststoretype", "JKS", "-deststorepass", PASSWORD, "-destkeypass", key_password)
    _keytool("-importkeystore", *read, *write)
    expect_equal(store.read_bytes()[:4], b"\xfe\xed\xfe\xed", "the magic number")
    return store


def _with_digest(body, password=PASSWORD):
    return body + hashlib.sha1(password.encode("utf-16-be") + b"Mighty Aphrodite" + body).digest()


def _accepts(served, identity):
    try:
        with served.connect(identity=identity) as connection:
            return wire.metadata_brokers(connection) == 1
    except (OSError, EOFError, AssertionError):
        return False


@case(brokers=("pelton",))
def serves_and_reloads(context):
    """A JKS file is served with its chain, works as a truststore on both sides, and can change at run time."""
    authority = certificates.Authority(context.folder("certificates"))
    first = authority.issue("broker", issued_as="first", key=certificates.RSA_KEY)
    second = authority.issue("broker", issued_as="second")
    client, folder = authority.issue("client"), authority.folder
    first_store = _import_key(folder / "first.jks", first, authority, "first")
    second_store = _import_key(folder / "second.jks", second, authority, "second", key_password=PASSWORD)
    live = folder / "live.jks"
    shutil.copy(first_store, live)
    keys = {"ssl.keystore.type": "JKS", "ssl.keystore.password": PASSWORD, "ssl.key.password": _KEY_PASSWORD}
    served = Served(context, live, keys | {"ssl.client.auth": "requested", "ssl.truststore.location": second_store})
    expect(served.serves(first), "the first certificate is not served")
    chain = processes.run(["openssl", "s_client", "-showcerts", "-connect", f"127.0.0.1:{served.port}"], 60, False)
    expect(authority.certificate.read_text() in chain.stdout, f"the chain lacks the CA: {chain.stdout}")
    expect(_accepts(served, second), "the certificate of a key entry is not trusted")
    expect(not _accepts(served, client), "a CA that is only in a chain is trusted")

    _keytool(
        "-importcert", "-alias", "ca", "-file", authority.certificate, "-keystore", second_store, "-storepass", PASSWORD
    )
    await_equal(lambda: _accepts(served, client), True, "trust after a reload")
    shutil.copy(second_store, live)
    served.wait_for(second)

    prefix = "listener.name.ssl.ssl.keystore."
    error = set_dynamic(served.broker.port, {prefix + "location": first_store, prefix + "password": "other-secret"})
    expect("wrong password for the store" in (error or "") and "other-secret" not in error, error)
    expect_equal(set_dynamic(served.broker.port, {prefix + "location": first_store}), None, "the error")
    served.wait_for(first)

    properties = folder / "client.properties"
    properties.write_text(
        f"security.protocol=SSL\nssl.truststore.location={second_store}\nssl.truststore.password={PASSWORD}\n"
        f"ssl.keystore.location={first_store}\nssl.keystore.password={PASSWORD}\nssl.key.password={_KEY_PASSWORD}\n"
    )
    connect = ("--bootstrap-server", f"127.0.0.1:{served.port}", "--command-config", properties)
    processes.run([built("tools/pelton-cli"), "topic", "create", "over-jks", *connect], timeout=60)


@case(brokers=("pelton",))
def entries_passwords_and_damage(context):
    """Several entries, each kind of wrong password, and damaged files."""
    authority = certificates.Authority(context.folder("certificates"))
    store = authority.folder / "store.jks"
    _import_key(store, authority.issue("rsa", key=certificates.RSA_KEY), authority, "rsa")
    _import_key(store, authority.issue("ec"), authority, "ec", key_password=PASSWORD)
    intact = store.read_bytes()
    body = intact[:-_DIGEST_BYTES]
    broker = configured(context)

    def check(data, wanted, code=2, password=PASSWORD, more=f"ssl.key.password={_KEY_PASSWORD}"):
        (broker.work_dir / "store").write_bytes(data)
        broker.write(
            f"listeners=SSL://127.0.0.1:{broker.port}\nssl.keystore.location=store\n"
            f"ssl.keystore.password={password}\n{more}\n"
        )
        done = broker.check()
        expect(done.returncode == code and wanted in done.stdout, f"{wanted}: {done.returncode}: {done.stdout[-1500:]}")
        expect("-secret" not in done.stdout + done.stderr, "a password is shown")
        return done.stdout

    report = check(
        intact, "CN=rsa, valid until", code=0, more=f"ssl.key.password={_KEY_PASSWORD}\nssl.keystore.type=PKCS12"
    )
    expect("CN=ec, valid until" in report, report)
    check(intact, 'a key is not used: wrong password for the private key "rsa"', code=0, more="")
    check(intact, "ssl.keystore.password=[hidden]: wrong password for the store", password="wrong-secret")
    check(intact, "no password is set", password="")
    check(_with_digest(body, "sésame-😀"), "CN=rsa", code=0, password="sésame-😀")
    check(_with_digest(body, "new-secret"), "wrong password for the private key", password="new-secret", more="")
    check(body[:-1] + bytes([body[-1] ^ 1]) + intact[-_DIGEST_BYTES:], "or the file is damaged")
    for length in (4, 7, 12, 17, 30, len(intact) // 2, len(body), len(intact) - 1):
        check(intact[:length], "truncated or corrupt")
    check(_with_digest(body[:8] + b"\xff\xff\xff\xff" + body[12:]), "truncated or corrupt")
    check(_with_digest(body[:4] + struct.pack(">II", 2, 0)), "contains no private key")
    check(b"\xce\xce\xce\xce" + intact[4:], "the JCEKS format is not supported")

    # Version 1 of the format has no certificate type.
    der = ssl.PEM_cert_to_DER_cert(authority.certificate.read_text())
    for certificate, count, wanted, code in (
        (der, 1, "CN=ec", 0),
        (der[:50], 1, 'a certificate of the entry "a" cannot be parsed', 2),
        (b"", 10_001, "more than 256 private keys or 10000 certificates", 2),
    ):
        entry = struct.pack(">IHcqI", 2, 1, b"a", 0, len(certificate)) + certificate
        (broker.work_dir / "trust").write_bytes(_with_digest(body[:4] + struct.pack(">II", 1, count) + entry * count))
        check(intact, wanted, code, more=f"ssl.truststore.location=trust\nssl.truststore.password={PASSWORD}")
    check(intact, "wrong password for the store", more="ssl.truststore.location=store\nssl.truststore.password=other")

    settings = tokens.settings("SASL_PLAINTEXT", "https://127.0.0.1:1/keys")
    settings |= {"listeners": f"SASL_PLAINTEXT://127.0.0.1:{broker.port}", "sasl.enabled.mechanisms": "OAUTHBEARER"}
    for password, wanted, code in ((PASSWORD, "The check passed", 0), ("other", "wrong password for the store", 2)):
        options = f'ssl.truststore.location="store" ssl.truststore.password="{password}"'
        settings["listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config"] = (
            f"{tokens.LOGIN_MODULE} required {options};"
        )
        check(intact, wanted, code, more="".join(f"{key}={value}\n" for key, value in settings.items()))
