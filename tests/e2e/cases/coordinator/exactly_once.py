"""Real clients process each record exactly once, through aborts and `kill -9` of the client and of the broker.

A loop program takes `BOOTSTRAP PROTOCOL NAME`. NAME is its group and its transactional id. It copies NAME-in to
NAME-out in upper case, at most five records per transaction. When a transaction's records are stored, it prints "open"
and reads "commit" or "abort" from standard input. It exits only after a fatal error, which fails the case."""

import http.client
import json
import select
import subprocess
import time

from tests.e2e.case import case, expect, expect_equal
from tests.e2e.cases.ecosystem.frameworks import CONNECT
from tests.support import brokers, installs, java_clients, kafka_codec, processes, transactional
from tests.support.connection import Connection

# A killed member keeps its partitions until its session expires.
_SHORT_SESSIONS = {
    "group.min.session.timeout.ms": 3000,
    "group.consumer.min.session.timeout.ms": 3000,
    "group.consumer.session.timeout.ms": 3000,
    "group.consumer.min.heartbeat.interval.ms": 200,
    "group.consumer.heartbeat.interval.ms": 200,
}
_LOOPS = {
    "java": lambda: java_clients.reference_command("TransformLoop.java"),
    "confluent": lambda: installs.python_command("confluent.txt", "confluent_loop.py"),
    "franz": lambda: [installs.go_binaries() / "franz"],
    "sarama": lambda: [installs.go_binaries() / "sarama"],
}
_PARTITIONS = (0, 1)
_LIMIT_SECONDS = 120


class _Pipeline:
    """An input topic, an output topic, and the process that copies from one to the other."""

    def __init__(self, context, broker, name):
        self.broker, self.name, self.folder = broker, name, context.folder(name)
        self.written, self.child = [[] for _ in _PARTITIONS], None
        with Connection(broker.port) as connection:
            self.input, self.output = (connection.create_topic(f"{name}-{end}", 2) for end in ("in", "out"))

    def write(self, count):
        with Connection(self.broker.port) as connection:
            for partition, written in enumerate(self.written):
                values = [b"record %d-%d" % (partition, len(written) + number) for number in range(count)]
                records = kafka_codec.batch([(None, value) for value in values], timestamp=int(time.time() * 1000))
                connection.wait_for_leader(self.input, partition)
                expect_equal(connection.produce(self.input, partition, records)["ErrorCode"], 0, "writing the input")
                written += values

    def start(self, command):
        with open(self.folder / "log", "a") as log:
            self.child = processes.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def kill9(self):
        if self.child:
            self.child.kill()
            self.child.communicate()
            self.child = None

    def wait(self, holds, what):
        end = time.monotonic() + _LIMIT_SECONDS
        while not holds():
            if self.child.poll() is not None or time.monotonic() > end:
                log = (self.folder / "log").read_text()[-3000:]
                raise AssertionError(f"{self.name} (exit code {self.child.returncode}) did not {what}:\n{log}")
            time.sleep(0.02)

    def committed(self):
        with Connection(self.broker.port) as connection:
            for partition in _PARTITIONS:
                connection.wait_for_leader(self.output, partition)
            return [
                [value for _, value in transactional.read_committed(connection, self.output, p)] for p in _PARTITIONS
            ]

    def is_open(self):
        with Connection(self.broker.port) as connection:
            return any(transactional.has_open_transaction(connection, self.output, p) for p in _PARTITIONS)

    def stored_count(self):
        """Counts the output records, including those of aborted and open transactions."""
        with Connection(self.broker.port) as connection:
            batches = [batch for partition in _PARTITIONS for batch in connection.read_log(self.output, partition)]
        return sum(batch["count"] for batch in batches if batch["producer"][2] >= 0)

    def expected(self):
        return [[value.upper() for value in written] for written in self.written]


class _Loop(_Pipeline):
    def __init__(self, context, broker, client, protocol):
        super().__init__(context, broker, f"{client}-{protocol}")
        self.protocol, self.command = protocol, [*_LOOPS[client](), broker.bootstrap, protocol, self.name]

    def restart(self):
        self.kill9()
        self.start(self.command)

    def has_opened(self):
        return bool(select.select([self.child.stdout], [], [], 0)[0]) and self.child.stdout.readline() == "open\n"

    def decide(self, decision):
        print(decision, file=self.child.stdin, flush=True)

    def commit_the_rest(self):
        if self.has_opened():
            self.decide("commit")
            return False
        with Connection(self.broker.port) as connection:
            offsets = transactional.stable_offsets(connection, self.name, f"{self.name}-in", _PARTITIONS)
        return offsets == [len(written) for written in self.written]

    def check(self):
        self.wait(lambda: not self.is_open(), "end its last transaction")
        expect_equal(self.committed(), self.expected(), f"committed output of {self.name}")
        expect(self.stored_count() > sum(map(len, self.written)), f"{self.name} left no aborted records")
        with Connection(self.broker.port) as connection:
            groups = connection.call("ListGroups", 5, {})["Groups"]
        types = [group["GroupType"].lower() for group in groups if group["GroupId"] == self.name]
        expect_equal(types, [self.protocol], f"type of group {self.name}")


@case()
def loops(context):
    """All clients go through the same faults side by side. Sarama has only the classic protocol."""
    broker = context.own(_SHORT_SESSIONS)
    variants = [(client, protocol) for client in _LOOPS for protocol in ("classic", "consumer")]
    running = [_Loop(context, broker, *variant) for variant in variants if variant != ("sarama", "consumer")]

    def decide(decision):
        for loop in running:
            loop.wait(loop.has_opened, "open a transaction")
        for loop in running if decision else ():
            loop.decide(decision)

    def crash_broker():
        broker.kill9()
        broker.start()

    try:
        for loop in running:
            loop.write(40)
            loop.restart()
        for decision in ("abort", "commit", "abort", None):
            decide(decision)
        crash_broker()  # Every transaction is open.
        for loop in running:
            loop.decide("commit")
        decide("commit")
        crash_broker()  # The commits are in flight.
        decide("abort")
        for decision in (None, "commit") if context.long else (None,):
            decide(decision)
            for loop in running:
                loop.restart()
        decide("abort")
        for loop in running:
            loop.wait(loop.commit_the_rest, "commit all its input")
            loop.check()
    finally:
        for loop in running:
            loop.kill9()


@case(heavy="downloads Flink")
def flink(context):
    """After a restore, Flink resumes the checkpoint's transactions by producer id and epoch, and aborts later ones."""
    broker = context.own()
    job = _Pipeline(context, broker, "flink")

    def start(mode):
        checkpoints = sorted(job.folder.glob("*/chk-*/_metadata"), key=lambda path: path.stat().st_mtime_ns)
        restored = [path.parent for path in checkpoints[-1:]]
        arguments = (broker.bootstrap, job.name, job.folder, mode, *restored)
        job.start(java_clients.command(*java_clients.FLINK, *arguments, heap="1g"))

    def wait_for_output():
        job.wait(lambda: sum(map(len, job.committed())) >= sum(map(len, job.written)), "commit all its input")

    try:
        job.write(100)
        start("normal")
        wait_for_output()
        job.kill9()
        job.write(100)
        start("no-commits")
        checkpoint = processes.read_line(job.child, _LIMIT_SECONDS).strip()
        job.wait(lambda: any(job.folder.glob(f"*/chk-{checkpoint}/_metadata")), "complete the checkpoint")
        job.kill9()
        expect(job.is_open(), "Flink left no transaction to resume")
        broker.kill9()
        broker.start()
        start("no-checkpoints")
        job.wait(lambda: job.stored_count() >= 400, "write uncommitted records")
        expect(sum(map(len, job.committed())) > 200, "the checkpoint's transactions were not committed")
        job.kill9()
        expect(job.is_open(), "Flink left no transaction to abort")
        start("normal")
        wait_for_output()
        job.write(100)
        broker.kill9()
        broker.start()
        job.write(100)
        wait_for_output()
        job.wait(lambda: not job.is_open(), "end its last transaction")
        expect_equal(sorted(sum(job.committed(), [])), sorted(sum(job.expected(), [])), "committed output")
    finally:
        job.kill9()


@case(heavy="downloads Kafka Connect")
def connect_source(context):
    """A distributed Connect worker with exactly-once source support copies a file. It is killed in a transaction."""
    broker = context.own(_SHORT_SESSIONS)
    worker = _Pipeline(context, broker, "connect")
    source, lines, port = worker.folder / "source.txt", [], processes.free_port()
    settings = {
        "bootstrap.servers": broker.bootstrap,
        "group.id": "connect",
        "exactly.once.source.support": "enabled",
        "listeners": f"http://127.0.0.1:{port}",
        "plugin.discovery": "service_load",
        "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 1000,
        "scheduled.rebalance.max.delay.ms": 0,
        "offset.storage.partitions": 2,
        "status.storage.partitions": 1,
    }
    for store in ("config", "offset", "status"):
        settings |= {f"{store}.storage.topic": f"connect-{store}", f"{store}.storage.replication.factor": 1}
    for part in ("key", "value"):
        settings[f"{part}.converter"] = "org.apache.kafka.connect.storage.StringConverter"
    brokers.write_properties(worker.folder / "worker.properties", settings)
    command = ["java", "-Xmx512m", *java_clients.FLAGS, "-cp", f"{java_clients.libraries(*CONNECT)}/*"]
    command += ["org.apache.kafka.connect.cli.ConnectDistributed", worker.folder / "worker.properties"]

    def append():
        more = [b"line %d" % (len(lines) + number) for number in range(200)]
        with open(source, "ab") as file:
            file.write(b"".join(line + b"\n" for line in more))
        lines.extend(more)

    def configure(boundary):
        """The boundary "interval" keeps the transaction open for longer than the case runs."""
        config = {"connector.class": "FileStreamSource", "file": str(source), "topic": "connect-out"}
        config |= {"transaction.boundary": boundary, "transaction.boundary.interval.ms": 500_000}
        worker.wait(lambda: _put(port, "/connectors/source/config", config), "accept the connector")

    def wait_for_output():
        worker.wait(lambda: sum(map(len, worker.committed())) >= len(lines), "commit all lines")

    try:
        append()
        worker.start(command)
        configure("interval")
        worker.wait(lambda: worker.stored_count() >= len(lines), "write uncommitted records")
        worker.kill9()
        expect(worker.is_open(), "Connect left no open transaction")
        broker.kill9()
        broker.start()
        worker.start(command)
        configure("poll")
        wait_for_output()
        worker.kill9()
        append()
        worker.start(command)
        wait_for_output()
        worker.wait(lambda: not worker.is_open(), "end its last transaction")
        expect_equal(sorted(sum(worker.committed(), [])), sorted(lines), "committed lines")
    finally:
        worker.kill9()


def _put(port, path, body):
    """Returns whether the worker's REST interface accepted the request."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=_LIMIT_SECONDS)
    try:
        connection.request("PUT", path, json.dumps(body), {"Content-Type": "application/json"})
        return connection.getresponse().status in (200, 201)
    except ConnectionError:
        return False
    finally:
        connection.close()
