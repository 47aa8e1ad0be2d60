"""TLS that the kernel encrypts, and what happens where it cannot."""

import contextlib
import re
import socket
import ssl
import struct
import time

from tests.e2e.case import await_equal, await_that, expect, expect_equal
from tests.ktls_vm import kernel
from tests.ktls_vm.served import CERTIFICATE, LIMIT, PLAIN_PORT, TLS_PORT, Served
from tests.support import kernel_trace, sasl, secured, share_member, wire
from tests.support.certificates import RSA_KEY
from tests.support.cluster import Cluster
from tests.support.connection import Connection
from tests.support.known_log import KnownLog
from tests.support.scripted_follower import SESSION_MS, ScriptedFollower
from tests.support.tls_client import CIPHERS, TlsError

_CONNECTIONS, _CONNECTIONS_LONG = 40, 200
_READINGS = 50  # of the topic's 4 MB by a slow reader, with --all
_MODULES = "/lib/modules/$(uname -r)/kernel"


def every_cipher(machine):
    """TLS 1.2 and 1.3: the kernel encrypts for each connection, every byte is right, and none is to be seen on the
    wire, where a plain connection shows them all."""
    served = machine.keep(Served)
    _await_start_line(served, "by the kernel")
    with Connection(served.broker.port, LIMIT) as connection:
        small = KnownLog(connection, connection.create_topic("small"), 24, seed=2, value_bytes=3000)
    before = served.offloaded()
    for count, cipher in enumerate(CIPHERS, 1):
        with served.connect(cipher) as client:
            served.read(client)
            served.read(client, (1, 16_384, 16_385), small)  # from memory, and the least that is not
        expect_equal(served.offloaded(), before + count, f"connections that the kernel encrypted for, with {cipher}")
    expect_equal(served.seen(), 0, "batches in plain text")
    with wire.connect(served.broker.port, LIMIT) as plain:
        served.read(plain, (32 << 20,))
    expect(served.seen() > served.log.count // 2, "the look at the wire finds nothing on a plain connection either")


def _await_start_line(served, how):
    line = f"SSL: outgoing data is encrypted {how}"
    await_that(lambda: line.encode() in served.guest.console.read_bytes(), f"the log does not say {line!r}", LIMIT)


def zero_copy(machine):
    """What is fetched goes from the file to the socket: nothing of it through the broker's memory. On Linux 6.1,
    which has no cachestat, and with --all on 6.12 too."""
    for series in (kernel.LINUX_6_12, kernel.LINUX_6_1) if machine.long else (kernel.LINUX_6_1,):
        _expect_zero_copy(machine, series, "io_uring")


def zero_copy_on_epoll(machine):
    """The epoll backend also uses sendfile with kernel TLS."""
    _expect_zero_copy(machine, kernel.LINUX_6_1, "epoll")


def _expect_zero_copy(machine, series, backend):
    served = Served(machine, series=series, backend=backend)
    with served.connect() as client:
        _expect_sendfile(machine, served, client, f"{series}, {backend}")
        if backend == "io_uring":
            _expect_zero_copy_share_fetch(machine, served, client, series)
    served.guest.power_off()


def _expect_zero_copy_share_fetch(machine, served, client, series):
    connection, log = Connection(over=client), served.log
    settings = {"share.record.lock.duration.ms": 60_000}
    share_member.configure_group(connection, "workers", share_member.FROM_THE_START | settings)
    member = share_member.ShareMember(connection, "workers").join("known")
    # The first record is fetched before the measurement, because the broker then loads the group's state.
    member.receive(log.topic_id, 1, MaxRecords=1)

    def fetch():
        response = member.fetch(log.topic_id, MaxWaitMs=LIMIT * 500)
        records = response["Responses"][0]["Partitions"][0]["Records"]
        expect(records and log.stored[log.batch_start[1]:].startswith(records), "the member got wrong bytes")
        return len(records)

    _expect_sendfile(machine, served, client, f"{series}, ShareFetch", fetch)


def zero_copy_after_login(machine):
    """SASL_SSL with an authorizer and a fetch quota uses sendfile too, also after a re-authentication."""
    served = Served(machine)
    served.broker.stop()
    served.start(secured.login_settings("SASL_SSL") | {
        "listeners": f"PLAINTEXT://:{PLAIN_PORT},SASL_SSL://:{TLS_PORT}", "sasl.enabled.mechanisms": sasl.SCRAM_512,
        "connections.max.reauth.ms": 3_600_000, "authorizer.class.name": secured.AUTHORIZER,
        "super.users": "User:ANONYMOUS"})
    with Connection(served.broker.port, LIMIT) as admin:
        secured.set_scram_users(admin, sasl.SCRAM_512, {"alice": "secret"})
        secured.create_acls(admin, [secured.acl("alice", "READ", "TOPIC", "known")])
        secured.set_quotas(admin, {"user": "alice"}, {"consumer_byte_rate": 100e6})
    with served.connect() as client:
        connection = Connection(over=client)
        for step in ("login", "re-authentication"):
            sasl.login(connection, sasl.SCRAM_512, "alice", "secret")
            _expect_sendfile(machine, served, client, f"after the {step}")
        short = _moved(served, lambda: served.read(client, (125_000,)))
        expect(short["splice"] > 0, f"no short range was spliced: {short}")
        expect_equal(short["sendfile"] + short["splice"], short["payload"], "bytes of short ranges without a copy")
    expect_equal(served.seen(), 0, "batches in plain text")
    served.guest.power_off()


def zero_copy_to_a_follower(machine):
    """A leader uses sendfile for a replica's fetch too. The controller and a scripted follower run on the host."""
    with contextlib.closing(Cluster(machine.folder("cluster"), [], session_ms=SESSION_MS)) as cluster:
        served = Served(machine, cluster=cluster.start())
        log = served.log
        with served.connect() as client:
            follower = ScriptedFollower(cluster, 2, Connection(over=client))
            cluster.reassign("known", [1, 2])
            await_equal(lambda: follower.fetch(log.topic_id, 0, PartitionMaxBytes=1)["ErrorCode"], 0, "error")

            def replicate():
                records = follower.fetch(log.topic_id, 0, PartitionMaxBytes=1 << 26)["Records"]
                expect(records == log.stored, "the follower got wrong bytes")
                return len(records)

            _expect_sendfile(machine, served, client, "to a follower", replicate)
        expect_equal(served.seen(), 0, "batches in plain text")
        served.guest.power_off()


def _expect_sendfile(machine, served, client, label, fetch=None):
    moved = _moved(served, fetch or (lambda: served.read(client, (1 << 20,))))
    expect(served.offloaded("TlsCurrTxSw") > 0, "the kernel does not encrypt")
    machine.note(f"{label}: " + ", ".join(f"{name} {count}" for name, count in moved.items()))
    expect(moved["sendfile"] + moved["splice"] == moved["payload"], f"not all by sendfile or splice: {moved}")
    expect(moved["memory"] < moved["payload"] // 100, f"through the broker's memory: {moved}")


def _moved(served, fetch):
    """Bytes of the answers, by sendfile, by splice, and through the broker's memory (system calls and io_uring)."""
    shell, pid = served.guest.shell, served.broker.pid
    shell("rm -f /tmp/strace /tmp/calls.*; echo >/sys/kernel/tracing/trace")
    shell("echo 1 >/sys/kernel/tracing/events/io_uring/io_uring_complete/enable")
    shell(f"strace -ff -e trace={kernel_trace.MOVING} -s 0 -o /tmp/calls -p {pid} >/tmp/strace 2>&1 & "
          "until grep -q attached /tmp/strace; do sleep 0.1; done")
    payload = fetch()
    shell("killall -INT strace; while killall -0 strace; do sleep 0.1; done", check=False)
    moved = {"payload": payload, "sendfile": 0, "splice": 0, "memory": 0}
    # The verifier reads logs on file threads, also when a client repeats an offset. That is no part of a response.
    calls = shell(f"for f in /tmp/calls.*; do if grep -qs shard /proc/{pid}/task/${{f##*.}}/comm; "
                  "then cat $f; else grep -v ^pread64 $f || true; fi; done")
    for call in kernel_trace.parse_calls(calls):
        # A short range, or the rest of a long one after a pause, passes through a pipe without a copy. It counts once,
        # on its way to the socket.
        if call.name != "splice" or "SPLICE_F_NONBLOCK" in call.arguments:
            moved[call.name if call.name in ("sendfile", "splice") else "memory"] += max(call.result, 0)
    ring = shell("cat /sys/kernel/tracing/trace")
    moved["memory"] += sum(int(result) for result in re.findall(r"io_uring_complete: .*result (\d+)", ring))
    return moved


def slow_reader(machine):
    """A client with a small window that pauses gets every byte, with each cipher; 200 MB in the long mode."""
    served = machine.keep(Served)
    for cipher in CIPHERS:
        with served.connect(cipher, receive_buffer=4096) as client:
            _read_slowly(machine, served.log, client)


def _read_slowly(machine, log, client):
    for _ in range(_READINGS if machine.long else 1):
        client.sendall(log.request())
        expect_equal(log.check(_receive_slowly(client), True), len(log.stored), "bytes of records")


def _receive_slowly(client, piece=200_000):
    (size,) = struct.unpack(">i", wire.receive_exact(client, 4))
    answer = b""
    while len(answer) < size:
        time.sleep(0.005)
        answer += wire.receive_exact(client, min(piece, size - len(answer)))
    return answer


def new_keys(machine):
    """The kernel keeps the keys of the handshake. A client that demands others gets the answer under way, whole, and
    then the end of the connection in good order, also when it demands them twice; one that only changes its own goes
    on."""
    _expect_close_for_new_keys(machine.keep(Served))


def _expect_close_for_new_keys(served):
    for demands in (1, 2):
        raw = wire.connect(served.guest.ports[TLS_PORT], LIMIT)
        with served.connect(connection=raw) as client:
            client.new_keys(of_both=False)
            client.sendall(served.log.request())
            (size,) = struct.unpack(">i", wire.receive_exact(client, 4))
            answer = wire.receive_exact(client, 100_000)
            raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # they arrive together
            for _ in range(demands):
                client.new_keys(of_both=True)
            raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
            answer += wire.receive_exact(client, size - len(answer))
            served.log.check(answer, True)
            expect_equal(client.recv(1), b"", "behind the answer")


def key_update_needs_the_kernel(machine):
    """OpenSSL 3.5 on Linux 6.12 cannot change the keys either, so the connection closes gracefully."""
    served = Served(machine, series=kernel.LINUX_6_12)
    _expect_close_for_new_keys(served)
    _check_key_limit(served)
    served.guest.power_off()


def key_update_during_sendfile(machine):
    """With Linux 6.14 and OpenSSL 3.5, the keys change inside a file range, and the connection stays zero-copy."""
    served = Served(machine, series=kernel.LATEST)
    with served.connect() as client:
        connection = Connection(over=client)
        # One response of 12 MB exceeds all buffers between the broker and the client.
        log = KnownLog(connection, connection.create_topic("long"), 120, seed=3)
    for backend in ("io_uring", "epoll"):
        served.broker.stop()
        served.start({"pelton.io.backend": backend, "socket.send.buffer.bytes": 65536,
                      "pelton.max.unsent.bytes.per.connection": 32 << 20})
        for demands, cipher in enumerate(("1.3 AES-128", "1.3 AES-256", "1.3 ChaCha20"), 1):
            before = served.offloaded("TlsTxRekeyOk")
            with served.connect(cipher, receive_buffer=65536) as client:
                _update_keys_inside_response(client, log, demands)
                client.new_keys(of_both=True)
                _expect_sendfile(machine, served, client, f"new keys, {backend}, {cipher}")
                expect_equal(client.key_updates, demands + 1, "key updates, with the one between responses")
                client.finish()
                expect_equal(client.recv(1), b"", "the response to close_notify")
            expect_equal(served.offloaded("TlsTxRekeyOk") - before, demands + 1, "keys that the kernel accepted")
        with served.connect(receive_buffer=4096) as client:
            client.sendall(log.request())
            wire.receive_exact(client, 100_000)
            client.new_keys(of_both=True)
            client.reset()
        await_equal(served.offloaded_now, (0, 0), "connections after a reset during a key update", LIMIT)
    expect_equal(served.seen(), 0, "batches in plain text")
    _check_key_limit(served)
    served.guest.power_off()


def _update_keys_inside_response(client, log, demands):
    client.count_key_updates()
    client.sendall(log.request())
    (size,) = struct.unpack(">i", wire.receive_exact(client, 4))
    response = wire.receive_exact(client, 100_000)
    time.sleep(1)  # The broker fills its socket, so that the update has to wait for room.
    client.new_keys(of_both=False)
    for _ in range(demands):
        client.new_keys(of_both=True)
    response += wire.receive_exact(client, size - 200_000)
    expect(client.key_updates > 0, "the keys did not change inside the response")
    response += wire.receive_exact(client, 100_000)
    expect_equal(log.check(response, True), len(log.stored), "bytes of records")


def _check_key_limit(served):
    """No guest can send the 256 GiB of the broker's limit, so a unit test with a low limit runs there."""
    output = served.guest.shell("TMPDIR=/disk reactor_test --gtest_filter='*KernelTlsTest*'", 10 * LIMIT)
    expect("OK ]" in output and "SKIPPED" not in output, output)


def requests_behind_new_keys(machine):
    """Requests that are never read, 1 MB of them, do not take the answer from a client that has not received it yet."""
    served = machine.keep(Served)
    with served.connect(receive_buffer=4096) as client:
        client.sendall(served.log.request(max_bytes=1 << 20))
        client.new_keys(of_both=True)
        requests = served.log.request() * 100
        for _ in range((1 << 20) // len(requests)):
            client.sendall(requests)
        served.log.check(_receive_slowly(client), True)
        expect_equal(client.recv(1), b"", "behind the answer")


def finished_client(machine):
    """A client that has finished and reads slowly gets its answer whole, and then the end, also when the socket is full
    as the kernel takes the last of it."""
    served = machine.keep(Served)
    served.broker.stop()
    served.start({"pelton.fetch.send.path": "copy", "socket.send.buffer.bytes": 32768})
    # The socket takes some 32 KiB each time that it has room. The answers are larger than all that lies between there
    # and here, so that the reader is who is waited for.
    for pages in range(912, 921):
        with served.connect(receive_buffer=4096) as client:
            client.sendall(served.log.request(max_bytes=pages * 4096))
            client.finish()
            got = served.log.check(_receive_slowly(client, 20_000), True)
            expect_equal((got, client.recv(1)), (pages * 4096, b""), "bytes of records, and what is behind the answer")


def refusals(machine):
    """A broken record and a second handshake are answered with an alert, which the kernel encrypts too."""
    served = machine.keep(Served)
    raw = wire.connect(served.guest.ports[TLS_PORT], LIMIT)
    with served.connect(connection=raw) as client:
        served.read(client, (1 << 20,))
        raw.sendall(b"\x17\x03\x03\x00\x20" + bytes(32))
        expect("bad record mac" in _told(lambda: client.recv(1)), "a broken record has no consequence")
    with served.connect("1.2 AES-128") as client:
        served.read(client, (1 << 20,))
        expect("renegotiation" in _told(client.renegotiate), "a second handshake on the connection")


def _told(act):
    try:
        act()
        return ""
    except TlsError as alert:
        return str(alert)


def send_paths(machine):
    """By each way that files can be sent, from the page cache and from the disk, the kernel encrypts every byte; also
    for a client with a small window that pauses, 200 MB in the long mode."""
    served = Served(machine)
    for path in ("auto", "sendfile", "splice", "copy"):
        served.broker.stop()
        served.start({"pelton.fetch.send.path": path})
        before = served.offloaded()
        with served.connect() as client:
            served.read(client, (1 << 20,))
            served.guest.shell("echo 3 >/proc/sys/vm/drop_caches")
            served.read(client, (32 << 20,))
        with served.connect(receive_buffer=4096) as client:
            _read_slowly(machine, served.log, client)
        expect_equal(served.offloaded(), before + 2, f"connections that the kernel encrypted for, by {path}")
    expect_equal(served.seen(), 0, "batches in plain text")
    served.guest.power_off()


def resumption(machine):
    """The kernel encrypts for a resumed session as well."""
    served = machine.keep(Served)
    for cipher in ("1.3 AES-128", "1.2 AES-128"):
        with served.connect(cipher) as first:
            served.read(first, (1 << 20,))
            session = first.session()
        before = served.offloaded()
        with served.connect(cipher, session=session) as again:
            expect(again.resumed(), f"a full handshake, {cipher}")
            served.read(again, (1 << 20,))
        expect_equal(served.offloaded(), before + 1, f"connections that the kernel encrypted for, with {cipher}")


def reload(machine):
    """A new certificate is served to new connections, and older ones go on. Its key is an RSA one: the kernel encrypts
    for handshakes of helper threads too."""
    served = machine.keep(Served)
    renewed = served.authority.issue("broker", issued_as="renewed", key=RSA_KEY)
    with served.connect() as older:
        served.guest.put("/tmp/renewed", renewed.pem.read_bytes())
        served.guest.shell(f"mv /tmp/renewed {CERTIFICATE}")
        end = time.monotonic() + LIMIT
        while _certificate(served).strip() != renewed.certificate.read_text().strip():
            expect(time.monotonic() < end, "the new certificate is not served")
            time.sleep(0.1)
        served.read(older, (1 << 20,))
    before = served.offloaded()
    with served.connect() as newer:
        served.read(newer, (1 << 20,))
    expect_equal(served.offloaded(), before + 1, "connections that the kernel encrypted for")


def _certificate(served):
    """That of a new connection. Only an answer says that the broker's side of the handshake is over, and counted."""
    settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    settings.check_hostname, settings.verify_mode = False, ssl.CERT_NONE
    with settings.wrap_socket(wire.connect(served.guest.ports[TLS_PORT], LIMIT)) as client:
        wire.metadata_brokers(client)
        return ssl.DER_cert_to_PEM_cert(client.getpeercert(binary_form=True))


def resets(machine):
    """Clients that go away in the middle of a slice harm nobody, and are not taken for a fault of the disk."""
    served = machine.keep(Served)
    with served.connect() as other:
        for received in (10, 70_000, 1_000_000):
            with served.connect(receive_buffer=4096) as client:
                client.sendall(served.log.request())
                wire.receive_exact(client, received)
                client.reset()
            served.read(other, (1 << 20,))


def many_connections(machine):
    """All at once, each encrypted by the kernel and each with its own bytes."""
    served = machine.keep(Served)
    await_equal(served.offloaded_now, (0, 0), "connections of earlier cases, by kernel and broker", LIMIT)
    clients, count = [], _CONNECTIONS_LONG if machine.long else _CONNECTIONS
    try:
        for number in range(count):
            clients.append(served.connect())
            clients[-1].sendall(served.log.request(number % served.log.count, 1))
        for number, client in enumerate(clients):
            served.log.check(wire.receive(client), True, number % served.log.count)
        by_kernel, by_broker = served.offloaded_now()
        expect_equal(by_kernel, count, "encrypted by the kernel")
        expect_equal(by_broker, by_kernel, "the broker's own count of them")
    finally:
        for client in clients:
            client.close()


def without_the_kernel(machine):
    """A kernel without the module, and one without a cipher: the broker encrypts itself, every byte is right, and none
    is to be seen on the wire."""
    served = Served(machine, f"mv {_MODULES}/net/tls /tmp/hidden")
    _await_start_line(served, "in user space: the kernel TLS module")
    for cipher in CIPHERS:
        with served.connect(cipher) as client:
            served.read(client, (1 << 20,))
    expect_equal(served.offloaded(), 0, "connections that a missing module encrypted for")
    served.broker.stop()
    served.guest.shell(f"mv /tmp/hidden {_MODULES}/net/tls; rm {_MODULES}/crypto/chacha20poly1305.ko")
    served.start()
    for cipher, offloaded in (("1.3 ChaCha20", 0), ("1.2 ChaCha20", 0), ("1.3 AES-128", 1)):
        with served.connect(cipher) as client:
            served.read(client, (1 << 20,))
        expect_equal(served.offloaded(), offloaded, f"connections that the kernel encrypted for, after {cipher}")
    expect_equal(served.seen(), 0, "batches in plain text")
    served.guest.power_off()


CASES = [every_cipher, zero_copy, zero_copy_on_epoll, zero_copy_after_login, slow_reader, new_keys,
         requests_behind_new_keys, refusals, resumption, reload, resets, many_connections, finished_client, send_paths,
         without_the_kernel]
LONG_CASES = [zero_copy_to_a_follower, key_update_needs_the_kernel, key_update_during_sendfile]
