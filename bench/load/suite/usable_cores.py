"""Measures usable cores: the CPU time of a broker divided by that of its busiest thread."""

import contextlib
import pathlib
import threading
import time
from collections.abc import Iterator
from typing import Any

from tests.support import cache, processes

_INTERVAL_S = 0.05
_JIT_COMPILERS = ("C1 Compiler", "C2 Compiler")
_AFFINITY_LIBRARY = """
#include <sched.h>
int sched_setaffinity(pid_t, size_t, const cpu_set_t*) noexcept { return 0; }
int sched_getaffinity(pid_t, size_t size, cpu_set_t* mask) noexcept {
  CPU_ZERO_S(size, mask);
  for (int core = 0; core < CORES; ++core) CPU_SET_S(core, size, mask);
  return 0;
}
"""


def environment_with(cores: int) -> dict[str, str]:
    """Returns the environment in which a process sees that many cores and cannot pin its threads."""

    def build(folder: pathlib.Path) -> None:
        (source := folder / "cores.cc").write_text(_AFFINITY_LIBRARY)
        processes.run(["c++", "-shared", "-fPIC", f"-DCORES={cores}", "-o", folder / "cores.so", source], timeout=120)

    return {"LD_PRELOAD": str(cache.entry(f"bench-{cores}-cores", [pathlib.Path(__file__)], build) / "cores.so")}


class ThreadTimes:
    """Adds up readings of the form {thread id: CPU seconds since the thread's start}.

    A new thread continues the total of one that has ended, because threads that follow each other need one core."""

    def __init__(self, first: dict[int, float]) -> None:
        self._last = first
        self._running = dict.fromkeys(first, 0.0)
        self._ended: list[float] = []

    def add(self, reading: dict[int, float]) -> None:
        self._ended += [self._running.pop(thread) for thread in self._last.keys() - reading.keys()]
        self._ended.sort()
        for thread, seconds in reading.items():
            if thread not in self._running:
                self._running[thread] = self._ended.pop() if self._ended else 0
            self._running[thread] += seconds - self._last.get(thread, 0)
        self._last = reading

    def busiest(self, process_seconds: float) -> float:
        """The time that threads used between their last reading and their end counts as one further thread."""
        totals = [*self._running.values(), *self._ended]
        return max(*totals, process_seconds - sum(totals))


def _read_threads(broker: Any, compilers: dict[int, float]) -> dict[int, float]:
    """Returns a reading. The JIT compiler's threads go to `compilers` instead, because a warm JVM hardly runs them."""
    reading: dict[int, float] = {}
    for thread, name in broker.threads().items() if broker.alive() else ():
        with (
            contextlib.suppress(FileNotFoundError, ProcessLookupError),
            open(f"/proc/{broker.pid}/task/{thread}/schedstat", "rb", buffering=0) as file,
        ):
            (compilers if name.startswith(_JIT_COMPILERS) else reading)[thread] = int(file.read().split()[0]) / 1e9
    return reading


@contextlib.contextmanager
def measured(broker: Any, interval_s: float | None = _INTERVAL_S) -> Iterator[dict[str, float]]:
    """Yields a sample, which is filled in when the block ends. The block may start the broker.

    Without an interval, the threads are read only before and after the block, which disturbs no latency."""
    compilers: dict[int, float] = {}
    sample: dict[str, float] = {}
    times, stop = ThreadTimes(_read_threads(broker, compilers)), threading.Event()
    before = broker.cpu_seconds() - sum(compilers.values()) if broker.alive() else 0

    def watch() -> None:
        while not stop.wait(interval_s):
            times.add(_read_threads(broker, compilers))

    watcher, started = threading.Thread(target=watch), time.monotonic()
    watcher.start()
    try:
        yield sample
        seconds, after = time.monotonic() - started, broker.cpu_seconds()
    finally:
        stop.set()
        watcher.join()
    times.add(_read_threads(broker, compilers))
    cpu = after - sum(compilers.values()) - before
    sample.update(usable_cores=cpu / times.busiest(cpu), cpu_s=cpu, seconds=seconds)
