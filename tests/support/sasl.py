"""SASL logins on a raw Connection, written from RFC 4616, RFC 5802 and RFC 7628 and independent of the broker."""

import base64
import functools
import hashlib
import hmac
import secrets
import struct

from tests.support import wire

PLAIN, SCRAM_256, SCRAM_512, OAUTHBEARER = "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"
SCRAM_DIGESTS = {SCRAM_256: "sha256", SCRAM_512: "sha512"}
# These are the numbers of the mechanisms in AlterUserScramCredentials.
SCRAM_TYPES = {SCRAM_256: 1, SCRAM_512: 2}
AUTHENTICATION_FAILED = 58


class LoginError(Exception):
    """The broker rejected the handshake or the credentials. `response` is its whole response."""

    def __init__(self, response):
        super().__init__(response)
        self.response = response
        self.code = response["ErrorCode"]
        self.message = response.get("ErrorMessage")


def login(connection, mechanism, user, secret, *, version=2, extensions=None):
    """Authenticates or re-authenticates a connection, and returns the session lifetime in milliseconds.

    `secret` is a password or a token. `version` is that of SaslAuthenticate. With None, the login uses SaslHandshake v0
    and raw frames, and the broker reports a failure by closing the connection.
    """
    _checked(connection.call("SaslHandshake", 0 if version is None else 1, {"Mechanism": mechanism}))
    last = {}

    def exchange(message):
        if version is None:
            connection.socket.sendall(struct.pack(">i", len(message)) + message)
            return wire.receive(connection.socket)
        last.update(_checked(connection.call("SaslAuthenticate", version, {"AuthBytes": message})))
        return last["AuthBytes"]

    if mechanism == PLAIN:
        exchange(f"\0{user}\0{secret}".encode())
    elif mechanism == OAUTHBEARER:
        # A non-empty response describes an error. The broker fails the login after the client acknowledges it.
        if problem := exchange(bearer_message(secret, user, extensions)):
            exchange(b"\x01")
            raise AssertionError(f"the broker accepted a login after reporting {problem!r}")
    else:
        scram = Scram(mechanism, user, secret, extensions=extensions)
        scram.verify(exchange(scram.final_message(exchange(scram.first_message()))))
    return last.get("SessionLifetimeMs", 0)


def bearer_message(token, authorization_id=None, extensions=None):
    pairs = "".join(f"{key}={value}\x01" for key, value in ({"auth": f"Bearer {token}"} | (extensions or {})).items())
    identity = f"a={_escaped(authorization_id)}" if authorization_id else ""
    return f"n,{identity},\x01{pairs}\x01".encode()


@functools.lru_cache
def salted_password(mechanism, password, salt, iterations):
    return hashlib.pbkdf2_hmac(SCRAM_DIGESTS[mechanism], password.encode(), salt, iterations)


class Scram:
    """The client's messages of one SCRAM exchange."""

    def __init__(self, mechanism, user, password, nonce=None, extensions=None):
        self._mechanism, self._password = mechanism, password
        self._nonce = nonce or secrets.token_hex(16)
        pairs = "".join(f",{key}={value}" for key, value in (extensions or {}).items())
        self._first_bare = f"n={_escaped(user)},r={self._nonce}{pairs}".encode()
        self._server_signature = b""

    def first_message(self):
        return b"n,," + self._first_bare

    def final_message(self, server_first):
        fields = dict(field.split("=", 1) for field in server_first.decode().split(","))
        if not fields["r"].startswith(self._nonce):
            raise AssertionError(f"the broker's nonce does not extend the client's: {server_first!r}")
        digest = SCRAM_DIGESTS[self._mechanism]
        salted = salted_password(self._mechanism, self._password, base64.b64decode(fields["s"]), int(fields["i"]))
        without_proof = f"c=biws,r={fields['r']}".encode()
        transcript = b",".join([self._first_bare, server_first, without_proof])
        client_key = hmac.digest(salted, b"Client Key", digest)
        signature = hmac.digest(hashlib.new(digest, client_key).digest(), transcript, digest)
        self._server_signature = hmac.digest(hmac.digest(salted, b"Server Key", digest), transcript, digest)
        proof = bytes(left ^ right for left, right in zip(client_key, signature, strict=True))
        return without_proof + b",p=" + base64.b64encode(proof)

    def verify(self, server_final):
        if server_final != b"v=" + base64.b64encode(self._server_signature):
            raise AssertionError(f"the broker's signature is wrong: {server_final!r}")


def _escaped(name):
    return name.replace("=", "=3D").replace(",", "=2C")


def _checked(response):
    if response["ErrorCode"] != 0:
        raise LoginError(response)
    return response
