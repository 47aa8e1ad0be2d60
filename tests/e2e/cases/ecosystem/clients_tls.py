"""Clients over TLS and mutual TLS: write, read in a group, restart, resume."""

import functools

from tests.e2e import records
from tests.e2e.case import case, expect_equal
from tests.support import certificates, clients, processes

_FIRST, _REST = 600, 400
_NAMES = ("java", "java_3_9", "confluent", "kcat", "franz", "sarama", "aiokafka", "kafka_python", "kafkajs", "rdkafka",
          "pelton")


class _Listeners:
    """One broker for all these cases: TLS, and mutual TLS, on listeners of their own."""

    def __init__(self, context):
        self.authority = certificates.Authority(context.folder("certificates"))
        broker = self.authority.issue("broker")
        self.client = self.authority.issue("client", "/C=DE/O=Org/OU=Dept/CN=client")
        self.ports = {"tls": processes.free_port(), "mutual": processes.free_port()}
        self.broker = context.own_unstarted()
        listeners = (f"PLAINTEXT://127.0.0.1:{self.broker.port},TLS://127.0.0.1:{self.ports['tls']},"
                     f"MUTUAL://127.0.0.1:{self.ports['mutual']}")
        controller = f",CONTROLLER://127.0.0.1:{self.broker.controller_port}" if context.kind == "kafka" else ""
        self.broker.start({
            "listeners": listeners + controller, "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,TLS:SSL,MUTUAL:SSL,CONTROLLER:PLAINTEXT",
            "ssl.keystore.type": "PKCS12", "ssl.keystore.location": broker.pkcs12,
            "ssl.keystore.password": certificates.PASSWORD, "ssl.key.password": certificates.PASSWORD,
            "ssl.truststore.type": "PKCS12", "ssl.truststore.location": self.authority.truststore,
            "ssl.truststore.password": certificates.PASSWORD,
            "listener.name.mutual.ssl.client.auth": "required"})

    def security(self, name):
        return certificates.security_of(self.authority, self.client if name == "mutual" else None)


def write_and_resume(context, client):
    """On each listener: write 1,000, take 600 in a group, end; a new process takes the other 400."""
    listeners = _Listeners(context)
    for name, port in listeners.ports.items():
        topic, folder, bootstrap = context.topic(f"{client.name}-{name}"), context.folder(name), f"127.0.0.1:{port}"
        originals = records.make(topic, writer=client)
        source = records.save(folder / "written", originals)
        jobs = [{"op": "create", "topic": topic, "partitions": records.PARTITIONS},
                {"op": "write", "topic": topic, "codec": "none", "file": str(source)},
                _read(topic, folder / "first", _FIRST, 0)]
        expect_equal(_run(client, bootstrap, jobs, listeners.security(name)), [0, records.COUNT, _FIRST], name)
        rest = [_read(topic, folder / "rest", _REST, 150)]
        expect_equal(_run(client, bootstrap, rest, listeners.security(name)), [_REST], f"{name}, restarted")
        dumped = records.load(folder / "first") + records.load(folder / "rest")
        records.expect_same(dumped, originals, topic, client, client)


def _read(topic, path, count, extra_ms):
    return {"op": "read", "topics": [topic], "group": f"resume-{topic}", "count": count, "from": [],
            "extra_ms": extra_ms, "file": str(path)}


def _run(client, bootstrap, jobs, security):
    return client.run(bootstrap, [job | {"security": security} for job in jobs])


def _cases():
    for name in _NAMES:
        client = clients.ALL[name]
        function = functools.partial(write_and_resume, client=client)
        function.__module__ = __name__
        function.__doc__ = f"{client.name}: {write_and_resume.__doc__}"
        yield client.name, case(smoke=client.name == "confluent", heavy=client.heavy)(function)


globals().update(_cases())
