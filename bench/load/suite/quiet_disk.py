"""Waits until the disk is free of the pauses that follow earlier work.

For some time after a process has freed memory, a virtual machine can stall every synced write about each 2 s. The
deletion of files has a similar effect."""

import os
import pathlib
import tempfile
import time

_QUIET_S = 2.5  # This covers one period of those pauses.
_MAX_WAIT_S = 30
_SLOW_WRITE_S = 0.005
_BLOCK = bytes(4096)


def await_quiet(folder: pathlib.Path) -> float:
    """Returns the seconds of the wait. It ends after 30 s even if small synced writes in the folder are still slow."""
    started = quiet_since = time.monotonic()
    with tempfile.NamedTemporaryFile(dir=folder) as file:
        descriptor = os.open(file.name, os.O_WRONLY | os.O_DSYNC)
        try:
            usual_s = _MAX_WAIT_S * 1.0
            while (now := time.monotonic()) < min(quiet_since + _QUIET_S, started + _MAX_WAIT_S):
                os.pwrite(descriptor, _BLOCK, 0)
                took_s = time.monotonic() - now
                usual_s = min(usual_s, took_s)
                if took_s > usual_s + _SLOW_WRITE_S:
                    quiet_since = now + took_s
                time.sleep(0.002)
        finally:
            os.close(descriptor)
    return time.monotonic() - started
