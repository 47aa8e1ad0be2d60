"""Builds and runs Pelton on platforms other than this machine's. They need `tools/install_packages platforms`."""

import os
import pathlib
import shutil
import tempfile

from tests.e2e.case import Skip, expect, expect_equal
from tests.support import processes
from tools.package import debian_root

BUILD_SECONDS = 3 * 3600


def without_apt():
    """tools/install_packages accepts the dependencies that are present, and names all missing ones at once."""
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        for program in ("as", "bash", "g++", "ld", "meson", "ninja", "pkg-config", "python3"):
            (folder / program).symlink_to(shutil.which(program, path=os.defpath) or shutil.which(program))
        command = [processes.ROOT / "tools/install_packages", "build"]
        processes.run(command, timeout=120, env={"PATH": name})
        (folder / "meson").unlink()
        done = processes.run(command, timeout=120, check=False, env={"PATH": name, "PKG_CONFIG_LIBDIR": name})
    expect_equal(done.returncode, 1, "the exit code")
    named = set(done.stderr.split())
    expect({"meson", "liburing-dev", "libre2-dev"} <= named and "ninja-build" not in named, done.stderr)


def fresh_debian_13():
    """tools/run works for a user with sudo, all code compiles without warnings, and no service becomes enabled."""
    if os.geteuid() != 0:
        raise Skip("creating and entering a Debian 13 system needs root")
    with tempfile.TemporaryDirectory(prefix="pelton-debian13-", dir="/var/tmp") as name:
        root = pathlib.Path(name) / "root"
        debian_root.create(root, "trixie")
        debian_root.copy_tree(root)

        def run(script):
            return processes.run(debian_root.command(root, script), timeout=BUILD_SECONDS)

        before = _enabled_services(root)
        first = run(f"tests/platforms/first_run {processes.free_port()}")
        expect_equal(first.stdout, "1\n2\n3\n", "the consumed records")
        log = first.stderr + run("tools/build release").stdout
        warnings = [line for line in log.splitlines() if "warning: " in line and "[-W" in line]
        expect_equal(warnings, [], "the compiler's warnings")

        install = "tools/install_packages quick package tarball"
        expect_equal(run(install).stdout, "", "the standard output, on which the calling scripts print their results")
        expect((root / "usr/lib/systemd/system/krb5-kdc.service").exists(), "no package with a service was installed")
        expect_equal(_enabled_services(root), before, "the enabled services")
        expect(not (root / "usr/sbin/policy-rc.d").exists(), "policy-rc.d was left behind")
        expect_equal(run(install).stderr, "", "the output of a second installation")
        run("tools/deb && apt-get install --simulate ./build/deb/*.deb")


def _enabled_services(root):
    return {path for path in (*root.glob("etc/systemd/**/*"), *root.glob("etc/rc?.d/S*")) if path.is_symlink()}


CASES = [without_apt, fresh_debian_13]
