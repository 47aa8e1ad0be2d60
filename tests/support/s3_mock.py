"""A mock of S3 and of the services that issue credentials, on loopback. It verifies signatures and injects faults."""

import base64
import collections
import dataclasses
import hashlib
import hmac
import http.server
import json
import os
import re
import threading
import time
import urllib.parse
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from tests.support import s3_server

_ROLES = "/latest/meta-data/iam/security-credentials/"
_TOKEN_START = "a/b+c= &"  # These characters need encoding in a URL or in XML.


@dataclasses.dataclass
class Reply:
    status: int = 200
    body: bytes = b""
    headers: dict = dataclasses.field(default_factory=dict)
    sent: float = 1  # After this fraction of the body the connection closes. With 0, not even the status is sent.
    stalls: bool = False  # The connection stays open instead, until the client closes it.


def error(status, code, headers=None, quoted=s3_server.ACCESS_KEY):
    """Real servers also quote the credentials of a request in their messages."""
    text = f"<Error><Code>{code}</Code><Message>a reason about {quoted}</Message></Error>"
    return Reply(status, text.encode(), headers or {})


class S3Mock:
    """Pass it to context.adopt(). The kinds of requests are put, get, range, delete, list, credentials,
    owner (the record of a single node), and create, part, complete and abort. It also responds as an HTTP proxy.

    `faults[kind]` lists what happens to the next requests. A Reply is sent without any effect of the request, and a
    dict replaces fields of the correct Reply."""

    def __init__(self, work_dir):
        self.work_dir = work_dir
        self.objects = {}
        self.uploads = {}  # These are the parts of each multipart upload.
        self.max_body = 1 << 30
        self.encryption = {}  # A new object needs exactly these headers, and other requests must have none of them.
        self.proxy_login = None
        self.faults = collections.defaultdict(list)
        self.requests = collections.Counter()
        self.identity_token = "identity+token/1"
        self.lifetime_seconds = 3600
        self.keys = {s3_server.ACCESS_KEY: None}  # The values are the session tokens.
        self.last_key = None
        self._lock = threading.Lock()
        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), _Handler)
        self._server.mock = self
        self._server.socket.listen(128)
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def environment(self):
        """Hides the inherited AWS variables and home directory, and points every default endpoint at this mock."""
        endpoints = ("AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS", "AWS_EC2_METADATA_SERVICE_ENDPOINT")
        cleared = {name: "" for name in os.environ if name.startswith("AWS_")}
        return cleared | dict.fromkeys(endpoints, self.url) | {"HOME": str(self.work_dir)}

    def close(self):
        self._server.shutdown()
        self._server.server_close()

    def log_tail(self):
        return f"--- requests to the S3 mock: {dict(self.requests)}"

    def respond(self, request, body):
        request.path = re.sub(r"^http://[^/]+", "", request.path)
        if (login := request.headers["Proxy-Authorization"]) != self.proxy_login:
            return Reply(407, f"<html><title>{login} is wrong</title>".encode())
        kind = _kind(request)
        with self._lock:
            self.requests[kind] += 1
            fault = self.faults[kind].pop(0) if self.faults[kind] else {}
            if isinstance(fault, Reply):
                return fault
            reply = self._credentials(request, body) if kind == "credentials" else self._s3(kind, request, body)
            return dataclasses.replace(reply, **fault)

    def _s3(self, kind, request, body):
        path, _, query = request.path.partition("?")
        path, query = urllib.parse.unquote(path), dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        if refusal := self._authenticate(request, path, query):
            return refusal
        key = path.removeprefix(f"/{s3_server.BUCKET}/")
        if kind == "owner":
            kind = request.command.lower()
        encryption = {name: value for name, value in request.headers.items() if "encryption" in name}
        if encryption != (self.encryption if kind in ("put", "create") else {}):
            return error(403, "AccessDenied")
        if len(body) > self.max_body:
            return error(400, "EntityTooLarge")
        if kind in ("create", "part", "complete", "abort"):
            return self._multipart(kind, request, key, query, body)
        if kind == "list":
            return self._list(query["prefix"], query.get("continuation-token"))
        if kind == "put":
            return _store(self.objects, key, request, body)
        if kind == "delete":
            self.objects.pop(key, None)
            return Reply(204)
        if (data := self.objects.get(key)) is None:
            return error(404, "NoSuchKey")
        if kind == "get":
            return Reply(body=data)
        first, last = map(int, re.findall(r"\d+", request.headers["Range"]))
        if not (part := data[first : last + 1]):
            return error(416, "InvalidRange")
        return Reply(206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(data)}"})

    def _multipart(self, kind, request, key, query, body):
        if kind == "create":
            upload = f"{_TOKEN_START}{self.requests[kind]}"
            self.uploads[upload] = {}
            text = _elements({"UploadId": upload})
            return Reply(body=f"<InitiateMultipartUploadResult>{text}</InitiateMultipartUploadResult>".encode())
        if (parts := self.uploads.get(query["uploadId"])) is None:
            return error(404, "NoSuchUpload")
        if kind == "part":
            return _store(parts, query["partNumber"], request, body)
        del self.uploads[query["uploadId"]]
        if kind == "abort":
            return Reply(204)
        listed = [(part.findtext("{*}PartNumber"), part.findtext("{*}ETag")) for part in ElementTree.fromstring(body)]
        if listed != [(number, _etag(data)) for number, data in parts.items()]:
            return error(400, "InvalidPart")
        self.objects[key] = b"".join(parts.values())
        return Reply(body=b' \n<?xml version="1.0"?><CompleteMultipartUploadResult/>')

    def _authenticate(self, request, path, query):
        headers = request.headers
        form = r"AWS4-HMAC-SHA256 Credential=(\w+)/(\S+), SignedHeaders=(\S+), Signature=(\w+)"
        access_key, scope, names, signature = re.fullmatch(form, headers["Authorization"]).groups()
        if self.keys.get(access_key, "") != headers["x-amz-security-token"]:
            return error(400, "ExpiredToken", quoted=access_key)
        encoded = urllib.parse.urlencode(sorted(query.items()), quote_via=urllib.parse.quote)
        signed = "".join(f"{name}:{headers[name]}\n" for name in sorted(names.split(";")))
        lines = [request.command, urllib.parse.quote(path), encoded, signed, names, headers["x-amz-content-sha256"]]
        digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
        key = f"AWS4{s3_server.SECRET_KEY}".encode()
        for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{headers['x-amz-date']}\n{scope}\n{digest}"):
            key = hmac.digest(key, part.encode(), "sha256")
        self.last_key = access_key
        return None if key.hex() == signature else error(403, "SignatureDoesNotMatch")

    def _list(self, prefix, token):
        """The first page is empty, and each later one has up to two keys."""
        after = (token or "").removeprefix(_TOKEN_START)
        keys = sorted(key for key in self.objects if key.startswith(prefix) and key > after)
        page = keys[:2] if token else []
        text = f"<IsTruncated>{str(page != keys).lower()}</IsTruncated>"
        if page != keys:
            text += f"<NextContinuationToken>{escape(_TOKEN_START + max(page, default=''))}</NextContinuationToken>"
        for key in page:
            fields = {"Key": key, "Size": str(len(self.objects[key])), "LastModified": _timestamp(0)}
            text += f"<Contents>{_elements(fields)}</Contents>"
        return Reply(body=f"<ListBucketResult>{text}</ListBucketResult>".encode())

    def _credentials(self, request, body):
        headers, form = request.headers, dict(urllib.parse.parse_qsl(body.decode()))
        if (request.command, request.path) == ("PUT", "/latest/api/token"):
            return Reply(body=self.identity_token.encode())
        proofs = {
            "/": form.get("Action") == "AssumeRoleWithWebIdentity" and form["RoleArn"] and form["WebIdentityToken"],
            "/container": headers["Authorization"],
        } | dict.fromkeys((_ROLES, _ROLES + "broker"), headers["x-aws-ec2-metadata-token"])
        if proofs.get(request.path) != self.identity_token:
            refusal = error(400, "InvalidIdentityToken", quoted=proofs.get(request.path))
            return Reply(400, b"<ErrorResponse>%s</ErrorResponse>" % refusal.body)
        if request.path == _ROLES:
            return Reply(body=b"broker")
        key = f"{s3_server.ACCESS_KEY}{self.requests['credentials']}"
        self.keys[key] = f"session/{key}="
        expiration = _timestamp(self.lifetime_seconds)
        fields = {"AccessKeyId": key, "SecretAccessKey": s3_server.SECRET_KEY, "Expiration": expiration}
        if not form:
            return Reply(body=json.dumps(fields | {"Token": self.keys[key]}).encode())
        text = _elements(fields | {"SessionToken": self.keys[key]})
        for name in ("Credentials", "AssumeRoleWithWebIdentityResult", "AssumeRoleWithWebIdentityResponse"):
            text = f"<{name}>{text}</{name}>"
        return Reply(body=text.encode())


def _kind(request):
    path, _, query = request.path.partition("?")
    if not path.startswith(f"/{s3_server.BUCKET}"):
        return "credentials"
    if "pelton-owner/" in path:
        return "owner"
    if "uploadId=" in query:
        return {"PUT": "part", "POST": "complete", "DELETE": "abort"}[request.command]
    if query:
        return "create" if request.command == "POST" else "list"
    return "range" if "Range" in request.headers else request.command.lower()


def _etag(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


def _store(target, key, request, body):
    if base64.b64decode(request.headers["Content-MD5"]) != hashlib.md5(body).digest():
        return error(400, "BadDigest")
    target[key] = body
    return Reply(headers={"ETag": _etag(body)})


def _timestamp(seconds_ahead):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(time.time() + seconds_ahead))


def _elements(fields):
    return "".join(f"<{name}>{escape(text)}</{name}>" for name, text in fields.items())


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        reply = self.server.mock.respond(self, self.rfile.read(int(self.headers.get("Content-Length", 0))))
        headers = {"Content-Length": len(reply.body)} | reply.headers
        self.close_connection = reply.sent < 1
        if reply.sent:
            self.send_response_only(reply.status)
            for name, value in headers.items():
                if value is not None:
                    self.send_header(name, value)
            self.end_headers()
            self.wfile.write(reply.body[: int(len(reply.body) * reply.sent)])
        if reply.stalls:
            self.rfile.read()

    do_PUT = do_POST = do_DELETE = do_GET

    def handle(self):
        try:
            super().handle()
        except ConnectionError:  # The client has abandoned a response.
            return
