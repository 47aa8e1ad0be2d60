"""The servers of bench/load/compare_latency."""

import argparse
import contextlib
import dataclasses
import functools
import os
import pathlib
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from bench.load.suite import baseline, pair
from bench.load.suite.disks import OWN, Disks
from bench.load.suite.raw_broker import RawBroker
from tests.e2e.case import expect
from tests.support import brokers, kraft, metrics
from tests.support.cluster import Cluster
from tests.support.connection import Connection

CHECK_INTERVAL_S = 0.25
PROMPT_WORK = dict.fromkeys(
    [
        "log.retention.check.interval.ms",
        "log.initial.task.delay.ms",
        "log.segment.delete.delay.ms",
        "log.cleaner.backoff.ms",
    ],
    int(CHECK_INTERVAL_S * 1000),
)
# These keys return to the brokers' defaults from the values for tests.
_MEMBER_DEFAULTS = dict.fromkeys(
    ["broker.heartbeat.interval.ms", "replica.fetch.backoff.ms", "log.cleaner.dedupe.buffer.size", *kraft.FEW_THREADS]
)
KAFKA_HEAP, KAFKA_FLAGS = "1g", ["-Xms1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"]
_NO_SUCH_REPLICA = (3, 9)  # These are UNKNOWN_TOPIC_OR_PARTITION and REPLICA_NOT_AVAILABLE.


@dataclasses.dataclass(frozen=True)
class Needs:
    """What a case needs of its broker."""

    disk: str = OWN
    second_directory: bool = False
    second_broker: bool = False


@dataclasses.dataclass
class Subject:
    """The measured server. Its new topics go to `log_dirs[0]`, and `log_dirs[1]`, if any, is on the same disk."""

    broker: Any
    log_dirs: list[pathlib.Path]
    cluster: Any = None

    def create_topic(self, name: str, partitions: int, configs: Mapping[str, object]) -> bytes:
        """Returns the topic's id when all its partitions accept requests."""
        self.prefer_first_directory(name, partitions)
        if self.cluster:
            topic_id = self.cluster.create_topic(name, [[self.broker.id]] * partitions, configs, wait=False)
        else:
            topic_id = pair.request_topic(pair.Access(self.broker), name, configs, partitions)
        with Connection(self.broker.port, timeout=60) as connection:
            for partition in range(partitions):
                connection.wait_for_leader(topic_id, partition)
        wait_until(
            lambda: len(list(self.log_dirs[0].glob(f"{name}-*"))) == partitions,
            f"{self.log_dirs[0]} lacks partitions of {name}",
        )
        return bytes(topic_id)

    def prefer_first_directory(self, topic: str, partitions: int) -> None:
        """The broker remembers the directory for replicas that it does not have yet."""
        if len(self.log_dirs) > 1:
            self.request_directory(topic, partitions, self.log_dirs[0], _NO_SUCH_REPLICA)

    def request_directory(
        self, topic: str, partitions: int, folder: pathlib.Path, allowed: Sequence[int] = (0,)
    ) -> None:
        request = {"Dirs": [{"Path": str(folder), "Topics": [{"Name": topic, "Partitions": list(range(partitions))}]}]}
        with Connection(self.broker.port, timeout=60) as connection:
            [result] = connection.call("AlterReplicaLogDirs", 2, request)["Results"]
        errors = {row["ErrorCode"] for row in result["Partitions"]}
        expect(errors <= set(allowed), f"AlterReplicaLogDirs for {topic} returned the errors {errors}")

    def delete_topic(self, name: str) -> None:
        """Returns when the files are gone, so that their deletion does not disturb the next sample."""
        pair.delete_topic(pair.Access(self.broker), name)
        self.await_deletion(name)

    def await_deletion(self, topic: str) -> None:
        others = [node.data_dir for node in self.cluster.brokers.values()] if self.cluster else []
        wait_until(
            lambda: not any(any(folder.glob(f"{topic}-*")) for folder in (*self.log_dirs, *others)),
            f"the files of the deleted topic {topic} remain",
        )

    def unlinked_bytes(self, topic: str) -> int:
        """Returns the size of the topic's deleted segments that the broker has open, because they are not freed yet."""
        total = 0
        for descriptor in pathlib.Path(f"/proc/{self.broker.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                target = str(descriptor.readlink())
                if f"/{topic}-" in target and ".log" in target and target.endswith("(deleted)"):
                    total += descriptor.stat().st_size
        return total


def segment_sizes(log_dir: pathlib.Path, topic: str) -> dict[str, int]:
    """Returns the sizes of the topic's segments by path. Renamed files and directories count too."""
    sizes = {}
    for folder in log_dir.glob(f"{topic}-*"):
        with contextlib.suppress(FileNotFoundError), os.scandir(folder) as entries:
            for entry in entries:
                with contextlib.suppress(FileNotFoundError):
                    if ".log" in entry.name:
                        sizes[entry.path] = entry.stat().st_size
    return sizes


def wait_until(holds: Callable[[], bool], otherwise: str, interval_s: float = 0.05) -> None:
    end = time.monotonic() + 90
    while not holds():
        expect(time.monotonic() < end, otherwise)
        time.sleep(interval_s)


class Subjects:
    """Starts the servers. One Apache Kafka broker serves all cases, because its warm-up takes long."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, arguments: argparse.Namespace) -> None:
        self._work_dir, self._cleanup, self._arguments = work_dir, cleanup, arguments
        self.disks = Disks(work_dir, cleanup)
        self._roots = self.disks.roots

    def start(self, kind: str, needs: Needs, held: contextlib.ExitStack) -> Subject:
        """Returns a server that lasts at least until `held` closes."""
        if kind == "kafka":
            return self._kafka_subject(needs)
        work_dir, on_disk = (
            pathlib.Path(held.enter_context(tempfile.TemporaryDirectory(prefix=f"{kind}-", dir=self._roots[disk])))
            for disk in (OWN, needs.disk)
        )
        if kind == "raw":
            raw = held.enter_context(contextlib.closing(RawBroker(work_dir)))
            # Only the journal is on the measured disk. The logs are deleted before the kernel writes them back.
            raw.data_dir.mkdir()
            (raw.data_dir / "journal").symlink_to(on_disk / "journal")
            return Subject(raw, [raw.data_dir])
        return self._pelton(kind, needs, work_dir, on_disk, held)

    def _pelton(
        self, kind: str, needs: Needs, work_dir: pathlib.Path, on_disk: pathlib.Path, held: contextlib.ExitStack
    ) -> Subject:
        binary, overrides = baseline.binary(self._arguments, kind), baseline.overrides(self._arguments, kind)
        log_dirs = [on_disk / name for name in ("first", "second")[: 1 + needs.second_directory]]
        own = {"log.dirs": ",".join(map(str, log_dirs))}
        if needs.second_broker:
            cluster = held.enter_context(contextlib.closing(quiet_cluster(work_dir, ["pelton"] * 2, overrides)))
            for node in cluster.brokers.values():
                node.binary = binary
            cluster.brokers[1].overrides |= own
            return Subject(cluster.start().brokers[1], log_dirs, cluster)
        broker = held.enter_context(contextlib.closing(brokers.Pelton(work_dir)))
        broker.binary = binary
        return Subject(broker.start(PROMPT_WORK | metrics.listener() | own | overrides), log_dirs)

    def _kafka_subject(self, needs: Needs) -> Subject:
        cluster = self._kafka
        if needs.second_broker and len(cluster.brokers) == 1:
            with self.awake("kafka"):
                cluster.add_broker("kafka")
                cluster.start()
        return Subject(cluster.brokers[1], [self._roots[needs.disk] / "kafka", self._work_dir / "kafka-2"], cluster)

    @functools.cached_property
    def _kafka(self) -> Any:
        cluster = quiet_cluster(self._work_dir / "cluster", ["kafka"], {})
        self._cleanup.callback(cluster.close)
        log_dirs = [*(root / "kafka" for root in self._roots.values()), self._work_dir / "kafka-2"]
        node = cluster.brokers[1]
        node.overrides["log.dirs"] = ",".join(map(str, log_dirs))
        node.heap, node.jvm_flags = KAFKA_HEAP, KAFKA_FLAGS
        cluster.start()
        node.pause()
        return cluster

    @contextlib.contextmanager
    def awake(self, kind: str) -> Iterator[None]:
        """Apache Kafka's brokers are paused outside this context, because an idle one still syncs checkpoint files."""
        nodes = self._kafka.brokers.values() if kind == "kafka" else ()
        for node in nodes:
            node.resume()
        try:
            yield
        finally:
            for node in nodes:
                if node.alive():
                    node.pause()


def quiet_cluster(work_dir: pathlib.Path, kinds: list[str], overrides: dict[str, str]) -> Any:
    """The session outlasts any pause of a broker, and the idle controller does not write to the disk."""
    settings = _MEMBER_DEFAULTS | PROMPT_WORK | overrides
    controller = {"metadata.max.idle.interval.ms": 0}
    return Cluster(work_dir, kinds, settings, controller_overrides=controller, session_ms=3_600_000)
