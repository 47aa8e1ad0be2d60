"""Waits until the disk is free of the effects of earlier work.

For some time after a process has freed memory, a virtual machine can stall every synced write about each 2 s. The
deletion of files has a similar effect, and both brokers delete in the background."""

import os
import pathlib
import shutil
import tempfile
import time

QUIET_S = 2.5  # This covers one period of those pauses, and the brokers' delay before a deletion.
MAX_WAIT_S = 30
_SLOW_WRITE_S = 0.02
_FREED_BYTES = 1 << 20  # A replaced checkpoint file frees less.
_BLOCK = bytes(4096)


def await_quiet(folder: pathlib.Path) -> float:
    """Returns the seconds of the wait. It ends when, for QUIET_S, no small synced write in the folder was slow and no
    space was freed in its file system, and otherwise after MAX_WAIT_S."""
    started = quiet_since = time.monotonic()
    with tempfile.NamedTemporaryFile(dir=folder) as file:
        descriptor = os.open(file.name, os.O_WRONLY | os.O_DSYNC)
        try:
            fastest_s, most_used = float(MAX_WAIT_S), 0
            while (now := time.monotonic()) < min(quiet_since + QUIET_S, started + MAX_WAIT_S):
                os.pwrite(descriptor, _BLOCK, 0)
                took_s, used = time.monotonic() - now, shutil.disk_usage(folder).used
                fastest_s, most_used = min(fastest_s, took_s), max(most_used, used)
                if took_s > fastest_s + _SLOW_WRITE_S or used < most_used - _FREED_BYTES:
                    quiet_since, most_used = now + took_s, used
                time.sleep(0.002)
        finally:
            os.close(descriptor)
    return time.monotonic() - started
