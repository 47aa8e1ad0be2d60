"""Provides an ext4 file system whose disk accepts writes at a limited rate.

A blkio limit cannot do this under cgroup v1, which charges buffered writeback to the root group. The disk is therefore
a new loop device, and a FUSE server paces the writes to its backing file. No setting of an existing device or control
group is changed."""

import contextlib
import math
import pathlib
import tempfile
from collections.abc import Iterator

from bench.load.suite import loop_disk
from bench.load.suite.context import MIB, UnsupportedError
from tests.support.bad_disk import BadDisk

_DISK_BYTES = 16 << 30
# The kernel throttles writers when this much is dirty. Its default, a share of the memory, takes gigabytes to reach.
DIRTY_LIMIT_BYTES = 64 * MIB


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
        loop_disk.run("mkfs.ext4", "-q", "-N", 16384, "-J", "size=32", "-E", "lazy_itable_init=0,nodiscard", image.name)
    device = loop_disk.attach(stack, backing.path / "image")
    writeback = pathlib.Path("/sys/block") / device.name / "bdi"
    (writeback / "max_bytes").write_text(str(DIRTY_LIMIT_BYTES))
    (writeback / "strict_limit").write_text("1")
    root = folder / "ext4"
    loop_disk.mount(stack, "ext4", device, root)
    return ThrottledDisk(root, backing)
