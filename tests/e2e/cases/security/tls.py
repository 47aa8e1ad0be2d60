"""TLS on the wire: every byte that readers get, with each cipher; new keys, alerts, ends; clients on the wrong port;
and that nothing of a topic is ever seen between client and broker. Certificates and their files: tls_certificates."""

import concurrent.futures
import contextlib
import socket
import ssl
import struct
import threading
import time

from tests.e2e.case import await_equal, await_log, case, expect, expect_equal
from tests.support import brokers, kafka_codec, metrics, processes, wire
from tests.support.certificates import RSA_KEY, Authority
from tests.support.connection import Connection
from tests.support.known_log import KnownLog
from tests.support.tls_client import CIPHERS, TlsClient, TlsError

_MIB = 1 << 20


def _broker(context, overrides=None, **issued):
    """A broker with a plain and a TLS listener; it, and the port of the latter."""
    port, plain = processes.free_port(), processes.free_port()
    identity = Authority(context.folder("certificates")).issue("broker", **issued)
    broker = context.own_unstarted()
    broker.port = plain
    broker.start(context.overrides | metrics.listener() | {
        "listeners": f"PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{port}",
        "ssl.keystore.type": "PEM", "ssl.keystore.location": identity.pem} | (overrides or {}))
    return broker, port


def _log(context, broker, count):
    with Connection(broker.port) as connection:
        return KnownLog(connection, connection.create_topic(context.topic("tls")), count)


def _answer(client, piece=_MIB, pause=lambda done: None):
    """One answer, read in pieces; pause(bytes so far) comes between two."""
    (size,) = struct.unpack(">i", wire.receive_exact(client, 4))
    data = bytearray()
    while len(data) < size:
        chunk = client.recv(min(piece, size - len(data)))
        if not chunk:
            raise ConnectionError(f"the broker finished after {len(data)} of {size} bytes")
        data += chunk
        pause(len(data))
    return bytes(data)


def _read_all(client, log, **how):
    """Fetches the log from its begin to its end, and compares every byte."""
    offset = 0
    while offset < log.count:
        client.sendall(log.request(offset, max_bytes=32 * _MIB))
        got = log.check(_answer(client, **how), whole=True, offset=offset)
        expect(got > 0, f"no records from offset {offset} on")
        offset = log.batch_start.index(log.batch_start[offset] + got)


def _served(client):
    """The connection is in order: a request is answered."""
    client.sendall(wire.request(wire.METADATA, 1, 7, struct.pack(">i", 0)))
    expect_equal(struct.unpack_from(">i", wire.receive(client)), (7,), "correlation id")


def _offloaded(broker):
    """How many connections the kernel has encrypted for; one that got an answer is counted."""
    return sum(metrics.select(metrics.page(broker), "pelton_tls_handshakes_total", transmit="kernel").values())


@case(smoke=True, brokers=("pelton",))
def every_cipher(context):
    """10 MB of answers and 2 MB of requests with each cipher, every byte compared. The log says who encrypts, at the
    start and for each connection."""
    broker, port = _broker(context, {"pelton.log.level": "debug"})
    log = _log(context, broker, 100)
    for cipher, (_, name) in CIPHERS.items():
        before = _offloaded(broker)
        with TlsClient(port, cipher) as client:
            _read_all(client, log)
            connection = Connection(over=client)
            written = KnownLog(connection, connection.create_topic(context.topic("tls")), 20, seed=2)
            _read_all(client, written)
        who = "the kernel" if _offloaded(broker) > before else "the broker"
        await_log(broker, f" on SSL: TLSv{cipher.split()[0]}, {name}, encrypted by {who}, ")
    await_log(broker, f"SSL: outgoing data is encrypted {'by the kernel' if _offloaded(broker) else 'in user space'}")


@case(brokers=("pelton",))
def slow_readers(context):
    """A log of 20 MB twice, or ten times with --all, to a client with a tiny window that pauses; with each cipher."""
    readings = 10 if context.long else 2
    broker, port = _broker(context)
    log = _log(context, broker, 200)

    for cipher in CIPHERS:
        pauses = _Pauses()
        with TlsClient(port, cipher, receive_buffer=4096) as client:
            for _ in range(readings):
                _read_all(client, log, piece=50_000, pause=pauses)
        expect(pauses.count >= 15 * readings, f"it paused {pauses.count} times, {cipher}")


class _Pauses:
    """For _answer(): reads nothing for a moment after each MiB of an answer."""

    def __init__(self):
        self.count, self._paused_at = 0, 0

    def __call__(self, done):
        self._paused_at = min(self._paused_at, done)  # another answer begins at 0
        if done - self._paused_at >= _MIB:
            self._paused_at = done
            self.count += 1
            time.sleep(0.005)


@case(smoke=True, brokers=("pelton",))
def wrong_ports(context):
    """A plain client on the TLS port and a TLS client on the plain one: closed, with a line that says so."""
    broker, port = _broker(context)
    with wire.connect(port) as plain:
        plain.sendall(wire.request(wire.API_VERSIONS, 0, 1))
        expect(wire.closed_by_peer(plain), "a plain client stays on a TLS port")
    try:
        TlsClient(broker.port)
        raise AssertionError("a handshake on a plain port")
    except TlsError:
        pass
    await_log(broker, "non-TLS data to a TLS listener", "TLS handshake to a plaintext listener")
    await_equal(lambda: [metrics.closed(broker, why) for why in ("no_tls", "tls_on_plaintext")], [1, 1], "counted")
    with TlsClient(port) as client:
        _served(client)


@case(smoke=True, brokers=("pelton",))
def new_keys(context):
    """Both ends change their keys between requests and in the middle of an answer. Where the kernel encrypts, an
    answer that is under way comes whole, and then the connection ends in good order."""
    broker, port = _broker(context)
    log = _log(context, broker, 100)
    with TlsClient(port) as client:
        for of_both in (False, True, True):
            client.new_keys(of_both)
            if _served_or_ended(client):
                expect(of_both, "the connection ends though only the client changed its keys")
                expect(_offloaded(broker), "the connection ends at new keys though the broker itself encrypts")
                return

        def change(done):
            if done // _MIB != change.last:
                change.last = done // _MIB
                client.new_keys(of_both=change.last % 2 == 0)

        change.last = 0
        _read_all(client, log, piece=100_000, pause=change)
        _served(client)


def _served_or_ended(client):
    """True: the broker has finished, orderly: it takes what is sent all the same."""
    client.sendall(wire.request(wire.METADATA, 1, 7, struct.pack(">i", 0)))
    first = client.recv(4)
    if first == b"":
        return True
    wire.receive_exact(client, struct.unpack(">i", first)[0])
    return False


@case(smoke=True, brokers=("pelton",))
def resumption(context):
    """A client that comes back resumes its session, whichever shard it meets, and gets every byte; with a session of
    before a restart it shakes hands in full."""
    broker, port = _broker(context, {"pelton.shards": "2"})
    log = _log(context, broker, 20)
    for cipher in ("1.3 AES-128", "1.2 AES-128"):
        with TlsClient(port, cipher) as first:
            _read_all(first, log)
            session = first.session()
        for _ in range(6):
            with TlsClient(port, cipher, session=session) as again:
                expect(again.resumed(), f"a full handshake, {cipher}")
                _read_all(again, log)
                session = again.session()
        broker.stop()
        broker.start()
        with TlsClient(port, cipher, session=session) as later:
            expect(not later.resumed(), f"resumed with keys that are gone, {cipher}")
            _read_all(later, log)


@case(smoke=True, brokers=("pelton",))
def renegotiation(context):
    """Refused, and nobody else notices."""
    broker, port = _broker(context)
    with TlsClient(port, "1.2 AES-128") as client, TlsClient(port) as other:
        _served(client)
        try:
            client.renegotiate()
            raise AssertionError("a second handshake on the connection")
        except TlsError as refusal:
            expect("renegotiation" in str(refusal), str(refusal))
        _served(other)


@case(smoke=True, brokers=("pelton",))
def ends(context):
    """A client that finishes gets the answers under way and then the broker's own close_notify; a broken record gets
    an alert; a broker that stops says so."""
    broker, port = _broker(context)
    log = _log(context, broker, 50)
    with TlsClient(port) as client:
        client.sendall(log.request())
        client.finish()
        expect_equal(log.check(_answer(client), whole=True), len(log.stored), "bytes of records in the response")
        expect_equal(client.recv(1), b"", "behind the last answer")
    raw = socket.create_connection(("127.0.0.1", port))
    with TlsClient(port, connection=raw) as client:
        _served(client)
        raw.sendall(b"\x17\x03\x03\x00\x20" + bytes(32))
        try:
            client.recv(1)
            raise AssertionError("a broken record has no consequence")
        except TlsError as alert:
            expect("bad record mac" in str(alert), str(alert))
    with TlsClient(port) as client:
        _served(client)
        broker.stop()
        expect_equal(client.recv(1), b"", "when the broker stops")


@case(brokers=("pelton",))
def unfinished_handshakes(context):
    """Clients that stop in the middle of the handshake are closed at the deadline; others do not wait for them.
    Each takes bounded memory: OpenSSL's state, and its buffers for a message and for a record each way."""
    broker, port = _broker(context, {"pelton.connection.setup.timeout.ms": "2000"})
    broker.forget_peak()
    before = broker.rss_bytes()
    with contextlib.ExitStack() as open_sockets:
        crowd = [open_sockets.enter_context(socket.create_connection(("127.0.0.1", port))) for _ in range(500)]
        for number, each in enumerate(crowd):
            each.sendall(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"[:number % 12])
        with TlsClient(port) as client:
            _served(client)
        for each in crowd:
            expect(wire.closed_by_peer(each), "a handshake without an end")
    await_equal(lambda: metrics.closed(broker, "setup_timeout"), len(crowd), "counted")
    each_kib = (broker.peak_rss_bytes() - before) / len(crowd) / 1024
    expect(each_kib < (192 if brokers.sanitized() else 96), f"an unfinished handshake takes {each_kib:.0f} KiB")
    context.note(f"an unfinished handshake takes {each_kib:.0f} KiB")


@case(smoke=True, brokers=("pelton",))
def crowd_with_rsa(context):
    """Handshakes with an RSA key, which helper threads compute: of 200 clients, 40 at once, each gets its answer,
    though every other goes away in the middle of its own."""
    broker, port = _broker(context, key=RSA_KEY)
    log = _log(context, broker, 2)

    def come(number):
        if number % 2:
            with socket.create_connection(("127.0.0.1", port)) as rude:
                rude.sendall(_hello())
        else:
            with TlsClient(port) as client:
                _read_all(client, log)

    with concurrent.futures.ThreadPoolExecutor(40) as crowd:
        list(crowd.map(come, range(200)))


def _hello():
    """A client's first message."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    sent = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="localhost").do_handshake()
    return sent.read()


class _Wire:
    """Carries a client's connection to the broker, and keeps every byte that passes."""

    def __init__(self, broker_port):
        self.seen = bytearray()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._broker_port = broker_port
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with self._listener:
            client, _ = self._listener.accept()
        broker = wire.connect(self._broker_port, timeout=None)
        for source, sink in ((client, broker), (broker, client)):
            threading.Thread(target=self._carry, args=(source, sink), daemon=True).start()

    def _carry(self, source, sink):
        with contextlib.suppress(OSError):
            while chunk := source.recv(1 << 16):
                self.seen += chunk
                sink.sendall(chunk)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)


@case(smoke=True, brokers=("pelton",))
def nothing_in_the_clear(context):
    """What a topic holds does not appear on the wire, whatever the cipher, the offload and the way files are sent;
    the same look finds it on a plain connection."""
    marker = b"seen-in-the-clear"
    for settings in ({}, {"pelton.tls.kernel.offload": "off"}, {"pelton.fetch.send.path": "sendfile"},
                     {"pelton.fetch.send.path": "splice"}, {"pelton.fetch.send.path": "copy"}):
        broker, port = _broker(context, settings)
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic(context.topic("marker"))
            connection.produce(topic_id, 0, _records(marker * 10_000))
        for cipher in CIPHERS:
            carried = _Wire(port)
            with TlsClient(carried.port, cipher) as client:
                records = Connection(over=client).fetch(topic_id, 0, 0)["Records"]
            expect(marker in records, "the records are not there")
            expect(len(carried.seen) > len(records), "the wire was not looked at")
            expect(marker not in carried.seen, f"records in the clear: {cipher}, {settings}")
        carried = _Wire(broker.port)
        with Connection(carried.port) as connection:
            connection.fetch(topic_id, 0, 0)
        expect(marker in carried.seen, "the look finds nothing on a plain connection either")
        broker.close()


def _records(value):
    return kafka_codec.batch([(b"key", value)])
