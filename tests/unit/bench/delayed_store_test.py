"""Tests the S3 server of the benchmarks."""

import contextlib
import http.client
import pathlib
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.suite.delayed_store import DelayedStore


class Replacement(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        store = self.enterContext(contextlib.closing(DelayedStore(folder / "bucket", delay_ms=0)))
        address = store.settings()["rsm.config.storage.s3.endpoint.url"].removeprefix("http://")
        self.writer, self.reader = (
            self.enterContext(contextlib.closing(http.client.HTTPConnection(address, timeout=60))) for _ in range(2)
        )

    def read(self):
        self.reader.request("GET", "/bucket/key")
        return self.reader.getresponse().read()

    def test_the_old_object_is_served_until_the_new_one_is_complete(self):
        self.writer.request("PUT", "/bucket/key", b"old")
        self.writer.getresponse().read()
        # This exceeds the socket buffers, so the server has begun to store it when the request returns.
        start = bytes(64 << 20)
        self.writer.request("PUT", "/bucket/key", start, {"Content-Length": str(len(start) + 1)})
        self.assertEqual(self.read()[:4], b"old")
        self.writer.send(b"!")
        self.writer.getresponse().read()
        self.assertEqual(self.read()[len(start) :], b"!")


if __name__ == "__main__":
    unittest.main()
