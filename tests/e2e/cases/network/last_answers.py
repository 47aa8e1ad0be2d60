"""The broker ends a connection whose client has sent more than is read: the answers before that arrive whole, and the
client reads an end behind them, no reset."""

import os
import signal
import socket
import struct
import time

from tests.e2e.case import await_equal, await_log, case, expect_equal
from tests.support import metrics, wire
from tests.support.connection import Connection
from tests.support.known_log import KnownLog

_LIMIT = 30  # seconds, which only a fault takes
_MORE = 5000  # requests behind the one that is answered: more bytes than one receive takes
_BROKEN = struct.pack(">i", -5)


class _Client:
    """Has asked for 2 MB, which its own buffer does not hold, and sent `behind` after that."""

    def __init__(self, broker, log, behind):
        self._log = log
        self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        self.socket.settimeout(_LIMIT)
        self.socket.connect(("127.0.0.1", broker.port))
        self.socket.sendall(log.request() + behind)

    def read_answer(self):
        """Returns the number of bytes of records in the next response."""
        return self._log.check(wire.receive(self.socket), True)


def _log(context, broker):
    with Connection(broker.port) as connection:
        return KnownLog(connection, connection.create_topic(context.topic()), 20)


@case(smoke=True, brokers=("pelton",))
def before_a_bad_request(context):
    """Behind a frame that is none come more bytes than the kernel keeps, and the client reads only after them."""
    # A response above this limit pauses reading, so the broker would not always reach the bad frame.
    broker = context.own({"pelton.max.unsent.bytes.per.connection": 4 << 20})
    log, garbage = _log(context, broker), _BROKEN + bytes(64 << 20)
    for with_request, during_response in ((garbage, b""), (b"", garbage)):
        client = _Client(broker, log, with_request)
        client.socket.recv(1, socket.MSG_PEEK)
        client.socket.sendall(during_response)
        expect_equal(client.read_answer(), len(log.stored), "bytes of records in the response")
        expect_equal(client.socket.recv(1), b"", "behind the answer")
        client.socket.close()


@case(smoke=True, brokers=("pelton",))
def before_a_stop(context):
    """Requests that a stopping broker does not read any more."""
    broker = context.own()
    log = _log(context, broker)
    client = _Client(broker, log, log.request(max_bytes=1) * _MORE)
    expect_equal(client.read_answer(), len(log.stored), "bytes of records in the first response")
    os.kill(broker.pid, signal.SIGTERM)
    while client.socket.recv(4, socket.MSG_PEEK):
        client.read_answer()
    client.socket.close()
    expect_equal(broker.wait(), 0, "exit code")


@case(smoke=True, brokers=("pelton",))
def before_a_stop_while_it_asks(context):
    """The client reads slowly and goes on asking: what it sends after the broker has sent all resets nothing."""
    broker = context.measured({"pelton.shards": 1})  # /ready tells of the first shard alone
    log = _log(context, broker)
    client = _Client(broker, log, b"")
    client.socket.recv(1, socket.MSG_PEEK)
    os.kill(broker.pid, signal.SIGTERM)
    await_log(broker, "Stopping")
    await_equal(lambda: metrics.get(broker, "/ready")[0], 503, "/ready", _LIMIT)  # it reads no more requests
    (size,) = struct.unpack(">i", wire.receive_exact(client.socket, 4))
    answer = bytearray()
    while len(answer) < size:
        answer += wire.receive_exact(client.socket, min(size - len(answer), 65536))
        client.socket.sendall(log.request())
        time.sleep(0.005)
    expect_equal(log.check(bytes(answer), True), len(log.stored), "bytes of records in the response")
    expect_equal(client.socket.recv(1), b"", "behind the answer")
    client.socket.close()
    expect_equal(broker.wait(), 0, "exit code")
