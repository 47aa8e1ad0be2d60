"""The disks of bench/load/compare_latency and compare_background, by name."""

import contextlib
import pathlib

from bench.load.suite import loop_disk, modelled_disk

# OWN is the file system of the work directory. MODEL and SLOW are the same file system at different speeds.
OWN, EXT4, XFS, IOPS, MODEL, SLOW = "own", "ext4", "xfs", "iops", "model", "slow"
_MODELS = {IOPS: modelled_disk.CLOUD_VOLUME, MODEL: modelled_disk.VOLUME, SLOW: modelled_disk.SLOW_VOLUME}


class Disks:
    """`roots` has a directory on each disk that has been added. The disks last until `cleanup` closes."""

    def __init__(self, work_dir: pathlib.Path, cleanup: contextlib.ExitStack, scale: float = 1) -> None:
        """A `scale` above 1 enlarges the modelled volumes."""
        self.roots = {OWN: work_dir}
        self._cleanup, self._modelled_mib = cleanup, int(modelled_disk.DISK_MIB * max(scale, 1))
        self._cloud_mib = modelled_disk.CLOUD_MIB - modelled_disk.DISK_MIB + self._modelled_mib
        self._modelled: dict[str, modelled_disk.ModelledDisk] = {}

    def add(self, disk: str) -> None:
        """Call this before the first server starts. It raises UnsupportedError if the disk cannot be mounted."""
        if disk in self.roots:
            return
        if disk == IOPS:
            self._modelled[disk] = self._cleanup.enter_context(modelled_disk.mounted_cloud_volume(mib=self._cloud_mib))
        elif disk in _MODELS:
            volume = self._cleanup.enter_context(modelled_disk.mounted(self._modelled_mib))
            self._modelled |= {MODEL: volume, SLOW: volume}
        else:
            self.roots[disk] = self._cleanup.enter_context(loop_disk.mounted(disk, self.roots[OWN]))
        self.roots |= {name: volume.path for name, volume in self._modelled.items()}

    def limited(self, disk: str) -> contextlib.AbstractContextManager[None]:
        """Returns a context, outside which the disks IOPS, MODEL and SLOW run at full speed."""
        return self._modelled[disk].limited(_MODELS[disk]) if disk in _MODELS else contextlib.nullcontext()
