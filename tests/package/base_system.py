"""Builds minimal Debian systems. As a program, it prints the path of the archive in which the package is tested."""

import platform

from tests.support import cache, processes


def archive():
    """Returns a system with systemd. It has this machine's release, because the package needs that one's libraries."""
    return minimal(codename(), "systemd,systemd-sysv,dbus,kcat")


def minimal(suite, packages):
    """Returns the tar archive from the cache, and builds it at the first use. Building requires root."""

    def build(folder):
        command = [cache.program("mmdebstrap", "mmdebstrap"), "--variant=minbase", f"--include={packages}"]
        cache.fetch([*command, suite, folder / "root.tar", f"deb {mirror()} {suite} main"], folder, 1800)

    return cache.entry(f"debian-{suite}", [packages], build) / "root.tar"


def codename():
    return platform.freedesktop_os_release()["VERSION_CODENAME"]


def mirror():
    """Returns the source from which apt installs this machine's release."""
    command = ["apt-get", "indextargets", "--no-release-info", "--format", "$(RELEASE) $(COMPONENT) $(SITE)"]
    for line in processes.run(command, timeout=60).stdout.splitlines():
        if line.startswith((f"{codename()} main ", "stable main ", "oldstable main ")):
            return line.split()[2]
    raise AssertionError(f"apt's configuration has no source for {codename()} main")


if __name__ == "__main__":
    print(archive())
