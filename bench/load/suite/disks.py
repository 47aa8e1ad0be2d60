"""The disks of bench/load/compare_latency and compare_background, by name."""

import contextlib
import pathlib
from typing import Any

from bench.load.suite import loop_disk, modelled_disk, throttled_disk

# OWN is the file system of the work directory. MODEL and SLOW are the same file system at different speeds.
OWN, EXT4, XFS, IOPS, MODEL, SLOW = "own", "ext4", "xfs", "iops", "model", "slow"
WRITES_PER_S = 3000
_MODELS = {MODEL: modelled_disk.VOLUME, SLOW: modelled_disk.SLOW_VOLUME}


class Disks:
    """`roots` has a directory on each disk that has been added. The disks last until `cleanup` closes."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, scale: float = 1) -> None:
        """A `scale` above 1 enlarges the modelled volume."""
        self.roots = {OWN: work_dir}
        self._cleanup, self._modelled_mib = cleanup, int(modelled_disk.DISK_MIB * max(scale, 1))
        self._throttled: Any = None
        self._modelled: Any = None

    def add(self, disk: str) -> None:
        """Call this before the first server starts. It raises UnsupportedError if the disk cannot be mounted."""
        if disk in self.roots:
            return
        if disk == IOPS:
            self._throttled = self._cleanup.enter_context(throttled_disk.mounted())
            self.roots[disk] = self._throttled.path
        elif disk in _MODELS:
            self._modelled = self._cleanup.enter_context(modelled_disk.mounted(self._modelled_mib))
            self.roots |= dict.fromkeys(_MODELS, self._modelled.path)
        else:
            self.roots[disk] = self._cleanup.enter_context(loop_disk.mounted(disk, self.roots[OWN]))

    def limited(self, disk: str) -> Any:
        """Returns a context, outside which the disks IOPS, MODEL and SLOW run at full speed."""
        if disk == IOPS:
            return self._throttled.limited(writes_per_s=WRITES_PER_S)
        return self._modelled.limited(_MODELS[disk]) if disk in _MODELS else contextlib.nullcontext()
