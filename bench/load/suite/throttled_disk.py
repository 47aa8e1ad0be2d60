"""Provides an ext4 file system whose disk accepts writes at a limited rate.

A blkio limit cannot do this under cgroup v1, which charges buffered writeback to the root group. The disk is therefore
a new loop device, and a FUSE server paces the writes to its backing file. No setting of an existing device or control
group is changed."""

import contextlib
import fcntl
import math
import pathlib
import tempfile
import time
from collections.abc import Iterator

from bench.load.suite.context import MIB, UnsupportedError
from tests.support import processes
from tests.support.bad_disk import BadDisk

_LOOP_CTL_ADD, _LOOP_CTL_REMOVE = 0x4C80, 0x4C81
_DISK_BYTES = 16 << 30
# The kernel throttles writers when this much is dirty. Its default, a share of the memory, takes gigabytes to reach.
DIRTY_LIMIT_BYTES = 64 * MIB
_REMOVAL_ATTEMPTS = 100


class ThrottledDisk:
    """`path` is the root of the file system, which runs at full speed outside limited()."""

    def __init__(self, path: pathlib.Path, backing: BadDisk) -> None:
        self.path, self._backing = path, backing

    @contextlib.contextmanager
    def limited(self, bytes_per_s: float = math.inf, writes_per_s: float = math.inf) -> Iterator[None]:
        self._backing.order(f"write-rate={bytes_per_s}", f"write-iops={writes_per_s}")
        try:
            yield
        finally:
            self._backing.order()


@contextlib.contextmanager
def mounted() -> Iterator[ThrottledDisk]:
    """Raises UnsupportedError with the reason if the machine does not allow it."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pelton-throttled-")))
        try:
            disk = _set_up(stack, folder)
        except (AssertionError, OSError) as error:
            needs = "root, /dev/fuse, loop devices, mkfs.ext4 and Linux 6.2"
            raise UnsupportedError(f"a throttled disk needs {needs}: {error}") from None
        yield disk


def _set_up(stack: contextlib.ExitStack, folder: pathlib.Path) -> ThrottledDisk:
    backing = stack.enter_context(BadDisk(folder))
    with (backing.below / "image").open("wb") as image:
        image.truncate(_DISK_BYTES)
        # The background initialization of inode tables would use up a part of the rate.
        _run("mkfs.ext4", "-q", "-N", 16384, "-J", "size=32", "-E", "lazy_itable_init=0,nodiscard", image.name)
    device = stack.enter_context(_new_loop_device())
    _run("losetup", "--direct-io=on", device, backing.path / "image")
    stack.callback(_run, "losetup", "--detach", device)
    writeback = pathlib.Path("/sys/block") / device.name / "bdi"
    (writeback / "max_bytes").write_text(str(DIRTY_LIMIT_BYTES))
    (writeback / "strict_limit").write_text("1")
    root = folder / "ext4"
    root.mkdir()
    _run("mount", "-t", "ext4", device, root)
    stack.callback(_run, "umount", root)
    return ThrottledDisk(root, backing)


@contextlib.contextmanager
def _new_loop_device() -> Iterator[pathlib.Path]:
    with pathlib.Path("/dev/loop-control").open("rb") as control:
        number = fcntl.ioctl(control, _LOOP_CTL_ADD, -1)
        try:
            yield pathlib.Path(f"/dev/loop{number}")
        finally:
            _remove_loop_device(control.fileno(), number)


def _remove_loop_device(control: int, number: int) -> None:
    """The device can stay busy for a moment after it has been detached."""
    for _ in range(_REMOVAL_ATTEMPTS):
        with contextlib.suppress(OSError):
            fcntl.ioctl(control, _LOOP_CTL_REMOVE, number)
            return
        time.sleep(0.1)
    fcntl.ioctl(control, _LOOP_CTL_REMOVE, number)


def _run(*command: object) -> None:
    processes.run(command, timeout=120)
