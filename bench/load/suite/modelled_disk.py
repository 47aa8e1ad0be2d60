"""Provides XFS on a modelled volume: a new loop device, whose backing file programs/modelled_disk.cc serves."""

import contextlib
import dataclasses
import pathlib
import subprocess
import tempfile
from collections.abc import Iterator

from bench.load.suite import loop_disk, measure
from bench.load.suite.context import UnsupportedError
from tests.e2e.case import expect
from tests.support import processes

# The image is in memory, and a virtual machine can take seconds to provide each gigabyte.
DISK_MIB = 1536
# FUSE would split a larger request, and each part would cost the time of a whole one.
_MAX_REQUEST_KIB = 1024


@dataclasses.dataclass(frozen=True)
class Model:
    """A read, write or discard takes `request_us` plus its bytes at `mb_per_s`. The default has no delays."""

    request_us: int = 0
    mb_per_s: int = 0
    flush_us: int = 0


VOLUME = Model(1000, 500, 1000)
SLOW_VOLUME = Model(1000, 200, 8000)


class ModelledDisk:
    """`path` is the root of the file system, which runs at full speed outside limited()."""

    def __init__(self, path: pathlib.Path, server: "subprocess.Popen[str]") -> None:
        self.path, self.server = path, server

    @contextlib.contextmanager
    def limited(self, model: Model) -> Iterator[None]:
        self._set(model)
        try:
            yield
        finally:
            self._set(Model())

    def _set(self, model: Model) -> None:
        print(*dataclasses.astuple(model), file=self.server.stdin, flush=True)
        expect(processes.read_line(self.server, 60), "modelled_disk has ended")


@contextlib.contextmanager
def mounted(mib: int = DISK_MIB) -> Iterator[ModelledDisk]:
    """Raises UnsupportedError with the reason if the machine does not allow it."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pelton-modelled-")))
        try:
            server = stack.enter_context(_served(folder / "image", mib))
            device = loop_disk.attach(stack, folder / "image")
            (pathlib.Path("/sys/block") / device.name / "queue/max_sectors_kb").write_text(str(_MAX_REQUEST_KIB))
            loop_disk.run("mkfs.xfs", "-q", "-K", device)
            loop_disk.mount(stack, "xfs", device, folder / "xfs", "discard")
        except (AssertionError, OSError) as error:
            raise UnsupportedError(f"a modelled disk needs root, FUSE, loop devices and mkfs.xfs: {error}") from None
        yield ModelledDisk(folder / "xfs", server)


@contextlib.contextmanager
def _served(image: pathlib.Path, mib: int) -> Iterator["subprocess.Popen[str]"]:
    """The server has a session of its own, because Ctrl-C must not end it before the file system is unmounted."""
    image.touch()
    command, pipe = [measure.PROGRAMS / "modelled_disk", "--file", image, "--mib", mib], subprocess.PIPE
    with processes.spawn(command, stdin=pipe, stdout=pipe, text=True, start_new_session=True) as server:
        expect(processes.read_line(server, 120), "modelled_disk did not start")
        yield server
