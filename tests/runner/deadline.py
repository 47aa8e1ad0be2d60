"""Fails a case that takes too long, and stops its processes and threads, so that the run continues.

pytest-timeout stops neither, so a case that waits for its thread pool while it unwinds would still hang.
"""

import contextlib
import ctypes
import faulthandler
import os
import signal
import sys
import threading
from pathlib import Path

import pytest

from tests.runner import cases

SECONDS = 20 * 60
LONG_SECONDS = 2 * 3600
# The cleanup of a case can hang too, so the alarm repeats.
_CLEANUP_SECONDS = 60


def _seconds_of(item):
    option = item.config.option
    if option.deadline:
        return option.deadline
    if mark := item.get_closest_marker("deadline"):
        return mark.args[0]
    return LONG_SECONDS if option.all or cases.detail_of(item, "long", False) else SECONDS


def _children(pid):
    found = set()
    with contextlib.suppress(OSError):  # The process has ended.
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                found.update(map(int, (task / "children").read_text().split()))
    return found


def _kill_trees(pids):
    for pid in pids:
        with contextlib.suppress(OSError):
            os.kill(pid, signal.SIGSTOP)  # A stopped process cannot start another child.
            _kill_trees(_children(pid))
            os.kill(pid, signal.SIGKILL)


@contextlib.contextmanager
def enforced(item):
    """Spares the processes and threads that already run, because they belong to fixtures or to several cases."""
    seconds, children, threads = _seconds_of(item), _children("self"), set(threading.enumerate())

    def expire(*_):
        if own_threads := set(threading.enumerate()) - threads:
            faulthandler.dump_traceback(sys.__stderr__)
        for thread in own_threads:
            ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident or 0), ctypes.py_object(SystemExit))
        _kill_trees(_children("self") - children)
        pytest.fail(f"the case still ran after {seconds} s; --deadline changes that limit")

    signal.signal(signal.SIGALRM, expire)
    signal.setitimer(signal.ITIMER_REAL, seconds, _CLEANUP_SECONDS)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
