"""Debian's cloud kernels, fetched and unpacked, never installed: they have kernel TLS as a module, which many
machines' own kernels lack."""

from tests.support import cache
from tools.package import debian_archive

# Each series comes from the release that ships it, whichever release this machine runs.
LINUX_6_1, LINUX_6_12 = "bookworm", "trixie"
LATEST = "trixie-backports"  # This is Linux 6.14 or later.


class Kernel:
    def __init__(self, folder):
        (self.modules,) = folder.glob("**/lib/modules/*")
        self.version = self.modules.name
        (self.image,) = list(self.modules.glob("vmlinuz")) or folder.glob("boot/vmlinuz-*")


def fetch(series):
    """The kernel of the cache; downloads it once."""
    def unpack(folder):
        debian_archive.unpack(series, "amd64", ["linux-image-cloud-amd64"], folder, only="linux-*-[0-9]*")

    return Kernel(cache.entry("guest-kernel", [series], unpack))


def openssl_3_5():
    """Returns a folder with Debian 13's OpenSSL and the libraries that it needs, including glibc."""
    def unpack(folder):
        debian_archive.unpack("trixie", "amd64", ["libssl3t64"], folder)

    return cache.entry("openssl", ["trixie"], unpack) / "usr/lib/x86_64-linux-gnu"
