"""Certificate revocation lists for tests, and a loopback HTTP server that publishes them."""

import contextlib
import http.server
import threading

from tests.support import certificates

_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


def issue(issuer, name, url=None, is_ca=False):
    """Returns an identity with the distribution point `url`. Its PEM file includes the issuer's certificate."""
    identity = certificates.Identity(issuer.key.parent, name)
    extensions = [f"basicConstraints=critical,CA:{str(is_ca).upper()}", "subjectAltName=IP:127.0.0.1"]
    extensions += [f"crlDistributionPoints=URI:{url}"] if url else []
    certificates.openssl(
        *("req", "-x509", *_KEY, "-CA", issuer.certificate, "-CAkey", issuer.key, "-subj", f"/CN={name}"),
        *(word for extension in extensions for word in ("-addext", extension)),
        *("-keyout", identity.key, "-out", identity.certificate),
    )
    identity.pem.write_text(identity.join().pem.read_text() + issuer.certificate.read_text())
    return identity


def crl(issuer, *revoked, expired=False, extension=""):
    """Returns a list in PEM. `extension` is a line of OpenSSL's configuration for the list's extensions."""
    database, config = issuer.key.with_suffix(".index"), issuer.key.with_suffix(".cnf")
    database.write_text("")
    config.write_text(
        f"[ca]\ndefault_ca=own\n[own]\ndatabase={database}\ndefault_md=sha256\ndefault_crl_days=1\n"
        f"crl_extensions=extensions\n[extensions]\nauthorityKeyIdentifier=keyid\n{extension}\n"
    )
    command = ("ca", "-config", config, "-cert", issuer.certificate, "-keyfile", issuer.key)
    for identity in revoked:
        certificates.openssl(*command, "-revoke", identity.certificate)
    dates = ("-crl_lastupdate", "20200101000000Z", "-crl_nextupdate", "20200102000000Z") if expired else ()
    return certificates.openssl(*command, "-gencrl", *dates)


class Publisher(contextlib.AbstractContextManager):
    """Serves `documents` by request target, so it can act as a proxy. A target in `stalled` gets no response."""

    def __init__(self):
        self.documents, self.stalled, self.requests = {}, set(), []
        self._closing = threading.Event()
        publisher = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                publisher._respond(self)

            def log_message(self, *_):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.port = self._server.server_port
        self.url = f"http://127.0.0.1:{self.port}"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def _respond(self, handler):
        self.requests.append(handler.path)
        if handler.path in self.stalled:
            self._closing.wait()
            return
        body = self.documents.get(handler.path, b"")
        handler.send_response(200 if body else 404)
        handler.send_header("Content-Length", str(len(body)))
        handler.end_headers()
        handler.wfile.write(body)

    def __exit__(self, *_):
        self._closing.set()
        self._server.shutdown()
        self._server.server_close()
