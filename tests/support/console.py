"""Starts `pelton-cli console` and calls its routes."""

import contextlib
import http.client
import json
import re
import subprocess
import urllib.parse

from tests.e2e.case import expect, expect_equal
from tests.support import processes
from tests.support.built import built


class Console:
    def __init__(self, url):
        parts = re.fullmatch(r"(http://127\.0\.0\.1:(\d+))/#token=([\w-]{32})", url)
        expect(parts, f"the console printed {url!r}")
        self.url, self.origin, self.port, self.token = url, parts[1], int(parts[2]), parts[3]

    def request(self, method, path, body=None, headers=None):
        """Returns the status, headers and body. A header with the value None is omitted."""
        headers = {"Authorization": f"Bearer {self.token}"} | (headers or {})
        with contextlib.closing(http.client.HTTPConnection(processes.LOOPBACK, self.port, timeout=90)) as connection:
            connection.request(method, path, body, {name: text for name, text in headers.items() if text is not None})
            response = connection.getresponse()
            return response.status, response.headers, response.read()

    def call(self, route, **parameters):
        given = {name: value for name, value in parameters.items() if value is not None}
        return json.loads(self.request("POST", f"/api/{route}", urllib.parse.urlencode(given))[2])

    def get(self, route, **parameters):
        body = self.call(route, **parameters)
        expect("error" not in body, f"{route}: {body}")
        return body

    def fails(self, message, route, **parameters):
        body = self.call(route, **parameters)
        expect(message in body.get("error", ""), f"{route} returned {body} instead of the error {message!r}")

    def rows(self, route, fields, **parameters):
        """Returns a tuple of the space-separated fields for each item of all pages."""
        rows, cursor = [], None
        for _ in range(200):
            page = self.get(route, cursor=cursor, **parameters)
            rows += [tuple(item[field] for field in fields.split()) for item in page["items"]]
            if (cursor := page["next"]) is None:
                return rows
        raise AssertionError(f"the pages of {route} do not end")


@contextlib.contextmanager
def started(bootstrap, *options):
    command = [built("tools/pelton-cli"), "console", "--bootstrap-server", bootstrap, *options]
    with processes.spawn(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as child:
        try:
            line = processes.read_line(child, 60).strip() or child.stderr.read()
            yield Console(json.loads(line)["url"] if "--json" in options else line)
            child.terminate()
            errors = child.communicate(timeout=60)[1]
            expect_equal(child.returncode, 0, f"exit code of the console, which printed {errors!r}")
        finally:
            child.kill()
