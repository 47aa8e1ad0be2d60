"""Keystores with several entries as keytool writes them, and listeners that cannot complete a handshake."""

import shutil

from tests.e2e.case import await_equal, await_log, case, expect, expect_equal
from tests.e2e.cases.security.tls_certificates import Served
from tests.support import brokers, certificates, processes, wire
from tests.support.certificates import PASSWORD
from tests.support.connection import Connection

_ECDSA_SUITE = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
_BROKER_RESOURCE = 4


def _keytool(store, *arguments):
    certificates.keytool(*arguments, "-keystore", store, "-storepass", PASSWORD)


def _add_key(store, algorithm):
    _keytool(store, "-genkeypair", "-alias", algorithm, "-keyalg", algorithm, "-dname", "CN=broker")


@case(brokers=("pelton",))
def keytool_entries(context):
    """An RSA key is served although a DSA key comes first. The same file works as a truststore. A DSA key alone is
    refused at startup, and on reload the old keys stay."""
    authority = certificates.Authority(context.folder("certificates"))
    store, dsa_only = authority.folder / "store.p12", authority.folder / "dsa.p12"
    _add_key(dsa_only, "DSA")
    shutil.copy(dsa_only, store)
    _keytool(store, "-genseckey", "-alias", "secret", "-keyalg", "AES", "-keysize", 128)
    _add_key(store, "RSA")
    _keytool(store, "-importcert", "-noprompt", "-alias", "ca", "-file", authority.certificate)
    served = Served(context, store, {"ssl.keystore.type": "PKCS12", "ssl.keystore.password": PASSWORD})
    with served.connect() as connection:
        expect_equal(wire.metadata_brokers(connection), 1, "brokers")
    await_log(served.broker, 'key "dsa" for CN=broker (DSA, 2048 bits) is not used')

    trust = {"ssl.client.auth": "required", "ssl.truststore.location": store, "ssl.truststore.password": PASSWORD}
    mutual = Served(context, authority.issue("broker").pem, trust)
    with mutual.connect(identity=authority.issue("client")) as connection:
        expect_equal(wire.metadata_brokers(connection), 1, "brokers with mutual TLS")
    mutual.broker.stop()

    certificate = served.certificate()
    shutil.copy(dsa_only, store)
    await_equal(lambda: served.metric("pelton_tls_reload_failures_total"), 1, "reload failures")
    await_log(served.broker, "the listener cannot complete a handshake")
    expect_equal(served.certificate(), certificate, "the certificate after a refused reload")

    properties = authority.folder / "server.properties"
    properties.write_text(
        f"log.dirs={authority.folder}/data\nlisteners=SSL://127.0.0.1:{processes.free_port()}\n"
        f"ssl.keystore.location={dsa_only}\nssl.keystore.password={PASSWORD}\n"
    )
    done = processes.run([brokers.pelton_binary(), properties], check=False, timeout=30)
    expect_equal(done.returncode, 2, f"exit code: {done.stderr}")
    expect(f"line 3: ssl.keystore.location={dsa_only}: the listener cannot complete" in done.stderr, done.stderr)


@case(brokers=("pelton",))
def unusable_dynamic_change(context):
    """Cipher suites that fit no key are refused, and the listener keeps working."""
    identity = certificates.Authority(context.folder("certificates")).issue("broker", key=certificates.RSA_KEY)
    served = Served(context, identity.pem)
    change = {"Name": "listener.name.ssl.ssl.cipher.suites", "ConfigOperation": 0, "Value": _ECDSA_SUITE}
    resource = {"ResourceType": _BROKER_RESOURCE, "ResourceName": "1", "Configs": [change]}
    with Connection(served.broker.port) as connection:
        response = connection.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"][0]
    expect(response["ErrorCode"] != 0, "the change was accepted")
    expect("cannot complete a handshake" in response["ErrorMessage"], response["ErrorMessage"])
    expect(served.serves(identity), "the certificate is no longer served")
