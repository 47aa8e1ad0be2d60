"""OAUTHBEARER: which tokens log in, and how the broker obtains the keys that verify them."""

import contextlib
import copy
import hmac
import http.server
import pathlib
import ssl
import threading
import time

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.support import certificates, processes, revocation, sasl, tokens
from tests.support.connection import Connection
from tests.support.secured import Secured

_PREFIX = "listener.name.sasl_plaintext.oauthbearer."
_URL = "sasl.oauthbearer.jwks.endpoint.url"
_INVALID_TOKEN = '{"status":"invalid_token"}'


def _site(context, url):
    return Secured(context.own_unstarted(), users=(), mechanisms=(), jwks=url)


def _failure(site, token, authorization_id=None):
    """Returns the error message of a login, or None if it succeeds."""
    with Connection(site.port) as connection:
        try:
            sasl.login(connection, sasl.OAUTHBEARER, authorization_id, token, extensions={"traceId": "a=b"})
        except sasl.LoginError as error:
            expect_equal(error.code, sasl.AUTHENTICATION_FAILED, "the error code")
            return error.message
        connection.call("Metadata", 12, {"Topics": []})
    return None


def _uses_libcurl(broker):
    return "libcurl" in pathlib.Path(f"/proc/{broker.pid}/maps").read_text()


def _trusting(**truststore):
    options = "".join(f' ssl.truststore.{name}="{value}"' for name, value in truststore.items())
    return {_PREFIX + "sasl.jaas.config": f"{tokens.LOGIN_MODULE} required{options};"}


class _Provider(contextlib.AbstractContextManager):
    """Serves a key set on the loopback interface, with TLS if it has an identity."""

    def __init__(self, body, identity=None, client_ca=None):
        self.body, self.status, self.location, self.stalls = body, 200, None, False
        self.requests = 0
        self._closing = threading.Event()
        provider = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                provider._respond(self)

            def log_message(self, *_):
                pass

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if identity:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(identity.pem)
            if client_ca:
                tls.verify_mode = ssl.CERT_REQUIRED
                tls.load_verify_locations(client_ca.certificate)
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.url = f"{'https' if identity else 'http'}://127.0.0.1:{self._server.server_port}/keys"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def _respond(self, handler):
        redirect = self.location and handler.path.startswith("/keys")
        status, body, stalls = 302 if redirect else self.status, self.body.encode(), self.stalls
        self.requests += 1
        if stalls:
            self._closing.wait()
            return
        with contextlib.suppress(OSError):  # The broker closes the connection when a response is too large.
            handler.send_response(status)
            handler.send_header("Content-Length", str(len(body)))
            if redirect:
                handler.send_header("Location", self.location)
            handler.end_headers()
            handler.wfile.write(body)

    def await_load(self):
        """Returns when a broker that keeps loading has finished with the present response."""
        wanted = self.requests + 3
        await_that(lambda: self.requests >= wanted, "the broker has stopped loading the key set")

    def __exit__(self, *_):
        self._closing.set()
        self._server.shutdown()
        self._server.server_close()


@case(smoke=True)
def validates_tokens(context):
    """Every algorithm logs in, and no defective token does."""
    folder = context.folder("keys with spaces" if context.kind == "pelton" else "keys")
    keys = {name: tokens.SigningKey(folder, name, name) for name in ("RS256", "ES256", "ES384", "ES512", "EdDSA")}
    for name in ("RS384", "RS512", "PS256", "PS384", "PS512"):  # They share a key, because RSA keys are slow to create.
        keys[name] = copy.copy(keys["RS256"])
        keys[name].key_id = keys[name].algorithm = name
    site = _site(context, tokens.write_key_set(folder / "jwks.json", *keys.values())).start()
    for algorithm, key in keys.items():
        expect_equal(_failure(site, key.token("alice")), None, f"a login with {algorithm}")

    key, now = keys["RS256"], int(time.time())
    good = key.token("alice")
    header, _, signature = good.split(".")
    forged = tokens.encode(tokens.claims("admin"))
    symmetric = f"{tokens.encode({'alg': 'HS256', 'kid': key.key_id})}.{forged}"
    public_key = certificates.openssl("pkey", "-in", key.path, "-pubout")
    stranger = tokens.SigningKey(context.folder("stranger"), "ES256")
    defective = {
        "expired": key.token("alice", iat=now - 7200, exp=now - 3600),
        "not yet valid": key.token("alice", nbf=now + 1800),
        "no expiry": key.token("alice", exp=None),
        "no time of issue": key.token("alice", iat=None),
        "no subject": key.token(None),
        "blank scope": key.token("alice", scope=""),
        "wrong issuer": key.token("alice", iss="https://other.example"),
        "wrong audience": key.token("alice", aud=["web"]),
        "no audience": key.token("alice", aud=None),
        "changed claims": f"{header}.{forged}.{signature}",
        "alg none": f"{tokens.encode({'alg': 'none'})}.{forged}.",
        "HMAC with the public key": f"{symmetric}."
        + tokens.encode(hmac.digest(public_key.encode(), symmetric.encode(), "sha256")),
        "a key in the header": stranger.token("admin", header={"jwk": stranger.jwk()}),
        "unknown key": key.token("alice", header={"kid": "other"}),
        "critical extension": key.token("alice", header={"crit": ["x"], "x": 1}),
    }
    for name, token in defective.items():
        expect_equal(_failure(site, token), _INVALID_TOKEN, f"the error for a token with the defect '{name}'")
    expect_equal(_failure(site, keys["ES384"].token("alice", header={"kid": None})), None, "a login without a key id")
    expect_equal(_failure(site, good, "alice"), None, "a login with the subject as authorization id")
    expect("authorization id (admin)" in _failure(site, good, "admin"), "another authorization id is not reported")

    if context.kind == "pelton":
        expect(not _uses_libcurl(site.broker), "libcurl is loaded for a file URL")
        await_log(site.broker, "the token expired")
        site.broker.stop()
        expect(signature not in site.broker.log_file.read_text(), "the log contains a token")


@case()
def session_ends_with_the_token(context):
    """Re-authentication extends a session, and a request after its end closes the connection."""
    folder = context.folder("keys")
    key = tokens.SigningKey(folder)
    site = _site(context, tokens.write_key_set(folder / "jwks.json", key)).start()
    with Connection(site.port) as renewed, Connection(site.port) as expiring:
        lifetime = sasl.login(renewed, sasl.OAUTHBEARER, None, key.token("alice", 600))
        expect(0 < lifetime <= 600_000, f"the session lifetime is {lifetime} ms")
        sasl.login(expiring, sasl.OAUTHBEARER, None, key.token("alice", 2))

        def closed():
            try:
                expiring.call("Metadata", 12, {"Topics": []})
            except ConnectionError:
                return True
            return False

        await_that(closed, "the session outlives its token")
        lifetime = sasl.login(renewed, sasl.OAUTHBEARER, None, key.token("alice", 3600))
        expect(600_000 < lifetime <= 3_600_000, f"the lifetime after re-authentication is {lifetime} ms")
        renewed.call("Metadata", 12, {"Topics": []})


@case(brokers=("pelton",))
def rotates_keys_in_a_file(context):
    folder = context.folder("keys")
    old, new, path = tokens.SigningKey(folder, "old"), tokens.SigningKey(folder, "new"), folder / "jwks.json"
    site = _site(context, tokens.write_key_set(path, old)).start()
    tokens.write_key_set(path, old, new)
    expect_equal(_failure(site, new.token("alice")), None, "the first login with a new key")
    path.unlink()
    await_log(site.broker, "The previous keys stay in use")
    token = old.token("alice")
    expect_equal(_failure(site, token), None, "a login while the file is missing")
    tokens.write_key_set(path, new)
    await_that(lambda: _failure(site, token), "a removed key stays valid")


@case(brokers=("pelton",))
def rotates_keys_over_https(context):
    """An unknown key triggers a download, and shutdown does not wait for a server that never responds."""
    folder = context.folder("keys")
    authority = certificates.Authority(folder)
    old, new = tokens.SigningKey(folder, "old"), tokens.SigningKey(folder, "new")
    with _Provider(tokens.key_set(old), authority.issue("provider")) as provider:
        provider.location = "/moved"
        site = _site(context, provider.url).start(_trusting(location=authority.certificate))
        await_log(site.broker, "Loaded the key set")
        expect_equal(_failure(site, old.token("alice")), None, "a login with the first key")
        expect(_uses_libcurl(site.broker), "libcurl is not in the broker's memory map")
        provider.body = tokens.key_set(new)
        expect_equal(_failure(site, new.token("alice")), None, "the first login with a new key")

        # The connection closes while its login waits for the download.
        provider.stalls, before = True, provider.requests
        with Connection(site.port) as waiting:
            waiting.call("SaslHandshake", 1, {"Mechanism": sasl.OAUTHBEARER})
            waiting.send("SaslAuthenticate", 2, {"AuthBytes": sasl.bearer_message(old.token("alice"))})
            await_that(lambda: provider.requests > before, "a removed key triggers no download")
        expect_equal(_failure(site, new.token("alice")), None, "a login during a stalled download")
        site.broker.stop()


@case(brokers=("pelton",))
def downloads_use_a_renewed_truststore(context):
    folder = context.folder("keys")
    former, authority = certificates.Authority(folder, "former"), certificates.Authority(folder)
    key = tokens.SigningKey(folder)
    with _Provider(tokens.key_set(key), authority.issue("provider")) as provider:
        site = _site(context, provider.url).start(_trusting(location=former.certificate))
        await_log(site.broker, "Cannot load the key set")
        former.certificate.write_text(authority.certificate.read_text())
        await_log(site.broker, "is available again")
        expect_equal(_failure(site, key.token("alice")), None, "a login")


@case(brokers=("pelton",))
def keeps_keys_when_downloads_fail(context):
    folder = context.folder("keys")
    authority = certificates.Authority(folder)
    old, new = tokens.SigningKey(folder, "old"), tokens.SigningKey(folder, "new")
    both, token = tokens.key_set(old, new), old.token("alice")
    with _Provider(both, authority.issue("provider")) as provider, _Provider(tokens.key_set(new)) as plain:
        provider.status = 503
        quick = {f"sasl.oauthbearer.jwks.endpoint.{name}.ms": 100 for name in ("refresh", "retry.backoff.max")}
        trust = _trusting(location=authority.truststore, password=certificates.PASSWORD)
        site = _site(context, provider.url + "?key=query-secret").start(quick | trust)
        await_log(site.broker, "HTTP status 503")
        expect_equal(_failure(site, token), _INVALID_TOKEN, "a login before the first download")
        provider.status = 200
        await_log(site.broker, "is available again")

        without_old = tokens.key_set(new)
        for failure in (
            {"status": 500, "body": without_old},
            {"status": 200, "body": "<html>"},
            {"body": without_old + " " * 2**20},
            {"location": plain.url},
            {"location": tokens.write_key_set(folder / "jwks.json", new)},
        ):
            vars(provider).update(failure)
            provider.await_load()
            expect_equal(_failure(site, token), None, f"a login after the response {str(failure)[:60]}")
        expect_equal(plain.requests, 0, "requests that followed a redirect to http")

        vars(provider).update(location=None, body=without_old)
        await_that(lambda: _failure(site, token), "the periodic download does not remove a key")
        expect("query-secret" not in site.broker.log_file.read_text(), "the log contains the URL's query")


@case(brokers=("pelton",))
def verifies_the_key_server(context):
    folder = context.folder("keys")
    authority, foreign = certificates.Authority(folder), certificates.Authority(folder, "foreign")
    key = tokens.SigningKey(folder)
    trust = _trusting(certificates=authority.certificate.read_text().replace("\n", " "))
    for identity, settings, message in (
        (authority.issue("unknown"), {}, "certificate problem"),
        (foreign.issue("stranger"), trust, "certificate problem"),
        (authority.issue("misnamed", addresses="DNS:other.example"), trust, "subject name"),
    ):
        with _Provider(tokens.key_set(key), identity) as provider:
            site = _site(context, provider.url).start(settings)
            await_log(site.broker, "Cannot load the key set", message)
            expect_equal(provider.requests, 0, f"requests to the server {identity.name}")
            site.broker.stop()
    with _Provider(tokens.key_set(key)) as provider:
        site = _site(context, provider.url).start()
        await_log(site.broker, "without TLS", "Loaded the key set")
        expect_equal(_failure(site, key.token("alice")), None, "a login with keys from an http URL")


def _start_with_options(context, url, options, settings=None):
    site = _site(context, url)
    return site.broker.start(site.settings | (settings or {}), environment={"KAFKA_OPTS": options})


@case(brokers=("pelton",))
def downloads_through_a_proxy(context):
    keys = tokens.key_set(tokens.SigningKey(context.folder("keys"), "a", "ES256"))
    with revocation.Publisher() as proxy, _Provider(keys) as provider:
        proxy.documents[provider.url] = keys.encode()
        options = f"-Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort={proxy.port}"
        # Loopback addresses bypass the proxy unless the list of exceptions is empty.
        for more, wanted in (("-Dhttp.nonProxyHosts=", (1, 0)), ("-Dhttp.nonProxyHosts=*.invalid", (1, 1))):
            broker = _start_with_options(context, provider.url.replace("//", "//u:url-secret@"), f"{options} {more}")
            await_log(broker, "Loaded the key set", "are not sent to the server")
            broker.stop()
            expect_equal((len(proxy.requests), provider.requests), wanted, f"proxied and direct requests with {more}")
            expect("url-secret" not in broker.log_file.read_text(), "the log contains the URL's password")
        options = f"-Dhttps.proxyHost=127.0.0.1 -Dhttps.proxyPort={proxy.port} -Dhttp.nonProxyHosts="
        # The proxy rejects CONNECT with status 501.
        await_log(_start_with_options(context, provider.url.replace("http", "https"), options), "response 501")


@case(brokers=("pelton",))
def uses_the_stores_and_revocation_lists_of_the_jvm(context):
    folder = context.folder("keys")
    authority, keys = certificates.Authority(folder), tokens.key_set(tokens.SigningKey(folder, "a", "ES256"))
    server, file = revocation.issue(authority, "provider"), folder / "lists.pem"
    options = f"-Djavax.net.ssl.trustStore={authority.certificate} -Dcom.sun.net.ssl.checkRevocation=true"
    keystore = f'ssl.keystore.location="{authority.issue("broker").pkcs12}"'
    keystore += f' ssl.keystore.password="{certificates.PASSWORD}"'
    settings = {
        _PREFIX + "sasl.jaas.config": f"{tokens.LOGIN_MODULE} required {keystore};",
        "pelton.ssl.crl.location": file,
    }
    file.write_text(revocation.crl(authority, server))
    with _Provider(keys, server, client_ca=authority) as provider:
        broker = _start_with_options(context, provider.url, options, settings)
        await_log(broker, "Cannot load the key set", "certificate revoked")
        file.write_text(revocation.crl(authority))
        await_log(broker, "Loaded the key set")


@case(brokers=("pelton",))
def checks_settings_at_startup(context):
    folder = context.folder("keys")
    key = tokens.SigningKey(folder)
    site = _site(context, tokens.write_key_set(folder / "jwks.json", key))
    handler = _PREFIX + "sasl.server.callback.handler.class"
    issuer, audience = "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected.audience"
    https = f"https://127.0.0.1:{site.port}/keys"
    for changes, message in (
        ({_URL: None, handler: None}, "unsigned tokens"),
        ({handler: "com.example.Handler"}, "com.example.Handler"),
        ({"sasl.oauthbearer.jwt.validator.class": "com.example.Validator"}, "com.example.Validator"),
        ({issuer: None}, "allow.unverified.issuer"),
        ({audience: None}, "allow.unverified.audience"),
        ({_URL: (folder / "missing").as_uri()}, "does not exist"),
        ({_URL: key.path.as_uri()}, "not a valid JSON object"),
        ({_URL: https.replace("https", "ftp")}, "must start with"),
        ({_URL: "https://user:url-secret@/keys"}, "has no host"),
        ({_URL: https} | _trusting(location=folder / "missing"), "truststore"),
    ):
        site.broker.overrides = {name: value for name, value in (site.settings | changes).items() if value is not None}
        result = processes.run(site.broker.command(), timeout=60, check=False)
        expect(result.returncode == 2 and message in result.stderr, f"with {changes}: {result}")
        expect("url-secret" not in result.stderr, "the message contains a password")

    site.broker.overrides = {}
    del site.settings[issuer], site.settings[audience]
    unverified = {f"sasl.oauthbearer.allow.unverified.{claim}": "true" for claim in ("issuer", "audience")}
    site.start(unverified | {_PREFIX + "sasl.oauthbearer.sub.claim.name": "email"})
    await_log(site.broker, "tokens of any issuer", "tokens of any audience")
    token = key.token("1234", iss=None, aud="web", email="ann@example.com")
    expect_equal(_failure(site, token, "ann@example.com"), None, "a login without issuer and audience checks")
