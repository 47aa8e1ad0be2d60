"""Who may see the status page, and what invalid requests to it get."""

import pathlib
import re
import sys

from tests.docs import private_network
from tests.e2e.case import Impossible, await_log, case, expect, expect_equal
from tests.support import brokers, metrics, processes, status, wire

_ROOT = pathlib.Path(__file__).resolve().parents[4]
_BROWSER = {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8"}
_OPEN_INDEX = b"/metrics\n/health\n/ready\n/caught-up\n/can-stop\n/new\n"
_GUARDED = (
    "/status/main.js",
    *(f"/api/{route}" for route in ("overview", "topics", "groups", "connections", "disks", "config")),
    *(f"/api/{route}" for route in ("brokers", "under_replicated", "slow_requests", "loop_stalls", "delays")),
)
_NO_NAMESPACE = 77


def _raw_status(broker, head):
    with wire.connect(metrics.port(broker), 20) as connection:
        connection.sendall(head)
        return int(connection.makefile("rb").readline().split()[1])


def _expect_unguarded(broker, headers):
    for path in ("/metrics", "/health", "/ready", "/caught-up", "/can-stop"):
        expect_equal(status.request(broker, path, headers)[0], 200, f"{path} with {headers}")
    expect_equal(status.request(broker, "/", headers)[::2], (200, _OPEN_INDEX), f"/ with {headers}")


def _expect_off(broker):
    _expect_unguarded(broker, {})
    for path in _GUARDED:
        code, _, body = status.request(broker, path)
        expect(code == 404 and b"pelton.status.page=on" in body, f"{path}: {code} {body}")
    body = status.request(broker, "/", _BROWSER)[2]
    expect(body.startswith(_OPEN_INDEX) and b"pelton.status.page=on" in body, f"/ for a browser: {body}")


@case(smoke=True, brokers=("pelton",))
def host_headers(context):
    """Only names that no foreign web site can have reach the page. Metrics and probes accept any name."""
    broker = context.measured({"pelton.status.hosts": "Broker.example, other.example:8080"})
    await_log(broker, f"Status page on http://127.0.0.1:{metrics.port(broker)}/")
    accepted = ["localhost", "LOCALHOST.:19404", "a.localhost", "127.0.0.1:1", "192.0.2.1", "[::1]:32768", "[::1]"]
    for host in [*accepted, "broker.example:443", "other.example"]:
        expect_equal(status.request(broker, "/api/overview", {"Host": host})[0], 200, host)
        expect(b"<title>Pelton" in status.request(broker, "/", {"Host": host} | _BROWSER)[2], f"the page for {host}")
    lookalikes = ["localhost.example", "127.0.0.1.example", "xlocalhost", "a.broker.example", "localhost:1@example"]
    for host in ["foreign.example:9404", *lookalikes, "example/.localhost", "[example]", "[", "::1", ":", ""]:
        for path in _GUARDED:
            expect_equal(status.request(broker, path, {"Host": host})[0], 403, f"{path} for {host!r}")
        code, _, body = status.request(broker, "/", {"Host": host} | _BROWSER)
        expect(code == 403 and b"pelton.status.hosts" in body, f"/ for {host!r}: {code} {body}")
    _expect_unguarded(broker, {"Host": "foreign.example"})
    for fields in (b"", b"Host: localhost\r\nHost: foreign.example\r\n", b"Host: a.example\r\nHost: localhost\r\n"):
        expect_equal(_raw_status(broker, b"GET /api/config HTTP/1.1\r\n" + fields + b"\r\n"), 403, f"{fields}")


@case(brokers=("pelton",))
def headers_and_invalid_requests(context):
    """The embedded files are the sources, every response has the protective headers, and mistakes are explained."""
    broker = context.measured()
    files = {f"/status/{file.name}": file.read_bytes() for file in (_ROOT / "broker/monitoring/status/page").iterdir()}
    for path in ["/", "/api/overview", "/api/topics?limit=0", *files]:
        _, headers, body = status.request(broker, path, {"Origin": "http://foreign.example"} | _BROWSER)
        expect(headers["Content-Security-Policy"].startswith("default-src 'none';"), f"{path}: {headers}")
        expect_equal(headers["X-Content-Type-Options"], "nosniff", path)
        expect("access-control" not in str(headers).lower() and "unsafe" not in str(headers), f"{path}: {headers}")
        expect(path not in files or body == files[path], f"{path} differs from its source")
    index = status.request(broker, "/")[2]
    expect(index.startswith(_OPEN_INDEX + b"/api/overview\n"), f"the index: {index}")
    for path in re.findall(r"/api/\w+", index.decode()):
        expect_equal(status.request(broker, path, method="HEAD")[::2], (200, b""), f"HEAD {path}")
        expect_equal(status.request(broker, path, method="DELETE")[0], 405, f"DELETE {path}")
    mistakes = {
        "limit must be": [f"topics?limit={value}" for value in ("0", "501", "-1", "1x", "", "9" * 30)],
        "cursor must be": [
            *(f"groups?cursor={value}" for value in ("", "x", "k6", "kzz", "k61-1", "k" + "61" * 257)),
            *(f"offsets?group=g&cursor={value}" for value in ("t", "t:", "t:-1", "t:2147483648")),
            "connections?cursor=-1",
        ],
        "hexadecimal": ["topics?filter=%", "topics?filter=%4", "topics?filter=%zz"],
        "given twice": ["topics?limit=1&limit=2"],
        "no parameter": ["overview?limit=1", "topics?%ff%22=1"],
        "is required": ["partitions"],
        "either": ["members", "offsets?group=g&key=k67"],
        "true or false": ["config?defaults=1"],
    }
    for message, targets in mistakes.items():
        for target in targets:
            code, _, body = status.request(broker, f"/api/{target}")
            expect(code == 400 and message in body.decode("ascii"), f"{target}: {code} {body}")
    for route in ("connections", "disks", "config"):
        expect_equal(status.get(broker, route, cursor=2**64 - 1), {"items": [], "next": None}, f"the end of {route}")
    for path in ("/api/", "/status/", "/status/../meson.build"):
        expect_equal(status.request(broker, path)[0], 404, path)
    expect_equal(status.call(broker, "missing"), (404, {"error": "there is no such route"}), "an unknown route")
    expect_equal(status.request(broker, "/api/disks", {"Cookie": "a=" + "b" * 20_000})[0], 200, "large cookies")


@case(brokers=("pelton",))
def turned_off(context):
    _expect_off(context.measured({"pelton.status.page": "off"}))


@case(brokers=("pelton",))
def not_on_loopback(context):
    """A listener on every address serves the page only on request. The brokers run in their own network namespace."""
    program = "from tests.e2e.cases.monitoring.status_guards import _in_private_network; _in_private_network()"
    done = processes.run([sys.executable, "-B", "-c", program, context.folder("private")], 120, check=False, cwd=_ROOT)
    if done.returncode == _NO_NAMESPACE:
        raise Impossible(f"no network namespace: {done.stderr}")
    expect_equal(done.returncode, 0, f"exit code: {done.stderr}")


def _in_private_network():
    try:
        private_network.enter()
    except OSError as error:
        print(error, file=sys.stderr)
        sys.exit(_NO_NAMESPACE)
    broker = brokers.Pelton(pathlib.Path(sys.argv[1]))
    try:
        for host in ("0.0.0.0", ""):
            _expect_off(broker.start({"pelton.metrics.listener": f"{host}:9404"}))
            broker.stop()
        broker.start({"pelton.status.page": "on"})
        expect_equal(status.request(broker, "/api/config", {"Host": "localhost:32768"})[0], 200, "a published port")
        expect_equal(status.request(broker, "/api/config", {"Host": "foreign.example"})[0], 403, "a foreign host")
    finally:
        broker.close()
