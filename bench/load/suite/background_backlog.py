"""Eight consumers that read a backlog, for the section `background`."""

import contextlib
import json
import pathlib
import subprocess
import time

from bench.load.suite import measure, pair, work
from bench.load.suite.background_writes import Span
from bench.load.suite.context import MIB
from bench.load.suite.subject import Subject
from tests.e2e.case import expect
from tests.support import processes

_CONSUMERS = 8
_RECORDS_PER_BATCH = 63
# A response of 1 MiB has this many whole batches.
_BATCHES_PER_FETCH = 16
_TIMEOUT_S = 120


class Backlog:
    """Each consumer has a topic of its own, with one partition."""

    def __init__(self, subject: Subject, size: int) -> None:
        self._subject = subject
        self._topics = [f"backlog{index}" for index in range(_CONSUMERS)]
        self._fetches = max(size // (_CONSUMERS * MIB), 1)
        topic_bytes = self._fetches * _BATCHES_PER_FETCH * _RECORDS_PER_BATCH * pair.RECORD
        for topic in self._topics:
            subject.create_topic(topic, 1, pair.PAGE_CACHE)
            work.fill(subject.broker.port, topic, 1, topic_bytes, _RECORDS_PER_BATCH)

    def segments(self) -> list[pathlib.Path]:
        return list(self._subject.log_dirs[0].glob("backlog*/*.log"))

    def consume(self) -> tuple[Span, int]:
        """Returns the time from the start of the first consumer to the end of the last, and the bytes of all."""
        command = [measure.PROGRAMS / "load_generator", "fetch", "--port", self._subject.broker.port]
        command += ["--requests", self._fetches, "--max-bytes", MIB]
        began, size, children = time.monotonic(), 0, []
        with contextlib.ExitStack() as held:
            for topic in self._topics:
                child = processes.spawn([*command, "--topic", topic], stdout=subprocess.PIPE, text=True)
                children.append(held.enter_context(child))
                held.callback(child.kill)
            for child in children:
                report = processes.read_line(child, _TIMEOUT_S)
                expect(report, "a consumer of the backlog failed")
                size += json.loads(report)["bytes"]
            return Span(began, time.monotonic()), size
