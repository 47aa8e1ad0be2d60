"""Debian's cloud kernels, fetched and unpacked, never installed: they have kernel TLS as a module, which many
machines' own kernels lack."""

from tests.package import foreign_packages
from tests.support import cache

# Each series comes from the release that ships it, whichever release this machine runs.
LINUX_6_1, LINUX_6_12 = "bookworm", "trixie"


class Kernel:
    def __init__(self, folder):
        (self.image,) = folder.glob("boot/vmlinuz-*")
        self.version = self.image.name.removeprefix("vmlinuz-")
        (self.modules,) = folder.glob(f"**/lib/modules/{self.version}")


def fetch(series):
    """The kernel of the cache; downloads it once."""
    def unpack(folder):
        foreign_packages.unpack(series, "amd64", ["linux-image-cloud-amd64"], folder, only="linux-image-[0-9]*")

    return Kernel(cache.entry("guest-kernel", [series], unpack))
