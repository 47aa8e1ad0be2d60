"""Cross-compiles Pelton for arm64, against the libraries of this machine's Debian release."""

import os
import re
import shlex
import shutil

from tests.package import base_system, foreign_packages
from tests.support import cache, processes

_TRIPLET = "aarch64-linux-gnu"
_BUILD = processes.ROOT / "build" / "arm64"


def build():
    """Builds both programs and the library without optimization. Returns a script that runs the broker in QEMU."""
    sysroot = _sysroot()
    cross_file, settings = _BUILD / "cross.ini", _cross_settings(sysroot)
    if not (_BUILD / "build.ninja").exists() or cross_file.read_text() != settings:
        shutil.rmtree(_BUILD, ignore_errors=True)
        _BUILD.mkdir(parents=True)
        cross_file.write_text(settings)
        options = ["--cross-file", cross_file, "-Doptimization=0", "-Dtests=false"]
        processes.run(["meson", "setup", *options, _BUILD, processes.ROOT], timeout=600)
    environment = os.environ | {"PELTON_BUILD_DIR": str(_BUILD), "CI": "true"}
    processes.run([processes.ROOT / "tools/build", "release", "installed"], timeout=7200, env=environment)
    command = ["qemu-aarch64", "-cpu", "neoverse-n1", "-L", str(sysroot), str(_BUILD / "broker/pelton")]
    script = _BUILD / "emulated-pelton"
    script.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    script.chmod(0o755)
    return script


def _libraries():
    """Returns the list `libraries` of tools/install_packages in the syntax of a Depends field."""
    listed = re.search(r"\nlibraries=\(([^)]*)\)", (processes.ROOT / "tools/install_packages").read_text())
    return [entry.partition("=")[0].replace(",", " | ") for entry in shlex.split(listed[1])]


def _sysroot():
    suite, libraries = base_system.codename(), _libraries()

    def unpack(folder):
        foreign_packages.unpack(suite, "arm64", libraries, folder)
        for link in [path for path in folder.rglob("*") if path.is_symlink()]:
            target = link.readlink()
            if target.is_absolute():
                link.unlink()
                link.symlink_to(folder / target.relative_to("/"))
        if not (folder / "lib").exists():  # The packages of Debian 13 expect a merged /usr.
            (folder / "lib").symlink_to("usr/lib")

    return cache.entry("sysroot-arm64", [suite, *libraries], unpack)


def _cross_settings(sysroot):
    return f"""\
[binaries]
cpp = ['ccache', '{_TRIPLET}-g++', '--sysroot={sysroot}']
ar = '{_TRIPLET}-ar'
strip = '{_TRIPLET}-strip'
pkgconfig = 'pkg-config'

[properties]
sys_root = '{sysroot}'
pkg_config_libdir = ['{sysroot}/usr/lib/{_TRIPLET}/pkgconfig', '{sysroot}/usr/share/pkgconfig']

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
"""
