"""Certificates for tests, made with the openssl and keytool commands: an authority, and what it signs for brokers and
clients, in the forms that clients want."""

import pathlib
import time

from tests.support import processes

PASSWORD = "store-secret"
_SMALL_JVM = ("-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-J-XX:-UsePerfData")
RSA_KEY = ("-newkey", "rsa:2048", "-nodes")
_NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


class Identity:
    """A private key with its certificate: `pem` has both, as ssl.keystore.location takes them."""

    def __init__(self, folder, name):
        self.name = name
        self.key = folder / f"{name}.key"                  # PKCS8
        self.certificate = folder / f"{name}.crt"
        self.pem = folder / f"{name}.pem"
        self._pkcs12 = folder / f"{name}.p12"

    def join(self):
        self.pem.write_text(self.key.read_text() + self.certificate.read_text())
        return self

    @property
    def pkcs12(self):
        """The same as PKCS12, with PASSWORD."""
        if not self._pkcs12.exists():
            openssl("pkcs12", "-export", "-in", self.pem, "-name", self.name, "-out", self._pkcs12,
                    "-passout", f"pass:{PASSWORD}")
        return self._pkcs12


class Authority(Identity):
    """Signs for a run; its own certificate is what clients and brokers trust."""

    def __init__(self, folder, name="authority"):
        super().__init__(pathlib.Path(folder), name)
        self.folder = pathlib.Path(folder)
        openssl("req", "-x509", *_NEW_KEY, "-days", 30, "-subj", f"/CN={name}", "-keyout", self.key,
                "-addext", "keyUsage=critical,digitalSignature,keyCertSign,cRLSign", "-out", self.certificate)
        self.join()

    def issue(self, name, subject=None, addresses="IP:127.0.0.1,DNS:localhost", days=30, issued_as=None,
              key=_NEW_KEY):
        """A leaf as strict clients want it: CA:FALSE, and the addresses as alternative names. days=-1:
        it expired yesterday. With a fraction, it is valid during the last of those days."""
        identity = Identity(self.folder, issued_as or name)
        request = self.folder / "request"
        openssl("req", *key, "-subj", subject or f"/CN={name}", "-addext", "basicConstraints=critical,CA:FALSE",
                "-addext", f"subjectAltName={addresses}", "-keyout", identity.key, "-out", request)
        if days < 1 or days % 1:
            self._sign_with_dates(request, identity.certificate, days)
        else:
            openssl("x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.key, "-days", days,
                    "-copy_extensions", "copyall", "-out", identity.certificate)
        return identity.join()

    def _sign_with_dates(self, request, certificate, days):
        """Uses `openssl ca`, because `openssl x509` takes no dates in 3.0 and no negative lifetime in 3.5."""
        database, config = self.folder / "expired.index", self.folder / "expired.cnf"
        database.write_text("")
        config.write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={database}\ndefault_md=sha256\n"
                          "rand_serial=yes\ncopy_extensions=copyall\npolicy=names\n[names]\ncommonName=supplied\n")
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + day * 86_400))
                      for day in (days - 1, days))
        openssl("ca", "-batch", "-notext", "-preserveDN", "-config", config, "-outdir", self.folder,
                "-cert", self.certificate, "-keyfile", self.key, "-startdate", start, "-enddate", end,
                "-in", request, "-out", certificate)

    @property
    def truststore(self):
        """The authority's certificate in a PKCS12 truststore as keytool makes it, for Java before 2.7."""
        path = self.folder / f"{self.name}.truststore.p12"
        if not path.exists():
            keytool("-importcert", "-noprompt", "-alias", self.name, "-file", self.certificate, "-keystore", path,
                    "-storetype", "PKCS12", "-storepass", PASSWORD)
        return path


def tls_settings(broker, port, server):
    """The broker's properties for a second listener, SSL, beside its plain one."""
    listeners = f"PLAINTEXT://127.0.0.1:{broker.port},SSL://127.0.0.1:{port}"
    shared = {"listeners": listeners, "ssl.keystore.type": "PEM", "ssl.keystore.location": server.pem}
    if broker.name == "kafka":
        shared["listeners"] += f",CONTROLLER://127.0.0.1:{broker.controller_port}"
        shared["advertised.listeners"] = listeners
    return shared


def openssl(*arguments):
    return processes.run(["openssl", *map(str, arguments)], timeout=60).stdout


def keytool(*arguments):
    return processes.run(["keytool", *_SMALL_JVM, *map(str, arguments)], timeout=60).stdout


def security_of(authority, client=None):
    """What a job of a client says of TLS (tests/support/client.py); `client`: its own identity, for mutual TLS."""
    security = {"ca": str(authority.certificate), "truststore": str(authority.truststore), "password": PASSWORD}
    if client is not None:
        security |= {"certificate": str(client.certificate), "key": str(client.key), "keystore": str(client.pkcs12)}
    return security
