"""Prints the path of the Debian system in which a package is tested. Usage: base_system [SUITE]"""

import sys

from tools.package import debian_archive


def archive(suite=None):
    """Returns a system with systemd, by default of this machine's release."""
    return debian_archive.minimal_system(suite or debian_archive.codename(), "systemd,systemd-sysv,dbus,kcat")


if __name__ == "__main__":
    print(archive(*sys.argv[1:]))
