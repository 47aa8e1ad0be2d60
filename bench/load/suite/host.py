"""Measures how much time the host of a virtual machine takes from a sample: steal time, and freezes.

The figures cover the time from the last begin() to the following end(). The runner calls begin() before each sample,
and a load calls both around its measurement, which leaves the preparation out."""

import contextlib
import dataclasses
import os
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from tests.support import processes

# A sample beyond one of these limits is disturbed.
MAX_STOLEN_SHARE, MAX_FROZEN_SHARE = 0.05, 0.02
_CORES = os.sched_getaffinity(0)
_STEAL_COLUMN = 8


@dataclasses.dataclass(frozen=True)
class _Reading:
    seconds: float
    stolen_s: float
    frozen_s: float | None  # Freezes cannot be told from other delays without real-time scheduling.


_probes: "list[subprocess.Popen[bytes]]" = []
_readings: list[_Reading] = []


@contextlib.contextmanager
def watching_freezes(program: pathlib.Path) -> Iterator[None]:
    """Runs programs/freeze_probe.cc during the block."""
    with processes.spawn([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as probe:
        _probes.append(probe)
        try:
            yield
        finally:
            _probes.remove(probe)
            probe.kill()


def begin() -> None:
    _readings[:] = [_read()]


def end() -> None:
    _readings[1:] = [_read()]


def figures() -> dict[str, float]:
    first, last = [*_readings, _read()][:2]
    seconds = last.seconds - first.seconds
    found = {"stolen_cores": round((last.stolen_s - first.stolen_s) / seconds, 3)}
    if first.frozen_s is not None and last.frozen_s is not None:
        found["frozen_share"] = round((last.frozen_s - first.frozen_s) / seconds, 4)
    return found


def is_disturbed(sample: Mapping[str, Any], cores: int = len(_CORES)) -> bool:
    """Looks only at the host's figures, so that no result can decide whether a round is repeated."""
    stolen_share, frozen_share = sample.get("stolen_cores", 0) / cores, sample.get("frozen_share", 0)
    return bool(stolen_share > MAX_STOLEN_SHARE or frozen_share > MAX_FROZEN_SHARE)


def observe_cores(seconds: float, broker_cpu_s: Callable[[], float]) -> dict[str, float]:
    """Sleeps, and returns the cores that the brokers and all other processes used meanwhile. /proc/stat cannot tell
    that for a load with a fixed period, because the kernel only samples it at its ticks."""
    started, broker_before, before = time.monotonic(), broker_cpu_s(), _cpu_seconds_by_process()
    time.sleep(seconds)
    broker_s = broker_cpu_s() - broker_before
    all_s = sum(used - before.get(pid, 0) for pid, used in _cpu_seconds_by_process().items())
    elapsed_s = time.monotonic() - started
    return {"cores": broker_s / elapsed_s, "other_cores": (all_s - broker_s) / elapsed_s}


def cpu_seconds(pid: int) -> float:
    """Reads the clock that clock_getcpuclockid(3) derives from the process id."""
    return time.clock_gettime(~pid << 3 | 2)


def _cpu_seconds_by_process() -> dict[int, float]:
    """Kernel threads count too. Processes that can run only on other cores than the suite do not."""
    used = {}
    for pid in (int(path.name) for path in pathlib.Path("/proc").glob("[0-9]*")):
        with contextlib.suppress(OSError):  # The process has exited.
            if os.sched_getaffinity(pid) & _CORES:
                used[pid] = cpu_seconds(pid)
    return used


def _read() -> _Reading:
    names = {f"cpu{core}" for core in _CORES}
    rows = [line.split() for line in pathlib.Path("/proc/stat").read_text().splitlines()]
    ticks = sum(int(row[_STEAL_COLUMN]) for row in rows if row[0] in names)
    return _Reading(time.monotonic(), ticks / os.sysconf("SC_CLK_TCK"), _frozen_seconds())


def _frozen_seconds() -> float | None:
    for probe in _probes:
        assert probe.stdin
        assert probe.stdout
        with contextlib.suppress(BrokenPipeError, ValueError):  # The probe has exited.
            probe.stdin.write(b"\n")
            return float(probe.stdout.readline())
    return None
