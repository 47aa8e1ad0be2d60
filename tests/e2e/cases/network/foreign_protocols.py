"""What load balancers and health checks send to a Kafka port."""

import contextlib
import socket

from tests.e2e.case import await_that, case, expect
from tests.e2e.cases.security.tls_certificates import Served
from tests.support import certificates, processes

_GREETINGS = {
    b"PROXY TCP4 192.0.2.1 192.0.2.2 50000 9092\r\n": "PROXY protocol header",
    b"\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00": "PROXY protocol header",
    b"GET / HTTP/1.1\r\n\r\n": "HTTP request",
}


@case(brokers=("pelton",))
def the_log_names_what_arrived(context):
    served = Served(context, certificates.Authority(context.folder("certificates")).issue("broker").pem)
    log = served.broker.log_file
    for port in (served.broker.port, served.port):
        for greeting, name in _GREETINGS.items():
            before = log.read_text().count(name)

            def logged(port=port, greeting=greeting, name=name, before=before):
                """The log has a rate limit, so the greeting is repeated."""
                with socket.create_connection((processes.LOOPBACK, port), timeout=60) as client:
                    client.sendall(greeting)
                    with contextlib.suppress(ConnectionResetError):
                        client.recv(1)
                return log.read_text().count(name) > before

            await_that(logged, f"the log does not name {greeting!r} on port {port}")
    for advice in ("socket.request.max.bytes", "security.protocol"):
        expect(advice not in log.read_text(), f"the log gives advice about {advice}")
