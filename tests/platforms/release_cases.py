"""Installs each file of tools/release outside the checkout, where it produces and consumes."""

import os
import pathlib
import re
import shlex
import shutil

from tests.container import glibc, runtimes
from tests.e2e.case import Skip, expect, expect_equal
from tests.ktls_vm.kernel import Kernel
from tests.support import cache, processes, release_files
from tools.package import debian_archive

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


def _run_suite(runner, *arguments, **variables):
    done = processes.run([processes.ROOT / runner, *arguments], timeout=3600, check=False, env=os.environ | variables)
    print(*(line for line in done.stdout.splitlines() if not line.startswith("passed")), done.stderr, sep="\n")
    expect_equal(done.returncode, 0, f"the exit code of {runner}")
    if " 0 failed, 0 skipped" not in done.stdout:
        raise Skip(done.stdout)


def every_file_has_a_checksum(_work):
    sums = release_files.find("SHA256SUMS")
    version = re.search(r"version : '(.*)'", (processes.ROOT / "meson.build").read_text())[1]
    wanted = {f"pelton-{version}.tgz", "seccomp.json", "resolve_trace"}
    for kind in ("tar.gz", "docker.tar", "oci.tar", "symbols"):
        wanted |= {f"pelton-{version}-linux-{machine}.{kind}" for machine in ("x86_64", "aarch64")}
    for package in ("pelton", "libpelton0", "libpelton-dev"):
        wanted |= {f"{package}_{version}+deb{debian}_amd64.deb" for debian in (12, 13)}
    expect_equal(set(os.listdir(sums.parent)), wanted | {sums.name}, "the files")
    checked = processes.run(["sha256sum", "--strict", "--check", sums], timeout=600, cwd=sums.parent).stdout
    expect_equal({line.partition(":")[0] for line in checked.splitlines()}, wanted, "the checked files")


def images_have_openssl_3_5(work):
    for machine, architecture in (("x86_64", "amd64"), ("aarch64", "arm64")):
        image = runtimes.Image(work / machine, machine)
        expect_equal(image.architecture, architecture, "the declared architecture")
        library = image.root / f"usr/lib/{machine}-linux-gnu/libcrypto.so.3"
        expect(b"OpenSSL 3.5." in library.read_bytes(), f"{library} is not OpenSSL 3.5")
        expect("\nVersion: 3.5." in (image.root / "var/lib/dpkg/status.d/libssl3t64").read_text(), "the package list")


def symbols_belong_to_the_images(work):
    for machine in ("x86_64", "aarch64"):
        program = runtimes.Image(work / machine, machine).root / "usr/bin/pelton"
        header = processes.run(["readelf", "--file-header", "--notes", program], timeout=60).stdout
        build_id, entry = (re.search(rf"{name}: +(\w+)", header)[1] for name in ("Build ID", "Entry point address"))
        report = f"Crash: SIGSEGV in thread pelton (1) of pelton, build ID {build_id}\n  #0 pelton+{entry}\n"
        command = ["bash", release_files.find("resolve_trace"), release_files.find(f"*-{machine}.symbols")]
        resolved = processes.run(command, timeout=60, input=report).stdout
        expect(f"{entry} _start" in resolved, f"the symbols of {machine} gave: {resolved}")


def packages_on_debian_12(_work):
    _run_suite("tests/package/run", "bookworm", release_files.find("pelton_*+deb12_amd64.deb"))


def packages_on_debian_13(_work):
    _run_suite("tests/package/run", "trixie", release_files.find("pelton_*+deb13_amd64.deb"))


def x86_64_image_and_tarball(_work):
    _run_suite("tests/container/run")


def packaged_chart(_work):
    _run_suite("tests/kubernetes/run")
    _run_suite("tests/kubernetes/run", "--live", "single_node")


def arm64_tarball(work):
    """Both programs pass the smoke cases in qemu-user, with the oldest glibc and no other library of the system."""
    archive = release_files.find("*-aarch64.tar.gz")
    processes.run(["tar", "-xf", archive, "-C", work, "--strip-components=1"], timeout=600)
    shutil.copytree(glibc.oldest("aarch64"), work / "system/lib64")
    (work / "system/lib").symlink_to("lib64")
    for name in ("pelton", "pelton-cli"):
        command = ["qemu-aarch64", "-cpu", "neoverse-n1", "-L", f"{work}/system", f"{work}/bin/{name}"]
        (work / name).write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
        (work / name).chmod(0o755)
    # QEMU does not implement io_uring.
    options = ["--smoke", "--quick", "--backend", "epoll"]
    listing = processes.run([processes.ROOT / "tests/e2e/run", *options, "--list"], timeout=600).stdout
    names = {line.split()[0] for line in listing.splitlines()}
    for name, reason in _NOT_EMULATED.items():
        names.remove(name)
        print(f"not run: {name}: {reason}")
    programs = {"PELTON_BIN": f"{work}/pelton", "PELTON_CLI": f"{work}/pelton-cli"}
    _run_suite("tests/e2e/run", *options, *sorted(names), **programs, PELTON_TEST_RESPONSE_SECONDS="300")


def arm64_image(work):
    """The image is the root of an emulated machine with io_uring and 16 KiB pages. Records survive SIGKILL."""
    package = "linux-image-arm64-16k"

    def unpack(folder):
        debian_archive.unpack("trixie", "arm64", [package], folder, only="linux-*-[0-9]*")

    kernel = Kernel(cache.entry("guest-kernel", [package], unpack))
    root = runtimes.Image(work, "aarch64").root
    shutil.copy(pathlib.Path(__file__).with_name("arm64_init"), root / "init")
    processes.run(["sh", "-c", "find . | cpio --quiet --create --format=newc >../initrd"], timeout=600, cwd=root)
    command = ["qemu-system-aarch64", "-M", "virt", "-cpu", "neoverse-n1", "-smp", 2, "-m", 2048, "-nic", "none"]
    command += ["-nographic", "-no-reboot", "-kernel", kernel.image, "-initrd", work / "initrd"]
    console = processes.run([*command, "-append", "console=ttyAMA0 quiet panic=-1"], timeout=900).stdout
    for text in (" 16 kB\n", "using io_uring", "consumed: 1 2 3\n", "stopped cleanly"):
        expect(text in console, f"the console lacks {text!r}:\n{console}")


CASES = [
    every_file_has_a_checksum,
    images_have_openssl_3_5,
    symbols_belong_to_the_images,
    packages_on_debian_12,
    packages_on_debian_13,
    x86_64_image_and_tarball,
    packaged_chart,
    arm64_tarball,
    arm64_image,
]
