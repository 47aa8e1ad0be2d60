"""What the rows share: sizes, folders, topics that are filled once."""

import contextlib
import dataclasses
import pathlib
import shutil
import tempfile
from collections.abc import Callable, Collection
from typing import Any

from bench.load.suite import host, pair, quiet_disk
from bench.load.suite.warm_tools import WarmTools
from tests.support import page_cache

MIB = 1 << 20
_VIRTIO_BALLOON_F_REPORTING = 5
# A setup starts a site, such as a broker with its topics. It receives the context, a new folder, an ExitStack that
# closes when the site stops, and the key that tells its sites apart.
Setup = Callable[..., Any]


class UnsupportedError(Exception):
    """The machine cannot run a row. The message gives the reason."""


@dataclasses.dataclass
class Context:
    """What the rows share. `pair` is up while rows of throughput, latency and calls run."""
    work_dir: pathlib.Path
    quick: bool
    scale: float = 1.0
    pair: object = None
    kinds: tuple = ()  # These brokers run the current row in the current round.
    round: int = 0
    long_poll: dict = None  # what the last broker's sample of that row said
    saturation: dict = dataclasses.field(default_factory=dict)  # batches a second, by broker, transport and round
    fewer: list = dataclasses.field(default_factory=list)  # what the sample has less of than its case's name says
    held: contextlib.ExitStack = dataclasses.field(default_factory=contextlib.ExitStack)  # while `pair` is up
    seconds: float | None = None  # This replaces the length of each sample at a fixed rate.
    disks: tuple[str, ...] = ()  # The selected cases need these disks.
    keep: bool = False  # The folders of the sites stay.
    _tools: WarmTools = None
    _sites: dict = dataclasses.field(default_factory=dict)

    def site(self, setup: Setup, *key: object) -> Any:
        """Returns the site of this setup and key, which starts on its first use."""
        if (setup, key) not in self._sites:
            with contextlib.ExitStack() as held:
                folder = pathlib.Path(tempfile.mkdtemp(prefix=f"{setup.__name__.strip('_')}-", dir=self.work_dir))
                if not self.keep:
                    held.callback(shutil.rmtree, folder, ignore_errors=True)
                self._sites[setup, key] = setup(self, folder, held, *key), held.pop_all()
            host.begin()
        return self._sites[setup, key][0]

    def stop_sites(self, kept: Collection[Setup] = ()) -> None:
        """Stops the latest site first, because it may use earlier ones."""
        with contextlib.ExitStack() as stopping:
            for setup, key in list(self._sites):
                if setup not in kept:
                    stopping.push(self._sites.pop((setup, key))[1])

    def pick(self, full: Any, quick: Any) -> Any:
        """Returns a size that --scale leaves alone."""
        return quick if self.quick else full

    def sample_seconds(self, full: float, quick: float) -> float:
        return self.seconds or (quick if self.quick else full)

    def tools(self):
        """Returns the JVM of the perf tools, which lives as long as `pair`."""
        if self._tools is None or not self._tools.alive():
            self._tools = self.held.enter_context(contextlib.closing(WarmTools(self.work_dir)))
        return self._tools

    def access(self, kind, tls=False):
        return self.pair.access(kind, tls)

    def size(self, full, quick):
        """--scale makes nothing smaller than a quick run has it."""
        return quick if self.quick else max(type(full)(full * self.scale), quick)

    def named(self, full, quick, what):
        """A size that a case is called by, or that a goal is about: --scale leaves it alone. A quick run has less, and
        the report says so."""
        if self.quick:
            self.fewer.append(f"{quick:,} {what}")
        return quick if self.quick else full

    def await_quiet(self):
        """Keeps earlier work out of the next measurement, and returns the seconds of the wait. A quick run does not
        wait."""
        waited_s = 0 if self.quick else round(quiet_disk.await_quiet(self.work_dir), 1)
        host.begin()
        return waited_s

    def fresh_dir(self, name):
        path = self.work_dir / name
        shutil.rmtree(path, ignore_errors=True)
        return path


def touch_memory(context, size):
    """Writes and removes a file of the size of the coming load. On a virtual machine the first use of
    a page faults in the host (a 64 KiB write then costs 80 us instead of 16), and the page cache would
    make whoever writes next pay for it."""
    path = context.work_dir / "touch"
    chunk = bytes(MIB)
    with open(path, "wb", buffering=0) as file:
        for _ in range(size // MIB + 1):
            file.write(chunk)
    path.unlink()


def touch_memory_for_latency(context, size):
    """Does nothing in a virtual machine with free page reporting. Its host would take the memory back after 2 s, and
    may stall the disk for tens of milliseconds meanwhile."""
    devices = pathlib.Path("/sys/bus/virtio/drivers/virtio_balloon").glob("virtio*/features")
    if not any(features.read_text()[_VIRTIO_BALLOON_F_REPORTING] == "1" for features in devices):
        touch_memory(context, size)


def cached(context, broker, records=15):
    """A topic in the page cache, of batches of so many records, which all rows share: its name and how many."""
    name = f"cached-{records}"
    if name not in broker.filled:
        broker.filled[name] = pair.fill(broker, name, context.size(1.3 if records >= 15 else 0.2, 0.3), records)
    # A new mapping for each sample reads back the pages that another case has evicted.
    context.held.enter_context(page_cache.held(broker.segments(name)))
    return name, broker.filled[name]
