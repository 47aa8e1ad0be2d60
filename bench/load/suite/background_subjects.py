"""The servers of bench/load/compare_background."""

import argparse
import contextlib
import functools
import pathlib
import tempfile
from collections.abc import Iterator, Sequence
from typing import Any

from bench.load.suite import baseline, tail_rows
from bench.load.suite.disks import Disks
from bench.load.suite.tail_subjects import KAFKA_FLAGS, KAFKA_HEAP, PROMPT_WORK, Needs, Subject, quiet_cluster
from tests.support import brokers, metrics

_TMPFS = "/dev/shm"
_DIRECTORIES = ("first", "second")
# These delays count as part of the work, which may take less than 1 s.
_SETTINGS = dict.fromkeys(["log.segment.delete.delay.ms", "log.cleaner.backoff.ms", "replica.fetch.backoff.ms"], "20")


class _Disposable(Subject):
    """A broker that is killed after one sample. Removing its directories is faster than a paced deletion."""

    def delete_topic(self, name: str) -> None:
        pass

    def await_deletion(self, topic: str) -> None:
        pass


class Subjects:
    """Each sample gets a new Pelton broker, so that no work or pacing carries over from the previous one. The JVMs
    start slowly, so one controller and one Apache Kafka broker serve the whole run."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, arguments: argparse.Namespace) -> None:
        self.disks = Disks(work_dir, cleanup, arguments.scale)
        self._cleanup, self._arguments = cleanup, arguments

    @contextlib.contextmanager
    def started(self, kind: str, needs: Needs, runner: Sequence[str] = ()) -> Iterator[Subject]:
        """`runner` is a prefix for the command of a Pelton broker."""
        root = self.disks.roots[needs.disk]
        if kind == "kafka":
            with self._awake(self._kafka):
                yield Subject(self._kafka, _kafka_directories(root), self.cluster)
            return
        with tempfile.TemporaryDirectory(prefix=f"{kind}-", dir=root) as folder:
            log_dirs = [pathlib.Path(folder, name) for name in _DIRECTORIES[: 1 + needs.second_directory]]
            settings = {"log.dirs": ",".join(map(str, log_dirs))} | baseline.overrides(self._arguments, kind)
            cluster = self.cluster if needs.second_broker else None
            broker = cluster.add_broker("pelton") if cluster else brokers.Pelton(self._in_memory / kind)
            broker.binary, broker.runner = baseline.binary(self._arguments, kind), runner
            with contextlib.closing(broker):
                broker.start(PROMPT_WORK | _SETTINGS | metrics.listener() | settings)
                yield _Disposable(broker, log_dirs, cluster)

    @functools.cached_property
    def cluster(self) -> Any:
        """Broker 1 leads the topics that the measured brokers copy. It and the controller keep their data in memory."""
        cluster = quiet_cluster(self._in_memory / "cluster", ["pelton"], _SETTINGS)
        self._cleanup.callback(cluster.close)
        return cluster.start()

    @functools.cached_property
    def _in_memory(self) -> pathlib.Path:
        return pathlib.Path(self._cleanup.enter_context(tempfile.TemporaryDirectory(prefix="pelton-", dir=_TMPFS)))

    @functools.cached_property
    def _kafka(self) -> Any:
        log_dirs = [path for root in dict.fromkeys(self.disks.roots.values()) for path in _kafka_directories(root)]
        node = self.cluster.add_broker("kafka", {"log.dirs": ",".join(map(str, log_dirs))})
        node.heap, node.jvm_flags = KAFKA_HEAP, KAFKA_FLAGS
        tail_rows.warm_up_jvm(Subject(node.start(), log_dirs, self.cluster), self._arguments.warm_up)
        return node

    @staticmethod
    @contextlib.contextmanager
    def _awake(node: Any) -> Iterator[None]:
        """Apache Kafka is paused outside this context, because an idle broker still syncs checkpoint files."""
        node.resume()
        try:
            yield
        finally:
            if node.alive():
                node.pause()


def _kafka_directories(root: pathlib.Path) -> list[pathlib.Path]:
    return [root / f"kafka-{name}" for name in _DIRECTORIES]
