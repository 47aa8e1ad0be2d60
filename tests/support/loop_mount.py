"""A real file system on a loop device, for the behaviour that FUSE does not have."""

import contextlib
import fcntl
import os
import pathlib
import shutil
import struct

from tests.e2e.case import Impossible, Skip, await_that
from tests.support import processes

# ext4 and XFS have the same numbers for this ioctl and for its flag.
_IOC_SHUTDOWN, _NO_LOG_FLUSH = 0x8004587D, 2


@contextlib.contextmanager
def mounted(folder, file_system="ext4"):
    """Yields the root of a new file system inside `folder`."""
    if not shutil.which(f"mkfs.{file_system}"):
        raise Skip(f"mkfs.{file_system} is not installed")
    image, root = folder / "image", folder / "root"
    root.mkdir()
    with image.open("wb") as file:
        file.truncate(1 << 30)
    processes.run([f"mkfs.{file_system}", "-q", image], timeout=60)
    if processes.run(["mount", "-o", "loop", image, root], timeout=60, check=False).returncode != 0:
        raise Impossible(f"{file_system} cannot be mounted on a loop device")
    try:
        yield root
    finally:
        processes.run(["umount", "--lazy", root], timeout=60)
        image.unlink()


def lose_power(root):
    """Shuts the file system down without flushing its log. Nothing reaches its device until it is mounted again."""
    descriptor = os.open(root, os.O_RDONLY)
    try:
        fcntl.ioctl(descriptor, _IOC_SHUTDOWN, struct.pack("I", _NO_LOG_FLUSH))
    finally:
        os.close(descriptor)


def mount_again(root):
    """Drops the page cache of mounted(). The requests of a killed process can keep its files open for a moment."""
    await_that(lambda: processes.run(["umount", root], timeout=60, check=False).returncode == 0, f"{root} is busy")
    processes.run(["mount", "-o", "loop", root.parent / "image", root], timeout=60)


def device_reads(root):
    """Returns the read requests that the device has served, and their bytes."""
    device = root.stat().st_dev
    fields = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
    return int(fields[0]), int(fields[2]) * 512


class FreezableDisk:
    """It hangs like a BadDisk under `held-write`. A shard writes to it by itself, which it never does on FUSE."""

    def __init__(self, path):
        self.path, self._frozen = path, False

    def order(self, *words):
        if bool(words) != self._frozen:
            processes.run(["fsfreeze", "--freeze" if words else "--unfreeze", self.path], timeout=60)
        self._frozen = bool(words)


@contextlib.contextmanager
def freezable(folder):
    with mounted(folder) as root:
        disk = FreezableDisk(root)
        try:
            yield disk
        finally:
            disk.order()


def segment_writer(pid, folder):
    """Returns the name of the thread that waits in a call on a segment in a folder of that name, or None."""
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError, IndexError):
            descriptor = int((task / "syscall").read_text().split()[1], 16)
            path = pathlib.Path(os.readlink(task / "fd" / str(descriptor)))
            if path.parent.name == folder and path.suffix == ".log":
                return (task / "comm").read_text().strip()
    return None
