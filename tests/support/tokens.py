"""Signing keys, JSON Web Key Sets and JSON Web Tokens for OAUTHBEARER tests, created with the openssl command."""

import base64
import json
import os
import pathlib
import subprocess
import time

ISSUER = "https://issuer.example"
AUDIENCE = "kafka"
LOGIN_MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
VALIDATOR = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"

# The curve of each ECDSA algorithm, and the size of its coordinates in bytes.
_CURVES = {"ES256": ("P-256", 32), "ES384": ("P-384", 48), "ES512": ("P-521", 66)}


def encode(data):
    """Returns the base64url encoding of bytes, or of any other value's JSON."""
    raw = data if isinstance(data, bytes) else json.dumps(data, separators=(",", ":")).encode()
    return base64.urlsafe_b64encode(raw).rstrip(b"=").decode()


def claims(subject, lifetime=3600, **overrides):
    """Returns valid claims for `settings`. An override of None removes a claim."""
    now = int(time.time())
    merged = {"sub": subject, "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + lifetime, **overrides}
    return {name: value for name, value in merged.items() if value is not None}


class SigningKey:
    """A new private key for one algorithm: RS256 to RS512, PS256 to PS512, ES256 to ES512, or EdDSA."""

    def __init__(self, folder, key_id="key-1", algorithm="ES256"):
        self.key_id = key_id
        self.algorithm = algorithm
        self.path = pathlib.Path(folder) / f"{key_id}.signing-key"
        if algorithm in _CURVES:
            kind = ("EC", "-pkeyopt", f"ec_paramgen_curve:{_CURVES[algorithm][0]}")
        else:
            kind = ("ED25519",) if algorithm == "EdDSA" else ("RSA", "-pkeyopt", "rsa_keygen_bits:2048")
        _openssl("genpkey", "-algorithm", *kind, "-out", self.path)

    def jwk(self):
        """Returns the public key as a JSON Web Key."""
        common = {"kid": self.key_id, "alg": self.algorithm, "use": "sig"}
        # The last field of a SubjectPublicKeyInfo is a bit string, whose first byte counts its padding bits.
        public = _der_fields(_openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER"))[-1][1:]
        if self.algorithm in _CURVES:
            curve, size = _CURVES[self.algorithm]
            return {**common, "kty": "EC", "crv": curve, "x": encode(public[1:-size]), "y": encode(public[-size:])}
        if self.algorithm == "EdDSA":
            return {**common, "kty": "OKP", "crv": "Ed25519", "x": encode(public)}
        modulus, exponent = _der_fields(public)
        return {**common, "kty": "RSA", "n": encode(modulus.lstrip(b"\0")), "e": encode(exponent)}

    def token(self, subject, lifetime=3600, header=None, **overrides):
        """Returns a signed token. `header` is merged into its header, and `overrides` into its claims."""
        merged = {"alg": self.algorithm, "kid": self.key_id, "typ": "JWT", **(header or {})}
        fields = {name: value for name, value in merged.items() if value is not None}
        signed = f"{encode(fields)}.{encode(claims(subject, lifetime, **overrides))}"
        return f"{signed}.{encode(self.sign(signed.encode()))}"

    def sign(self, data):
        """Returns the JWS signature of the bytes."""
        if self.algorithm == "EdDSA":
            message = self.path.with_suffix(".message")  # openssl cannot sign a pipe with EdDSA.
            message.write_bytes(data)
            return _openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", message)
        pss = ("-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest")
        padding = pss if self.algorithm.startswith("PS") else ()
        signature = _openssl("dgst", f"-sha{self.algorithm[2:]}", "-sign", self.path, *padding, data=data)
        if self.algorithm not in _CURVES:
            return signature
        size = _CURVES[self.algorithm][1]
        return b"".join(number.lstrip(b"\0").rjust(size, b"\0") for number in _der_fields(signature))


def key_set(*keys):
    """Returns the text of a JSON Web Key Set."""
    return json.dumps({"keys": [key.jwk() for key in keys]})


def write_key_set(path, *keys):
    """Replaces the file atomically, and returns its URL."""
    path = pathlib.Path(path).resolve()
    temporary = path.with_suffix(".new")
    temporary.write_text(key_set(*keys))
    os.replace(temporary, path)
    return path.as_uri()


def settings(listener, url):
    """Returns the broker settings with which a listener validates these tokens. They do not enable the mechanism."""
    prefix = f"listener.name.{listener.lower()}.oauthbearer."
    return {
        prefix + "sasl.jaas.config": f"{LOGIN_MODULE} required;",
        prefix + "sasl.server.callback.handler.class": VALIDATOR,
        "sasl.oauthbearer.jwks.endpoint.url": url,
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
    }


def initial_response(token, authzid="", **extensions):
    """Returns the client's first SASL message (RFC 7628)."""
    pairs = "".join(f"{name}={value}\x01" for name, value in {"auth": f"Bearer {token}", **extensions}.items())
    return f"n,{'a=' + authzid if authzid else ''},\x01{pairs}\x01".encode()


def _openssl(*arguments, data=b""):
    return subprocess.run(["openssl", *map(str, arguments)], input=data, capture_output=True, check=True).stdout


def _der_split(data):
    """Returns the content of the first DER value, and the bytes after it."""
    size, start = data[1], 2
    if size & 0x80:
        start += size & 0x7F
        size = int.from_bytes(data[2:start], "big")
    return data[start : start + size], data[start + size :]


def _der_fields(sequence):
    rest, fields = _der_split(sequence)[0], []
    while rest:
        field, rest = _der_split(rest)
        fields.append(field)
    return fields
