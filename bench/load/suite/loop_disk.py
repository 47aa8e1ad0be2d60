"""Provides file systems on new loop devices. No existing device is changed."""

import contextlib
import fcntl
import os
import pathlib
import tempfile
import time
from collections.abc import Iterator

from bench.load.suite.context import UnsupportedError
from tests.support import processes

_LOOP_CTL_ADD, _LOOP_CTL_REMOVE = 0x4C80, 0x4C81
_REMOVAL_ATTEMPTS = 100
_DISK_BYTES = 8 << 30
# Background initialization would write during a measurement, and a discard would free the blocks of the image.
_MKFS_OPTIONS = {"ext4": ["-N", "16384", "-E", "lazy_itable_init=0,lazy_journal_init=0,nodiscard"], "xfs": ["-K"]}


@contextlib.contextmanager
def mounted(file_system: str, work_dir: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yields the root of a new "ext4" or "xfs" with default mount options, whose image is in `work_dir`. Raises
    UnsupportedError with the reason if the machine does not allow it."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix=f"{file_system}-", dir=work_dir)))
        try:
            with (folder / "image").open("wb") as image:
                os.posix_fallocate(image.fileno(), 0, _DISK_BYTES)
            run(f"mkfs.{file_system}", "-q", *_MKFS_OPTIONS[file_system], image.name)
            mount(stack, file_system, attach(stack, folder / "image"), folder / "root")
        except (AssertionError, OSError) as error:
            raise UnsupportedError(f"it needs root, loop devices and mkfs.{file_system}: {error}") from None
        yield folder / "root"


def attach(stack: contextlib.ExitStack, image: pathlib.Path) -> pathlib.Path:
    """Returns a new loop device, which lasts until `stack` closes. It bypasses the page cache of the image."""
    device = stack.enter_context(_new_loop_device())
    run("losetup", "--direct-io=on", device, image)
    stack.callback(run, "losetup", "--detach", device)
    return device


def mount(
    stack: contextlib.ExitStack, file_system: str, device: pathlib.Path, root: pathlib.Path, options: str = "defaults"
) -> None:
    root.mkdir()
    run("mount", "-t", file_system, "-o", options, device, root)
    stack.callback(unmount, root)


def unmount(root: pathlib.Path) -> None:
    """The requests of a killed process can keep its files open for a moment."""
    for _ in range(_REMOVAL_ATTEMPTS):
        with contextlib.suppress(AssertionError):
            run("umount", root)
            return
        time.sleep(0.1)
    run("umount", root)


def run(*command: object) -> None:
    processes.run(command, timeout=120)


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
