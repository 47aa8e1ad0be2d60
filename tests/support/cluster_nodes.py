"""The processes of a test cluster: Apache Kafka controllers, and brokers of either kind."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import time

from tests.support import brokers, journals, kafka_tools, kraft, metrics, processes
from tests.support.connection import Connection

_BOTH_KINDS = (
    brokers.COMMON
    | brokers.NO_RETENTION
    | {
        "broker.heartbeat.interval.ms": 300,
        "initial.broker.registration.timeout.ms": 180_000,
        "replica.fetch.backoff.ms": 100,
    }
)


class Node(brokers.Broker):
    """A node keeps its address and directory across restarts. An override of None removes a setting of the fixture."""

    start_limit = 180.0
    stop_limit = 90.0

    def __init__(self, cluster, node_id, kind, overrides):
        super().__init__(cluster.work_dir / f"node-{node_id}")
        self.cluster, self.id, self.kind = cluster, node_id, kind
        self.overrides = dict(overrides)
        self.properties = self.work_dir / "server.properties"
        self.host = processes.LOOPBACK
        self.environment = {"CLUSTER_ID": cluster.id}
        self.runner = ()  # This prefix of the command line must exec the node, as prlimit(1) and nsenter(1) do.
        self.jvm_flags = None  # A list replaces the flags for a fast start.
        self.paused = False
        self._should_run = False

    @property
    def name(self):
        return f"{self.kind} {self.id}"

    @property
    def clean_exits(self):
        return (0,) if self.kind == "pelton" else (0, 143)

    @property
    def bootstrap(self):
        return f"{self.host}:{self.port}"

    def connect(self, timeout=60):
        """Returns a Connection. Replace this attribute if the node's listener needs TLS or SASL."""
        return Connection(self.port, timeout, host=self.host)

    def call(self, api, version, body, timeout=60):
        with self.connect(timeout) as connection:
            return connection.call(api, version, body)

    def settings(self):
        merged = self._defaults() | self.cluster.common_settings() | self.overrides
        return {key: value for key, value in merged.items() if value is not None}

    def launch(self, overrides=None):
        """Starts the process without waiting for it. Overrides stay in force for later starts."""
        assert not self.alive(), f"{self.name} is already running"
        self.overrides |= overrides or {}
        brokers.write_properties(self.properties, self.settings())
        self.prepare()
        with open(self.log_file, "ab") as log:
            self._process = processes.spawn(
                [*self.runner, *self.command()],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=os.environ | self.environment,
                cwd=self.work_dir,
            )
        self.paused, self._should_run = False, True
        return self

    def await_ready(self):
        end = time.monotonic() + self.start_limit
        while time.monotonic() < end:
            self.cluster.expect_no_crash()
            with contextlib.suppress(OSError):
                if self._is_ready():
                    return self
            time.sleep(0.05)
        raise AssertionError(f"{self.name} is not ready after {self.start_limit} s")

    def start(self, overrides=None):
        return self.launch(overrides).await_ready()

    def stop(self):
        self._should_run = False
        return super().stop()

    def kill9(self):
        self._should_run = False
        super().kill9()

    def send_kill(self):
        """Unlike kill9(), it does not wait, so the node may still be in a system call. Call kill9() afterwards."""
        self._should_run = False
        self._process.kill()

    def wait(self):
        """Waits for an exit that the test expects, and returns its code."""
        self._should_run = False
        return super().wait()

    def send_stop(self):
        """Unlike pause(), it does not wait for the threads that are in a system call."""
        self._process.send_signal(signal.SIGSTOP)
        self.paused = True

    def pause(self):
        self.send_stop()
        os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self):
        self._process.send_signal(signal.SIGCONT)
        self.paused = False

    def running(self):
        return self.alive() and not self.paused

    def crashed(self):
        return self._should_run and not self.alive()

    def log_dirs(self):
        return [pathlib.Path(path) for path in str(self.settings()["log.dirs"]).split(",")]

    def wipe(self):
        assert not self.alive(), f"{self.name} is still running"
        for folder in self.log_dirs():
            shutil.rmtree(folder)

    def log_tail(self, lines=25):
        state = "running" if self.alive() else f"exit code {self._process and self._process.returncode}"
        text = self.log_file.read_text(errors="backslashreplace") if self.log_file.exists() else ""
        kept = [line[:400] for line in text.splitlines() if not line.startswith("\tat ")]
        return "\n".join([f"--- {self.name} ({state}): {self.log_file}", *kept[-lines:]])


class Controller(Node):
    heap = "128m"

    def prepare(self):
        if (self.data_dir / "meta.properties").exists():
            return
        cluster = self.cluster
        if not cluster.dynamic_quorum:
            kraft.format_static_controller(self.data_dir, cluster.id, self.id, cluster.format_arguments)
            return
        # The last part of an entry is a directory id, which has 22 base64 digits.
        voters = ",".join(f"{node.id}@{node.bootstrap}:controller{node.id:011}A" for node in cluster.controllers)
        arguments = ["-t", cluster.id, "-c", self.properties, "--initial-controllers", voters]
        kafka_tools.run("kafka-storage", "format", *arguments, *cluster.format_arguments, timeout=self.start_limit)

    def command(self):
        return kraft.server_command(self.properties, self.heap, self.jvm_flags)

    def is_active(self):
        body = {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]}
        with contextlib.suppress(OSError):
            for topic in self.call("DescribeQuorum", 2, body, timeout=5)["Topics"]:
                return topic["Partitions"][0]["ErrorCode"] == 0
        return False

    def _defaults(self):
        return kraft.controller_settings(self.id, self.bootstrap, self.data_dir) | {
            "auto.leader.rebalance.enable": "false",
            "num.partitions": brokers.COMMON["num.partitions"],
        }

    def _is_ready(self):
        return self.call("ApiVersions", 0, {}, timeout=5)["ErrorCode"] == 0


class Member(Node):
    """A broker, whose `kind` is "pelton" or "kafka". It is ready when its own metadata lists it as unfenced."""

    heap = "384m"

    def __init__(self, cluster, node_id, kind, overrides):
        super().__init__(cluster, node_id, kind, metrics.listener() | overrides)
        self.binary = brokers.pelton_binary()

    def prepare(self):
        for folder in self.log_dirs():
            if self.kind == "kafka" and not (folder / "meta.properties").exists():
                kraft.write_identity(folder, self.cluster.id, self.id)

    def command(self):
        if self.kind == "pelton":
            return [self.binary, self.properties]
        return kraft.server_command(self.properties, self.heap, self.jvm_flags)

    def switch(self, kind):
        """Shuts the broker down if it is running, and starts a broker of this kind on the same directories."""
        if self.alive():
            self.stop()
        self.kind = kind
        return self.start()

    def partition_dirs(self, topic):
        return sorted(path for folder in self.log_dirs() for path in folder.glob(f"{topic}-[0-9]*"))

    def stored_batches(self, topic, partition=0):
        """Returns the whole batches in the replica's segment files and journals, as {base offset: bytes}."""
        found = {}
        folders = [folder for top in self.log_dirs() for folder in top.glob(f"{topic}-{partition}")]
        for data in (each for folder in folders for each in journals.stored_segments(folder)):
            position = 0
            while (size := int.from_bytes(data[position + 8 : position + 12])) and position + 12 + size <= len(data):
                base = int.from_bytes(data[position : position + 8])
                assert base not in found, f"{self.name} stores offset {base} of {topic}-{partition} twice"
                found[base] = data[position : position + 12 + size]
                position += 12 + size
        return found

    def _defaults(self):
        if self.kind == "pelton":
            specific = brokers.backend_setting()
        else:
            specific = kraft.FEW_THREADS | {"log.cleaner.dedupe.buffer.size": 4 << 20}
        replication = kraft.internal_replication(len(self.cluster.brokers))
        return _BOTH_KINDS | replication | specific | kraft.broker_settings(self.id, self.bootstrap, self.data_dir)

    def _is_ready(self):
        return any(row["NodeId"] == self.id for row in self.call("Metadata", 12, {"Topics": []}, timeout=5)["Brokers"])
