"""Builds and runs Pelton on platforms other than this machine's. They need `tools/install_packages platforms`."""

import os
import pathlib
import shutil
import tempfile

from tests.e2e.case import Skip, expect, expect_equal
from tests.platforms import arm64, debian13
from tests.support import processes

_BUILD_SECONDS = 3 * 3600
_NO_CACHESTAT = "QEMU lacks cachestat(2), so the broker maps the segment for mincore(2), which the case forbids"
_NO_IO_URING = "QEMU fails io_uring_setup(2) with ENOSYS before the case's seccomp filter sees the call"
_NOT_EMULATED = {
    "command_line.falls_back_to_epoll": _NO_IO_URING,
    "command_line.io_uring_forbidden": _NO_IO_URING,
    "send_paths.auto": _NO_CACHESTAT,
    "send_paths.of_three_shards": _NO_CACHESTAT,
    "send_paths.sendfile": _NO_CACHESTAT,
    "send_paths.splice": _NO_CACHESTAT,
    "shards.no_kernel_workers_on_append": "under QEMU the broker starts a file worker, and the case allows none",
}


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
        debian13.create(root)
        debian13.copy_tree(root)

        def run(script):
            return processes.run(debian13.command(root, script), timeout=_BUILD_SECONDS)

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


def emulated_arm64():
    """The programs and the library compile without warnings, and the broker passes the smoke cases in qemu-user."""
    environment = os.environ | {"PELTON_BIN": str(arm64.build()), "PELTON_TEST_RESPONSE_SECONDS": "300"}
    # QEMU does not implement io_uring.
    command = [processes.ROOT / "tests/e2e/run", "--smoke", "--quick", "--backend", "epoll"]
    names = {line.split()[0] for line in processes.run([*command, "--list"], timeout=600).stdout.splitlines()}
    for name, reason in _NOT_EMULATED.items():
        names.remove(name)
        print(f"not run: {name}: {reason}")
    done = processes.run([*command, *sorted(names)], timeout=3600, check=False, env=environment)
    print(*(line for line in done.stdout.splitlines() if not line.startswith("passed")), done.stderr, sep="\n")
    expect_equal(done.returncode, 0, "the exit code of the smoke cases")


def _enabled_services(root):
    return {path for path in (*root.glob("etc/systemd/**/*"), *root.glob("etc/rc?.d/S*")) if path.is_symlink()}


CASES = [without_apt, fresh_debian_13, emulated_arm64]
