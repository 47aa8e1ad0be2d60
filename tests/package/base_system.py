"""Builds the minimal Debian 12 in which the package is tested. As a program, it prints the path of the tar archive."""

from tests.support import cache, processes

_PACKAGES = "systemd,systemd-sysv,dbus,kcat"


def archive():
    """Returns the tar archive from the cache, and builds it at the first use. Building requires root."""
    return cache.entry("debian-bookworm", [_PACKAGES], _build) / "root.tar"


def _build(folder):
    cache.fetch(
        [
            cache.program("mmdebstrap", "mmdebstrap"),
            "--variant=minbase",
            f"--include={_PACKAGES}",
            "bookworm",
            folder / "root.tar",
            f"deb {_mirror()} bookworm main",
        ],
        folder,
        1800,
    )


def _mirror():
    targets = processes.run(["apt-get", "indextargets", "--format", "$(RELEASE) $(COMPONENT) $(SITE)"], timeout=60)
    for line in targets.stdout.splitlines():
        if line.startswith("bookworm main "):
            return line.split()[2]
    raise AssertionError("apt's configuration has no source for bookworm main")


if __name__ == "__main__":
    print(archive())
