"""Times the work of the section `background` until it is durable, and adds replicas of a shared leader."""

import contextlib
import ctypes
import dataclasses
import os
import pathlib
import time
from typing import Any

from bench.load.suite.background_writes import Span
from bench.load.suite.case import Sample
from bench.load.suite.subject import Needs, Subject, segment_sizes, wait_until
from bench.load.suite.work import SEGMENTS, Work, fill
from tests.e2e.case import expect

_MIN_POLL_S, _MAX_POLL_S = 0.002, 0.02
# Work that is cut off gets this long to make its next visible progress.
_NEXT_PROGRESS_S = 10
_NO_REASSIGNMENT_IN_PROGRESS = 85


@dataclasses.dataclass(frozen=True)
class Timing:
    """`sync` is the final sync of the file system, which follows `work`."""

    work: Span
    sync: Span
    done_bytes: int
    finished: bool

    def figures(self) -> Sample:
        sync_s = self.sync.end - self.sync.begin
        seconds = self.work.end - self.work.begin + sync_s
        return {
            "mb_per_s": self.done_bytes / 1e6 / seconds,
            "work_s": seconds,
            "sync_s": sync_s,
            "work_mb": self.done_bytes / 1e6,
            "cut_off": int(not self.finished),
        }


def timed(work: Work, limit_s: float) -> Timing:
    """Starts the work. After `limit_s`, it is cut off at its next progress, which may come in whole segments."""
    work.start()
    wait_until(work.has_begun, "the background work did not begin", _MIN_POLL_S)
    began = time.monotonic()
    while not (finished := work.finished()) and (elapsed_s := time.monotonic() - began) < limit_s:
        time.sleep(min(max(elapsed_s / 100, _MIN_POLL_S), _MAX_POLL_S))
    done = at_limit = work.size if finished else work.done_bytes()
    while not finished and done == at_limit and time.monotonic() < began + limit_s + _NEXT_PROGRESS_S:
        time.sleep(_MAX_POLL_S)
        finished, done = work.finished(), work.done_bytes()
    ended = time.monotonic()
    expect(done > 0, "the background work made no progress")
    make_durable(work.subject.log_dirs[0].parent)
    return Timing(Span(began, ended), Span(ended, time.monotonic()), min(done, work.size), finished)


def make_durable(folder: pathlib.Path) -> None:
    """Syncs the folder's file system. XFS does not wait for its discards, so a synced write then queues behind them."""
    with (folder / "sync-marker").open("wb", buffering=0) as marker:
        if ctypes.CDLL(None, use_errno=True).syncfs(marker.fileno()) != 0:
            raise OSError(ctypes.get_errno(), f"syncfs of {folder} failed")
        marker.write(b".")
        os.fdatasync(marker.fileno())


class Source:
    """A topic with default durability, whose only replica is on `leader`."""

    def __init__(self, leader: Any, partitions: int, size: int) -> None:
        self.topic, self.partitions = f"source{time.monotonic_ns()}", partitions
        self.leader, self._cluster = leader, leader.cluster
        self._cluster.create_topic(self.topic, [[self.leader.id]] * partitions, SEGMENTS)
        fill(self.leader.port, self.topic, partitions, size)

    def stored_bytes(self) -> int:
        return sum(segment_sizes(self.leader.data_dir, self.topic).values())

    def add_follower(self, follower: int) -> None:
        self._reassign([self.leader.id, follower])

    def remove_follower(self) -> None:
        """An unfinished reassignment is cancelled first, because the controller would keep waiting for its replica."""
        self._reassign(None)
        self._reassign([self.leader.id])

    def is_in_sync(self, follower: int) -> bool:
        return all(follower in row["IsrNodes"] for row in self._cluster.partitions(self.topic, self.leader))

    def close(self) -> None:
        self._cluster.delete_topic(self.topic)

    def _reassign(self, replicas: list[int] | None) -> None:
        rows = [{"PartitionIndex": index, "Replicas": replicas} for index in range(self.partitions)]
        request = {"TimeoutMs": 60_000, "Topics": [{"Name": self.topic, "Partitions": rows}]}
        self._cluster.change("AlterPartitionReassignments", 0, request, [_NO_REASSIGNMENT_IN_PROGRESS])


class CatchUp(Work):
    """The measured broker copies an existing topic, and joins its ISR."""

    needs = Needs(second_broker=True)

    def __init__(self, subject: Subject, source: Source) -> None:
        super().__init__(subject, source.stored_bytes())
        self.topic, self._source = source.topic, source

    def prepare(self, held: contextlib.ExitStack) -> None:
        self.subject.prefer_first_directory(self.topic, self._source.partitions)
        held.callback(self._remove_replicas)

    def start(self) -> None:
        self._source.add_follower(self.subject.broker.id)

    def has_begun(self) -> bool:
        """The time that the controller and the metadata take is no part of the copying."""
        return self.done_bytes() > 0

    def finished(self) -> bool:
        return super().finished() and self._source.is_in_sync(self.subject.broker.id)

    def done_bytes(self) -> int:
        return self._stored_bytes(self.subject.log_dirs[0])

    def _remove_replicas(self) -> None:
        self._source.remove_follower()
        if self.subject.is_shared:
            wait_until(lambda: self.done_bytes() == 0, f"the replicas of {self.topic} remain")
