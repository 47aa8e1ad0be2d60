"""Controls tests/client/consumer/consumer_driver, which runs the library's consumer and admin client."""

import collections
import json
import subprocess
import time

from tests.support import processes
from tests.support.built import built

# Keys, values and headers are strings whose code points are the bytes.
Record = collections.namedtuple("Record", "partition offset key value headers timestamp log_append_time")


class ClientError(AssertionError):
    def __init__(self, result):
        super().__init__(f"{result['error']}: {result['message']}")
        self.name = result["error"]


class Driver:
    """Calling it runs one command. The `with` block fails unless the program exits cleanly."""

    def __init__(self, context, bootstrap):
        self._bootstrap = bootstrap
        self._log = context.folder("consumer") / "stderr"
        with open(self._log, "w") as log:
            self._child = processes.spawn(
                [built("tests/client/consumer/consumer_driver")],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
            )

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            if kind is None:
                self._child.stdin.close()
                if self._child.wait(60) != 0:
                    raise AssertionError(f"the driver ended with {self._child.returncode}: {self._log_tail()}")
        finally:
            self._child.kill()
            self._child.wait()

    def _log_tail(self):
        return self._log.read_text(errors="backslashreplace")[-4000:]

    def __call__(self, *words):
        print(*words, file=self._child.stdin, flush=True)
        line = processes.read_line(self._child, 90)
        if not line:
            raise AssertionError(f"the driver ended during {words[0]}: {self._log_tail()}")
        result = json.loads(line)
        if isinstance(result, dict) and "error" in result:
            raise ClientError(result)
        return result

    def error_of(self, *words):
        """Returns the name of the error with which the command must fail."""
        try:
            result = self(*words)
        except ClientError as error:
            return error.name
        raise AssertionError(f"{words} returned {result!r} instead of an error")

    def open(self, properties=None, client="consumer"):
        """Replaces the client. A short fetch.max.wait.ms lets a consumer react quickly to a seek."""
        defaults = {"auto.offset.reset": "earliest", "fetch.max.wait.ms": 20} if client == "consumer" else {}
        settings = {"bootstrap.servers": self._bootstrap} | defaults | (properties or {})
        self(client, *(f"{name}={value}" for name, value in settings.items()))

    def poll(self, timeout_ms=100):
        return [Record(*row) for row in self("poll", timeout_ms)]

    def read(self, count, until=None):
        """Polls until `count` records have arrived and `until()` is true."""
        records, end = [], time.monotonic() + 60
        while len(records) < count or (until and not until()):
            if time.monotonic() > end:
                raise AssertionError(f"{len(records)} of {count} records arrived: {self._log_tail()}")
            records += self.poll(20)
        return records

    def read_to(self, partition, position):
        """Polls until the partition's position is at least `position`."""
        return self.read(0, until=lambda: self("position", partition) >= position)

    def read_until_error(self):
        """Returns the records before the next error, and the error's name."""
        records, end = [], time.monotonic() + 60
        while time.monotonic() < end:
            try:
                records += self.poll()
            except ClientError as error:
                return records, error.name
        raise AssertionError(f"no error followed {len(records)} records: {self._log_tail()}")
