"""The disks of the sections `paced` and `background`, by name."""

import contextlib
import pathlib

from bench.load.suite import loop_disk, modelled_disk
from bench.load.suite.context import Context, UnsupportedError

# OWN is the file system of the work directory. MODEL and SLOW are the same file system at different speeds.
OWN, EXT4, XFS, IOPS, MODEL, SLOW = "own", "ext4", "xfs", "iops", "model", "slow"
_MODELS = {IOPS: modelled_disk.CLOUD_VOLUME, MODEL: modelled_disk.VOLUME, SLOW: modelled_disk.SLOW_VOLUME}


class Disks:
    """A site with the disks of all selected cases, because one Apache Kafka broker has log directories on each."""

    def __init__(self, context: Context, folder: pathlib.Path, held: contextlib.ExitStack) -> None:
        self.roots = {OWN: folder}
        self._modelled: dict[str, modelled_disk.ModelledDisk] = {}
        self._problems: dict[str, str] = {}
        for disk in context.disks:
            try:
                self._mount(disk, held)
            except UnsupportedError as reason:
                self._problems[disk] = str(reason)

    def root(self, disk: str) -> pathlib.Path:
        if disk in self._problems:
            raise UnsupportedError(self._problems[disk])
        return self.roots[disk]

    def limited(self, disk: str) -> contextlib.AbstractContextManager[None]:
        """Returns a context, outside which the disks IOPS, MODEL and SLOW run at full speed."""
        return self._modelled[disk].limited(_MODELS[disk]) if disk in _MODELS else contextlib.nullcontext()

    def _mount(self, disk: str, held: contextlib.ExitStack) -> None:
        if disk in self.roots:
            return
        if disk == IOPS:
            self._modelled[disk] = held.enter_context(modelled_disk.mounted_cloud_volume())
        elif disk in _MODELS:
            self._modelled |= dict.fromkeys((MODEL, SLOW), held.enter_context(modelled_disk.mounted()))
        else:
            self.roots[disk] = held.enter_context(loop_disk.mounted(disk, self.roots[OWN]))
        self.roots |= {name: volume.path for name, volume in self._modelled.items()}
