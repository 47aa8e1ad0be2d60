"""Large requests that come in pieces, of which the broker lets the kernel gather the rest."""

import contextlib
import ssl
import time

from tests.e2e.case import await_equal, case, expect_equal
from tests.support import kafka_codec, metrics, processes, wire
from tests.support.certificates import Authority, tls_settings
from tests.support.connection import Connection
from tests.support.tls_client import TlsClient

# Where a request's bytes on the wire pause: around the ends of TLS records, and before the last byte.
_CUTS = ((3,), (100, -1), (16_406,), (16_409, -1), (16_411,), (32_811,), (20_000, 60_000, -30_000))


class _Cut:
    """A socket whose sends pause at `cuts`."""

    def __init__(self, port):
        self._socket, self.cuts = wire.connect(port), ()
        self.recv, self.close = self._socket.recv, self._socket.close

    def sendall(self, data):
        for begin, end in zip((0, *self.cuts), (*self.cuts, None)):
            time.sleep(0.005 if begin else 0)
            self._socket.sendall(data[begin:end])


class _Encrypted:
    """TLS over anything that sends and receives; all records of a request go into one send."""

    def __init__(self, below, authority):
        self._below, self._in, self._out, self.close = below, ssl.MemoryBIO(), ssl.MemoryBIO(), below.close
        trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        trusting.load_verify_locations(authority.certificate)
        self._tls = trusting.wrap_bio(self._in, self._out, server_hostname="localhost")
        self._fed(self._tls.do_handshake)

    def sendall(self, data):
        self._tls.write(data)
        self._flush()

    def recv(self, count):
        return self._fed(lambda: self._tls.read(count))

    def _flush(self):
        if self._out.pending:
            self._below.sendall(self._out.read())

    def _fed(self, step):
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                return step()
            self._flush()
            if received := self._below.recv(65536):
                self._in.write(received)
            else:
                self._in.write_eof()


@case(smoke=True, brokers=("pelton",))
def wherever_they_pause(context):
    """Each is answered, and a small one behind it; plain and over TLS, also with a buffer smaller than the request."""
    authority = Authority(context.folder("certificates"))
    identity = authority.issue("broker")
    for buffer in (-1, 32768):
        broker, port = context.own_unstarted(), processes.free_port()
        broker.start(context.overrides | tls_settings(broker, port, identity) | {"socket.receive.buffer.bytes": buffer})
        plain, cipher = _Cut(broker.port), _Cut(port)
        for cut, over in ((plain, plain), (cipher, _Encrypted(cipher, authority))):
            with Connection(over=over) as connection:
                _produce_in_pieces(connection, connection.create_topic(context.topic("pieces")), cut)


def _produce_in_pieces(connection, topic_id, cut):
    small = kafka_codec.batch([(b"k", b"v")])
    for size in (100_000, 300_000):
        large = kafka_codec.batch([(b"k", bytes(size))])
        for cuts in _CUTS:
            for cut.cuts, batch in ((cuts, large), ((), small)):
                expect_equal(connection.produce(topic_id, 0, batch)["ErrorCode"], 0, f"{size} bytes, cut at {cuts}")


@case(smoke=True, brokers=("pelton",))
def whose_rest_never_comes(context):
    """A client that goes in the middle of one is noticed long before any deadline, also when only TLS says so."""
    broker, port = context.own_unstarted(), processes.free_port()
    identity = Authority(context.folder("certificates")).issue("broker")
    broker.start(context.overrides | tls_settings(broker, port, identity) | metrics.listener() |
                 {"pelton.request.receive.timeout.ms": 600_000})
    with wire.connect(broker.port) as plain, TlsClient(port) as encrypted:
        for client, go in ((plain, plain.close), (encrypted, encrypted.finish)):
            Connection(over=client).call("ApiVersions", 0, {})
            client.sendall((100_000).to_bytes(4, "big") + bytes(1000))
            time.sleep(0.005)
            go()
        await_equal(lambda: metrics.value(broker, "kafka_connections"), 0, "connections")
