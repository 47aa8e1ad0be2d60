"""Provides file systems on modelled volumes: new loop devices, whose backing files programs/modelled_disk.cc serves."""

import contextlib
import dataclasses
import pathlib
import subprocess
import tempfile
from collections.abc import Iterator, Mapping

from bench.load.suite import loop_disk, measure
from bench.load.suite.context import UnsupportedError
from tests.e2e.case import expect
from tests.support import loop_mount, processes

# The image is in memory, and a virtual machine can take seconds to provide each gigabyte.
DISK_MIB = 1536
CLOUD_MIB = 4096
# FUSE would split a larger request, and each part would cost the time of a whole one.
_QUEUE = {"max_sectors_kb": 1024}
# A cloud volume counts each 256 KiB as one operation, and has no cache to flush.
_CLOUD_QUEUE = {"max_sectors_kb": 256, "nr_requests": 64, "write_cache": "write through"}
# Background initialization would write during a measurement.
_MKFS_OPTIONS = {"ext4": ["-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0,nodiscard"], "xfs": ["-K"]}


@dataclasses.dataclass(frozen=True)
class Model:
    """A read, write or discard takes `request_us` plus its bytes at `mb_per_s`. The default has no delays.

    With `operations_per_s`, requests overlap instead. Each takes `request_us` once both rates have admitted it."""

    request_us: int = 0
    mb_per_s: int = 0
    flush_us: int = 0
    operations_per_s: int = 0


VOLUME = Model(1000, 500, 1000)
SLOW_VOLUME = Model(1000, 200, 8000)
# The rates are the baseline of Amazon's gp3. The latency is an assumption.
CLOUD_VOLUME = Model(1000, 125, operations_per_s=3000)


@dataclasses.dataclass(frozen=True)
class Totals:
    writes: int
    written_bytes: int
    reads: int
    used_memory_bytes: int

    def since(self, earlier: "Totals") -> "Totals":
        pairs = zip(dataclasses.astuple(self), dataclasses.astuple(earlier), strict=True)
        return Totals(*(now - then for now, then in pairs))


class ModelledDisk:
    """`path` is the root of the file system, which runs at full speed outside limited()."""

    def __init__(self, path: pathlib.Path, device: pathlib.Path, server: "subprocess.Popen[str]") -> None:
        self.path, self.server, self._device = path, server, device

    @contextlib.contextmanager
    def limited(self, model: Model) -> Iterator[None]:
        self._command("model", *dataclasses.astuple(model))
        try:
            yield
        finally:
            self._command("model", *dataclasses.astuple(Model()))

    def totals(self) -> Totals:
        return self._command("stall", 0)

    def read_bytes(self) -> int:
        """Returns the size of all reads that the device has completed."""
        return 512 * int(pathlib.Path("/sys/block", self._device.name, "stat").read_text().split()[2])

    def stall(self, seconds: float) -> None:
        """Holds all requests, and returns when the stall has ended."""
        self._command("stall", round(seconds * 1000))

    def limit_dirty_data(self, size: int) -> None:
        """Makes the kernel throttle writers at this many dirty bytes, instead of at a share of the memory."""
        _configure(self._device, "bdi", {"max_bytes": size, "strict_limit": 1})

    def lose_power(self) -> None:
        """Shuts the file system down without flushing its log. Nothing reaches the volume until mount_again()."""
        loop_mount.lose_power(self.path)

    def mount_again(self) -> None:
        """Drops the page cache and replays the file system's log. No process may have a file open."""
        loop_disk.unmount(self.path)
        loop_disk.run("mount", self._device, self.path)

    def _command(self, *words: object) -> Totals:
        print(*words, file=self.server.stdin, flush=True)
        expect(line := processes.read_line(self.server, 60), "modelled_disk has ended")
        return Totals(*map(int, line.split()))


def mounted(mib: int = DISK_MIB) -> contextlib.AbstractContextManager[ModelledDisk]:
    """Provides XFS with discards, for the models with a flush."""
    return _mounted("xfs", "discard", _QUEUE, ["--mib", mib])


def mounted_cloud_volume(
    file_system: str = "ext4", mib: int = CLOUD_MIB, memory_mib: int | None = None
) -> contextlib.AbstractContextManager[ModelledDisk]:
    """Provides "ext4" or "xfs" for models like CLOUD_VOLUME. Writes fail once the blocks that have ever been written
    exceed `memory_mib`, which by default is the size of the volume."""
    options = ["--mib", mib, "--memory-mib", memory_mib or mib, "--zeroing", 1]
    return _mounted(file_system, "defaults", _CLOUD_QUEUE, options)


@contextlib.contextmanager
def _mounted(
    file_system: str, mount_options: str, queue: Mapping[str, object], options: list[object]
) -> Iterator[ModelledDisk]:
    """Raises UnsupportedError with the reason if the machine does not allow it."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pelton-modelled-")))
        try:
            server = stack.enter_context(_served(folder / "image", options))
            device = loop_disk.attach(stack, folder / "image")
            loop_disk.run(f"mkfs.{file_system}", "-q", *_MKFS_OPTIONS[file_system], device)
            _configure(device, "queue", queue)
            loop_disk.mount(stack, file_system, device, folder / file_system, mount_options)
        except (AssertionError, OSError) as error:
            needs = f"root, FUSE, loop devices and mkfs.{file_system}"
            raise UnsupportedError(f"a modelled disk needs {needs}: {error}") from None
        yield ModelledDisk(folder / file_system, device, server)


def _configure(device: pathlib.Path, group: str, settings: Mapping[str, object]) -> None:
    for name, value in settings.items():
        pathlib.Path("/sys/block", device.name, group, name).write_text(str(value))


@contextlib.contextmanager
def _served(image: pathlib.Path, options: list[object]) -> Iterator["subprocess.Popen[str]"]:
    """The server has a session of its own, because Ctrl-C must not end it before the file system is unmounted."""
    image.touch()
    command, pipe = [measure.PROGRAMS / "modelled_disk", "--file", image, *options], subprocess.PIPE
    with processes.spawn(command, stdin=pipe, stdout=pipe, text=True, start_new_session=True) as server:
        expect(processes.read_line(server, 120), "modelled_disk did not start")
        yield server
