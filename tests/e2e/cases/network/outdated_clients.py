"""The log names the cause when the broker refuses an outdated client."""

import contextlib
import os
import struct
import subprocess
import zlib

from tests.e2e.case import await_log, await_that, case, expect, expect_equal
from tests.e2e.cases.security.tls_certificates import Served
from tests.support import cache, certificates, kafka_codec, processes, sasl, wire
from tests.support.connection import Connection
from tests.support.kdc import Kdc
from tests.support.secured import Secured

_PELTON = ("pelton",)


def _send(port, data):
    with wire.connect(port, 60) as client, contextlib.suppress(ConnectionError):
        client.sendall(data)
        while client.recv(4096):
            pass


def _expect_cause(broker, port, data, cause):
    """Reconnects as a client does, because the broker logs only one closed connection per second."""

    def is_logged():
        _send(port, data)
        return cause in broker.log_file.read_text()

    await_that(is_logged, f"the log lacks {cause!r}")


def _expect_kcat_cause(broker, version, arguments, cause, environment=None):
    pinned = ["-X", "api.version.request=false", "-X", f"broker.version.fallback={version}"]
    command = [cache.program("kcat", "kcat"), *pinned, "-m", "60", *arguments.split()]
    with processes.spawn(command, env=environment, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as child:
        try:
            child.stdin.write(b"record\n")
            child.stdin.close()
            await_log(broker, cause)
        finally:
            child.kill()


@case(brokers=_PELTON)
def versions_and_formats(context):
    broker = context.own()
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("old")
        for magic in (0, 1):
            body = bytes([magic, 0]) + bytes(8 * magic) + struct.pack(">ii", -1, 0)
            message = struct.pack(">qiI", 0, len(body) + 4, zlib.crc32(body)) + body
            expect_equal(connection.produce(topic_id, 0, message)["ErrorCode"], 87, "error code (INVALID_RECORD)")
    for version, mode, cause in [
        ("0.9.0", "-P", "too old: it sent Produce version 1 (message format v0 or v1"),
        ("0.9.0", "-C -p 0 -o 0", "too old: it sent Fetch version 1 (message format v0 or v1"),
        ("0.8.2", "-C -p 0 -o end", "too old: it sent ListOffsets version 0, and the oldest supported version is 1"),
    ]:
        _expect_kcat_cause(broker, version, f"-b 127.0.0.1:{broker.port} -t old {mode}", cause)
    for key, version, cause in [
        (kafka_codec.api_key("OffsetCommit"), 1, "too old: it sent OffsetCommit version 1"),
        (kafka_codec.api_key("CreateTopics"), 0, "too old: it sent CreateTopics version 0"),
        (6, 5, "UpdateMetadata was removed"),
        (wire.METADATA, 77, "Metadata version 77 is too new"),
    ]:
        _expect_cause(broker, broker.port, wire.request(key, version, 1, b"\0"), cause)
    log = broker.log_file.read_text()
    expect_equal(log.count('topic="old" api_version=13 reason="message format older than v2"'), 2, "rejected batches")
    expect("not a Kafka client" not in log, log)


@case(brokers=_PELTON)
def logins_without_a_handshake(context):
    site = Secured(context.own_unstarted(), mechanisms=[sasl.PLAIN]).start()
    with Kdc(context.folder("kdc")) as kdc:
        kdc.add("kafka/localhost")
        kdc.add("alice")
        kdc.kinit("alice")
        arguments = f"-L -b localhost:{site.port} -X broker.address.family=v4 -X security.protocol=SASL_PLAINTEXT"
        arguments += " -X sasl.kerberos.min.time.before.relogin=0"
        cause = "raw Kerberos token without a SaslHandshake"
        _expect_kcat_cause(site.broker, "0.9.0", arguments, cause, os.environ | kdc.environment)
    token = b"\0alice\0hidden-secret"
    for data, cause in [
        (wire.request(wire.API_VERSIONS, 0, 1) * 2, "repeated ApiVersions before the SASL handshake"),
        (wire.request(kafka_codec.api_key("SaslAuthenticate"), 0, 1), "SaslAuthenticate before the SASL handshake"),
        (struct.pack(">i", len(token)) + token, "raw SASL token without a SaslHandshake"),
    ]:
        _expect_cause(site.broker, site.port, data, cause)
    log = site.broker.log_file.read_text()
    expect("not a Kafka client" not in log and "hidden-secret" not in log, log)


def _hello(minor):
    """Returns a ClientHello of version 3.minor that offers only TLS_RSA_WITH_3DES_EDE_CBC_SHA."""
    body = bytes([3, minor]) + bytes(33) + b"\0\2\0\x0a\1\0"
    return struct.pack(">BBBHBxH", 22, 3, minor, len(body) + 4, 1, len(body)) + body


@case(long=True, brokers=_PELTON)
def old_tls(context):
    served = Served(context, certificates.Authority(context.folder("certificates")).issue("broker").pem)
    for hello, cause in [
        (_hello(0), "offers at most SSLv3"),
        (_hello(1), "offers at most TLSv1.0"),
        (_hello(2), "offers at most TLSv1.1"),
        (_hello(3), "offers no algorithms that fit ssl.cipher.suites"),
        (b"\x80\x1c\1\3\1\0\3\0\0\0\x10\0\0\x0a" + bytes(16), "SSLv2 hello"),
    ]:
        _expect_cause(served.broker, served.port, hello, cause)
