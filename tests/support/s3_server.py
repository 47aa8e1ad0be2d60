"""A real S3 server for tests: versitygw, built once into the cache."""

import socket

from tests.e2e.case import await_that, expect
from tests.support import cache, processes, toolchains

BUCKET, ACCESS_KEY, SECRET_KEY = "segments", "TESTACCESSKEY", "test/secret+key"
_PACKAGE = "github.com/versity/versitygw/cmd/versitygw@v1.8.0"


def program():
    """Returns the path of versitygw. The first call builds it, which takes several CPU minutes."""

    def build(folder):
        environment = toolchains.go_environment() | {"GOBIN": str(folder), "CGO_ENABLED": "0"}
        cache.fetch([toolchains.go(), "install", "-ldflags=-s -w", _PACKAGE], folder, 3600, env=environment)

    return cache.entry("versitygw", [_PACKAGE], build) / "versitygw"


def bucket_settings(url):
    return {"rsm.config.storage.s3.bucket.name": BUCKET, "rsm.config.storage.s3.endpoint.url": url}


def key_settings(secret=SECRET_KEY):
    return {"rsm.config.storage.aws.access.key.id": ACCESS_KEY, "rsm.config.storage.aws.secret.access.key": secret}


class S3Server:
    """Serves the directory `bucket`, with TLS if it has an identity. Pass it to context.adopt()."""

    def __init__(self, work_dir, identity=None, host=processes.LOOPBACK):
        self.work_dir, self.host = work_dir, host
        self.bucket = work_dir / "buckets" / BUCKET
        self.bucket.mkdir(parents=True)
        self.port = processes.free_port()
        self.url = f"{'https' if identity else 'http'}://{host}:{self.port}"
        self._tls = ["--cert", identity.certificate, "--key", identity.key] if identity else []
        self._log = work_dir / "versitygw.log"
        self._process = None

    def settings(self):
        return bucket_settings(self.url) | key_settings() | {"rsm.config.storage.s3.region": "us-east-1"}

    def start(self):
        options = ["--port", f"{self.host}:{self.port}", "--access", ACCESS_KEY, "--secret", SECRET_KEY, "--keep-alive"]
        with open(self._log, "ab") as log:
            command = [program(), *options, *self._tls, "posix", self.bucket.parent]
            self._process = processes.spawn(command, stdout=log, stderr=log, env={})
        await_that(self._listens, "versitygw does not listen")
        return self

    def close(self):
        if self._process:
            self._process.kill()
            self._process.wait()

    def log_tail(self):
        return "--- versitygw log\n" + self._log.read_text(errors="replace")[-3000:]

    def _listens(self):
        expect(self._process.poll() is None, "versitygw has exited")
        with socket.socket() as probe:
            return probe.connect_ex((self.host, self.port)) == 0
