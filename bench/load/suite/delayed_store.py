"""A minimal S3 server that delays every request, and the raw download from it.

Objects move with sendfile and splice, and the server checks neither signatures nor digests. A real server would take
most of a small machine's CPU time, and so hide the cost of the broker."""

import concurrent.futures
import contextlib
import fcntl
import http.client
import http.server
import multiprocessing
import os
import pathlib
import threading
import time
import urllib.parse
from typing import Any

DELAY_MS = 30
# These are Pelton's defaults for one reader. Apache Kafka and the raw download get the same values.
RANGE_BYTES, PARALLEL = 4 << 20, 10
_BUFFER_BYTES = 1 << 20


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, bucket: pathlib.Path, delay_ms: int) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.bucket, self.delay_ms = bucket, delay_ms
        self.sent: Any = multiprocessing.Value("q", 0)


class _Handler(http.server.BaseHTTPRequestHandler):
    server: _Server
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # A broker cancels the transfers of a deleted topic.
            super().handle()

    def do_GET(self) -> None:
        if query := urllib.parse.parse_qs(self.path.partition("?")[2]):
            self._respond(200, self._listing(query.get("prefix", [""])[0]))
            return
        if not self._file().exists():
            self._respond(404, "<Error><Code>NoSuchKey</Code></Error>")
            return
        with self._file().open("rb") as file:
            size, wanted = os.fstat(file.fileno()).st_size, self.headers["Range"]
            first, last = map(int, wanted.removeprefix("bytes=").split("-")) if wanted else (0, size)
            length = min(last + 1, size) - first
            headers = {"Content-Length": length, "Content-Range": f"bytes {first}-{first + length - 1}/{size}"}
            self._respond(206 if wanted else 200, headers=headers)
            with self.server.sent.get_lock():
                self.server.sent.value += length
            if length:
                self.connection.sendfile(file, first, length)

    def do_PUT(self) -> None:
        path, left = self._file(), int(self.headers["Content-Length"])
        path.parent.mkdir(parents=True, exist_ok=True)
        # As in S3, a reader gets the whole old object or the whole new one.
        partial = self.server.bucket.with_name(f"upload-{threading.get_ident()}")
        source, sink = os.pipe()
        with partial.open("wb", buffering=0) as file, open(source, "rb"), open(sink, "wb"):
            fcntl.fcntl(sink, fcntl.F_SETPIPE_SZ, _BUFFER_BYTES)
            left -= file.write(self.rfile.read1(min(left, _BUFFER_BYTES)))  # This empties the read buffer.
            while left:
                piped = os.splice(self.connection.fileno(), sink, min(left, _BUFFER_BYTES))
                if not piped:
                    raise ConnectionAbortedError
                left -= piped
                while piped:
                    piped -= os.splice(source, file.fileno(), piped)
        partial.replace(path)
        self._respond(200, headers={"ETag": '"0"'})

    def do_DELETE(self) -> None:
        self._file().unlink(missing_ok=True)
        self._respond(204)

    def _file(self) -> pathlib.Path:
        path = (self.server.bucket.parent / urllib.parse.unquote(self.path[1:])).resolve()
        if not path.is_relative_to(self.server.bucket):
            raise ValueError(f"{self.path} is outside the bucket")
        return path

    def _listing(self, prefix: str) -> str:
        rows = ""
        for path in self.server.bucket.glob("*/*/*"):
            if (key := str(path.relative_to(self.server.bucket))).startswith(prefix):
                with contextlib.suppress(FileNotFoundError):
                    status = path.stat()
                    modified = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(status.st_mtime))
                    rows += f"<Contents><Key>{key}</Key><Size>{status.st_size}</Size>"
                    rows += f"<LastModified>{modified}</LastModified></Contents>"
        return f"<ListBucketResult><IsTruncated>false</IsTruncated>{rows}</ListBucketResult>"

    def _respond(self, status: int, body: str = "", headers: dict[str, Any] | None = None) -> None:
        time.sleep(self.server.delay_ms / 1e3)
        self.send_response_only(status)
        for name, value in ({"Content-Length": len(body)} | (headers or {})).items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body.encode())


class DelayedStore:
    """Serves a new directory as a bucket. It has its own process, so it shares no interpreter lock with a client."""

    def __init__(self, bucket: pathlib.Path, delay_ms: int = DELAY_MS) -> None:
        bucket.mkdir()
        self.bucket = bucket.resolve()
        with _Server(self.bucket, delay_ms) as server:
            self._port, self._sent = server.server_port, server.sent
            self._process = multiprocessing.get_context("fork").Process(target=server.serve_forever, daemon=True)
            self._process.start()

    def close(self) -> None:
        self._process.kill()
        self._process.join()

    def settings(self) -> dict[str, str]:
        return {
            "rsm.config.storage.s3.endpoint.url": f"http://127.0.0.1:{self._port}",
            "rsm.config.storage.s3.bucket.name": self.bucket.name,
            "rsm.config.storage.aws.access.key.id": "unchecked",
            "rsm.config.storage.aws.secret.access.key": "unchecked",
        }

    def sent_bytes(self) -> int:
        return int(self._sent.value)

    def cpu_seconds(self) -> float:
        assert self._process.pid is not None
        return time.clock_gettime(~self._process.pid << 3 | 2)  # This is the id that clock_getcpuclockid(3) returns.

    def download(self, objects: list[pathlib.Path]) -> int:
        """Reads the objects into memory in parallel ranges and discards them. Returns the number of bytes."""
        ranges = iter([(path, first) for path in objects for first in range(0, path.stat().st_size, RANGE_BYTES)])

        def work(_: int) -> int:
            buffer, total = bytearray(_BUFFER_BYTES), 0
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._port, timeout=60)) as connection:
                for path, first in ranges:
                    headers = {"Range": f"bytes={first}-{first + RANGE_BYTES - 1}"}
                    connection.request("GET", f"/{path.relative_to(self.bucket.parent)}", headers=headers)
                    response = connection.getresponse()
                    while received := response.readinto(buffer):
                        total += received
            return total

        with concurrent.futures.ThreadPoolExecutor(PARALLEL) as pool:
            return sum(pool.map(work, range(PARALLEL)))
