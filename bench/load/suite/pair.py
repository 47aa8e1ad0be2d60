"""The two brokers side by side, their topics and their warm-up. Each has a plain and a TLS listener; loads take a
broker's `access`, which says how to get in by one of them."""

import time

from bench.load.suite import measure, servers
from bench.load.suite.raw_broker import RawBroker
from tests.support import processes
from tests.support.certificates import RSA_KEY, Authority, tls_settings
from tests.support.connection import Connection

PAGE_CACHE = {"flush.messages": 9223372036854775807}
SYNCED = {"flush.messages": 1}
DEFAULTS = {}  # Pelton and the raw broker sync, and Apache Kafka does not.
RECORD = 1024
# Listeners for TLS beside the usual one, for rows whose `tls` names them: one with an RSA key, and one for which Pelton
# never leaves encrypting to the kernel.
RSA, USER_SPACE = "RSA", "USERSPACE"


def make(kind, work_dir):
    return Access(servers.single(kind, work_dir))


class Access:
    """A broker by one of its listeners: the plain one, or with `ca` that for TLS. All else is the broker's."""

    def __init__(self, broker, port=None, ca=None):
        self._broker, self.port, self.ca = broker, port or broker.port, ca
        self.bootstrap = f"127.0.0.1:{self.port}"
        # Topics are made and deleted there, whatever a load goes through.
        self.plain_port = broker.plain_port if isinstance(broker, Access) else broker.port

    def __getattr__(self, name):
        return getattr(self._broker, name)

    def program_options(self):
        """For the suite's own programs."""
        return ["--port", self.port, *(("--tls-ca", self.ca) if self.ca else ())]

    def client_properties(self):
        """For Java clients."""
        return [] if self.ca is None else [
            "security.protocol=SSL", "ssl.truststore.type=PEM", f"ssl.truststore.location={self.ca}"]


def speaks_tls(kind, work_dir):
    """Whether the broker starts with a TLS listener: a binary from before there were any does not."""
    with_tls = Pair([kind], work_dir / f"tls-{kind}")
    try:
        with_tls.start()
    except AssertionError:
        return False
    with_tls.stop()
    return True


class Pair:
    """Both brokers up together: stopping one for the other's turn would cool it down."""

    def __init__(self, kinds, work_dir, plain_only=(), more=()):
        """plain_only: kinds that have no TLS listeners. more: names of further ones."""
        self.work_dir, self.plain_only = work_dir, plain_only
        self.brokers = {kind: make(kind, work_dir / kind) for kind in kinds}
        self.tls_ports = {kind: {name: processes.free_port() for name in (True, *more)} for kind in kinds}
        folder = work_dir / "certificates"
        folder.mkdir(parents=True)
        authority = Authority(folder)
        self.ca, self.server = authority.certificate, authority.issue("server")
        self.rsa_server = authority.issue("rsa-server", key=RSA_KEY)
        self._raw = None

    def start(self):
        for kind, broker in self.brokers.items():
            broker.start(None if kind in self.plain_only else self._tls_settings(kind))

    def _tls_settings(self, kind):
        usual, *more = self.tls_ports[kind].items()
        settings = tls_settings(self.brokers[kind], usual[1], self.server)
        # Left to themselves, Pelton takes AES-128 and Apache Kafka and the raw programs AES-256, which costs more.
        settings["ssl.cipher.suites"] = "TLS_AES_256_GCM_SHA384"
        if not more:
            return settings
        for key in {"listeners", "advertised.listeners"} & settings.keys():
            settings[key] += "".join(f",{name}://127.0.0.1:{port}" for name, port in more)
        settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL" + "".join(
            f",{name}:SSL" for name, _ in more)
        settings[f"listener.name.{RSA.lower()}.ssl.keystore.location"] = self.rsa_server.pem
        if kind == "pelton":
            settings[f"listener.name.{USER_SPACE.lower()}.pelton.tls.kernel.offload"] = "off"
        return settings

    def access(self, kind, tls=False):
        """tls: True, or one of `more`."""
        if kind == "raw":
            return self._raw_access(tls)
        broker = self.brokers[kind]
        return Access(broker, self.tls_ports[kind][tls], self.ca) if tls else broker

    def _raw_access(self, tls):
        if self._raw is None or not self._raw.alive():
            self._raw = RawBroker(self.work_dir / "raw", self.server.pem)
        return Access(self._raw, self._raw.tls_ports[tls == USER_SPACE], self.ca) if tls else Access(self._raw)

    def stop(self):
        if self._raw is not None:
            self._raw.close()
        for broker in self.brokers.values():
            if broker.alive():
                broker.stop()

    def revive(self):
        """Starts again what a failed sample left dead."""
        for broker in self.brokers.values():
            if not broker.alive():
                broker.start()

    def warm_up(self, gigabytes):
        """Produces so much on each broker. Pelton has no JIT compiler, so the faster load generator is enough."""
        for kind, broker in self.brokers.items():
            if kind == "kafka":
                self._warm_up_jvm(int(gigabytes * 1e9 / RECORD / 2))
            else:
                fill(broker, "warm-up", gigabytes)
                delete_topic(broker, "warm-up")
            print(f"  warmed up {kind}: {gigabytes:g} GB", flush=True)

    def _warm_up_jvm(self, records):
        """Produces and consumes the records in default and again in large batches, and a fifth of them over TLS."""
        broker = self.access("kafka")
        with topic(broker, "warm-up", PAGE_CACHE) as name:
            produce(broker, name, records)
            produce(broker, name, records, LARGE_BATCHES)
            consume(broker, name, 2 * records)
            if "kafka" not in self.plain_only:
                produce(self.access("kafka", True), name, records // 5)
                consume(self.access("kafka", True), name, records // 5)


def warm_up_synced(broker):
    """Sends synced requests to every shard. Pelton writes its journals in the background after the first one."""
    with topic(broker, "warm-up-synced", SYNCED, 64) as name:
        measure.program("commit_probe", *broker.program_options(), "--topic", name, "--ms", 3000)


LARGE_BATCHES = ("batch.size=131072", "linger.ms=5")


class topic:  # noqa: N801 used as a function
    """A topic for the time of a with-block; the block gets its name."""

    def __init__(self, broker, name, configs, partitions=1):
        self._broker, self._name = broker, name
        self._configs, self._partitions = configs, partitions

    def __enter__(self):
        create_topic(self._broker, self._name, self._configs, self._partitions)
        return self._name

    def __exit__(self, *_):
        if self._broker.alive():
            delete_topic(self._broker, self._name)


def config_options(configs):
    """Returns a topic's configuration as options for the suite's programs."""
    return [part for key, value in configs.items() for part in ("--config", f"{key}={value}")]


def request_topic(broker, name, configs, partitions=1):
    """Sends CreateTopics and returns the topic's id."""
    configs = [{"Name": key, "Value": str(value)} for key, value in configs.items()]
    with Connection(broker.plain_port, timeout=60) as connection:
        answer = connection.call("CreateTopics", 7, {"timeoutMs": 60000, "Topics": [
            {"Name": name, "NumPartitions": partitions, "ReplicationFactor": 1,
             "Configs": configs}]})
    created = answer["Topics"][0]
    if created["ErrorCode"] != 0:
        raise AssertionError(f"create {name}: {created}")
    return created["TopicId"]


def create_topic(broker, name, configs, partitions=1):
    """Creates a topic and waits until every partition takes requests: Apache Kafka answers
    CreateTopics before that, with a thousand partitions seconds before."""
    topic_id = request_topic(broker, name, configs, partitions)
    until = time.monotonic() + 60
    with Connection(broker.plain_port, timeout=60) as connection:
        for partition in range(partitions):
            while connection.fetch(topic_id, partition, 0, max_wait=0)["ErrorCode"] != 0:
                if time.monotonic() > until:
                    raise AssertionError(f"{name}: no leader of partition {partition}")
                time.sleep(0.02)


def delete_topic(broker, name):
    with Connection(broker.plain_port) as connection:
        answer = connection.call("DeleteTopics", 6, {
            "Topics": [{"Name": name, "TopicId": bytes(16)}], "TimeoutMs": 30000})
    if answer["Responses"][0]["ErrorCode"] != 0:
        raise AssertionError(f"delete {name}: {answer}")


def _producer_arguments(broker, name, records, properties, payload):
    return ["--bootstrap-server", broker.bootstrap, "--topic", name, "--num-records", records,
            *payload, "--throughput", -1,
            "--command-property", "acks=all", *properties, *broker.client_properties()]


def produce(broker, name, records, properties=(), payload=("--record-size", RECORD), run=measure.tool):
    """producer-perf-test: (MB/s, average latency in ms)."""
    output = run("kafka-producer-perf-test",
                 *_producer_arguments(broker, name, records, properties, payload), timeout=300)
    sent, rate, average, _ = measure.producer_lines(output)[-1]
    if sent != records:
        raise AssertionError(f"{sent} of {records} records sent")
    return rate, average


def consume(broker, name, records, fetch_size=1 << 20, socket_buffer=2 << 20, run=measure.tool):
    """consumer-perf-test: its columns."""
    properties = [part for each in broker.client_properties() for part in ("--command-property", each)]
    output = run(
        "kafka-consumer-perf-test", "--bootstrap-server", broker.bootstrap, "--topic", name,
        "--num-records", records, "--fetch-size", fetch_size,
        "--socket-buffer-size", socket_buffer, "--timeout", 60000, *properties)
    columns = measure.consumer_columns(output)
    if int(columns["data.consumed.in.nMsg"]) < records:
        raise AssertionError(f"consumed {columns} of {records}")
    return columns


def fill(broker, name, gigabytes, records_per_batch=15):
    """Fills a new topic over raw connections: much faster than a JVM."""
    batch = records_per_batch * RECORD
    requests = int(gigabytes * 1e9 / batch) + 1
    measure.program("load_generator", "produce", *broker.program_options(), "--topic", name,
                    "--requests", requests, "--in-flight", 5, "--records", records_per_batch,
                    "--config", f"flush.messages={PAGE_CACHE['flush.messages']}", timeout=300)
    return requests * records_per_batch
