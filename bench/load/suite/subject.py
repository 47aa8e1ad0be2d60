"""A measured broker with its log directories, and the sites that the sections `paced` and `background` share."""

import contextlib
import dataclasses
import os
import pathlib
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from bench.load.suite import paced_load, pair, servers
from bench.load.suite.context import Context
from bench.load.suite.disks import OWN, Disks
from bench.load.suite.paced_load import LIGHT, STEADY, WIDE, Load
from bench.load.suite.raw_broker import RawBroker
from tests.e2e.case import expect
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
_DIRECTORIES = ("first", "second")
# Each load has this share of Apache Kafka's warm-up.
_JVM_WARM_UP = ((WIDE, 0.15), (LIGHT, 0.1), (STEADY, 0.75))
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
    is_shared: bool = False  # The broker outlasts the case, so its topics must be deleted.

    @contextlib.contextmanager
    def awake(self) -> Iterator[None]:
        """A shared member of a cluster is paused outside this context, because an idle one syncs checkpoint files."""
        pauses = self.is_shared and self.cluster
        if pauses:
            self.broker.resume()
        try:
            yield
        finally:
            if pauses and self.broker.alive():
                self.broker.pause()

    def new_topic(self, load: Load) -> str:
        name = f"load{time.monotonic_ns()}"
        topic_id = self.create_topic(name, load.partitions, load.configs())
        if load.has_retention:
            paced_load.stagger(load, self.broker.port, topic_id)
        return name

    def warm_up_jvm(self, seconds: float) -> None:
        print(f"Warming up Apache Kafka for {seconds:g} s", flush=True)
        for load, share in _JVM_WARM_UP:
            topic = self.new_topic(dataclasses.replace(load, has_retention=load is STEADY))
            with paced_load.running(load, self.broker.port, topic, seconds + 60) as client:
                client.begin()
                time.sleep(seconds * share)
                client.end()
            self.discard_topic(topic)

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

    def discard_topic(self, name: str, is_deleted: bool = False) -> None:
        """Returns when the files are gone. Any other broker than a shared one is about to be removed with them."""
        if not self.is_shared or not self.broker.alive():
            return
        if not is_deleted:
            pair.delete_topic(pair.Access(self.broker), name)
        wait_until(
            lambda: not any(any(folder.glob(f"{name}-*")) for folder in self.log_dirs),
            f"the files of the deleted topic {name} remain",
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


def in_memory(held: contextlib.ExitStack) -> pathlib.Path:
    return pathlib.Path(held.enter_context(tempfile.TemporaryDirectory(prefix="pelton-", dir="/dev/shm")))


def quiet_cluster(_context: Context, _folder: pathlib.Path, held: contextlib.ExitStack) -> Any:
    """The session outlasts any pause of a broker, and the controller does not write to a disk."""
    cluster = servers.cluster(in_memory(held), 3_600_000, {"metadata.max.idle.interval.ms": 0})
    return held.enter_context(contextlib.closing(cluster)).start()


def warm_kafka(context: Context, _folder: pathlib.Path, held: contextlib.ExitStack) -> Any:
    """One Apache Kafka broker serves all cases, because its warm-up takes long. It is paused afterwards."""
    roots = dict.fromkeys(context.site(Disks).roots.values())
    log_dirs = [root / f"kafka-{name}" for root in roots for name in _DIRECTORIES]
    cluster = context.site(quiet_cluster)
    node = servers.add_member(cluster, "kafka", PROMPT_WORK | {"log.dirs": ",".join(map(str, log_dirs))})
    held.callback(node.close)
    Subject(node.start(), log_dirs, cluster, is_shared=True).warm_up_jvm(context.pick(90, 5))
    node.pause()
    return node


SHARED = (Disks, quiet_cluster, warm_kafka)


@contextlib.contextmanager
def started(
    context: Context, kind: str, needs: Needs, settings: Mapping[str, object] | None = None, runner: Sequence[str] = ()
) -> Iterator[Subject]:
    """Provides the shared Apache Kafka broker, or a new server of another kind. A Pelton broker gets `settings`, and
    `runner` as a prefix for its command."""
    root = context.site(Disks).root(needs.disk)
    if kind == "kafka":
        log_dirs = [root / f"kafka-{name}" for name in _DIRECTORIES]
        yield Subject(context.site(warm_kafka), log_dirs, context.site(quiet_cluster), is_shared=True)
        return
    with contextlib.ExitStack() as held:
        work_dir, on_disk = (
            pathlib.Path(held.enter_context(tempfile.TemporaryDirectory(prefix=f"{kind}-", dir=parent)))
            for parent in (context.work_dir, root)
        )
        if kind == "raw":
            raw = held.enter_context(contextlib.closing(RawBroker(work_dir)))
            # Only the journal is on the measured disk. The logs are deleted before the kernel writes them back.
            raw.data_dir.mkdir()
            (raw.data_dir / "journal").symlink_to(on_disk / "journal")
            yield Subject(raw, [raw.data_dir])
            return
        log_dirs = [on_disk / name for name in _DIRECTORIES[: 1 + needs.second_directory]]
        cluster = context.site(quiet_cluster) if needs.second_broker else None
        broker = servers.add_member(cluster, kind) if cluster else servers.single(kind, work_dir)
        broker.runner = runner
        held.callback(broker.close)
        broker.start({**PROMPT_WORK, **(settings or {}), "log.dirs": ",".join(map(str, log_dirs))})
        yield Subject(broker, log_dirs, cluster)
