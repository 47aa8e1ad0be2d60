"""Counts the context switches of all threads of a process."""

import contextlib
import pathlib
import re
from collections.abc import Iterator
from typing import NamedTuple

_COUNTER = re.compile(r"^(?:non)?voluntary_ctxt_switches:\s*(\d+)$", re.MULTILINE)


class Switches(NamedTuple):
    voluntary: int  # The thread went to sleep.
    involuntary: int  # The scheduler gave the core to another thread.


def read(pid: int) -> dict[int, Switches]:
    """Returns the switches of each thread since its start, by thread id."""
    reading = {}
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # The thread has just ended.
            reading[int(task.name)] = Switches(*map(int, _COUNTER.findall((task / "status").read_text())))
    return reading


def between(before: dict[int, Switches], after: dict[int, Switches]) -> Switches:
    """A thread that has ended is omitted, because /proc has no total for the process."""
    pairs = [(before.get(thread, Switches(0, 0)), last) for thread, last in after.items()]
    return Switches(
        sum(last.voluntary - first.voluntary for first, last in pairs),
        sum(last.involuntary - first.involuntary for first, last in pairs),
    )


@contextlib.contextmanager
def measured(pid: int) -> Iterator[dict[str, float]]:
    """Yields a sample, which is filled in when the block ends."""
    sample: dict[str, float] = {}
    before = read(pid)
    yield sample
    counted = between(before, read(pid))
    sample.update(switches=sum(counted), voluntary_switches=counted.voluntary)
