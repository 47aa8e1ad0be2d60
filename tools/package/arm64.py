"""Prepares a Debian root for compiling and packaging Pelton for arm64."""

import os
import re
import shlex
import shutil
from pathlib import Path

from tests.support import processes
from tools.package import debian_archive

SYSROOT = "/arm64"
CROSS_FILE = f"{SYSROOT}/cross.ini"
_TRIPLET = "aarch64-linux-gnu"
_CROSS_SETTINGS = f"""\
[binaries]
cpp = ['ccache', '{_TRIPLET}-g++', '--sysroot={SYSROOT}']
ar = '{_TRIPLET}-ar'
strip = '{_TRIPLET}-strip'
pkgconfig = 'pkg-config'

[properties]
sys_root = '{SYSROOT}'
pkg_config_libdir = ['{SYSROOT}/usr/lib/{_TRIPLET}/pkgconfig', '{SYSROOT}/usr/share/pkgconfig']

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
"""


def create_sysroot(root: Path, suite: str) -> None:
    """Replaces SYSROOT in the root with the current arm64 packages, and writes Meson's cross file."""
    sysroot = Path(f"{root}{SYSROOT}")
    shutil.rmtree(sysroot, ignore_errors=True)
    (sysroot / "var/lib/dpkg/info").mkdir(parents=True)
    for archive in debian_archive.download(f"{suite}-security", "arm64", _packages("libraries", "image_contents")):
        _unpack_and_register(archive, sysroot)
    for link in [path for path in sysroot.rglob("*") if path.is_symlink()]:
        target = link.readlink()
        if target.is_absolute():
            link.unlink()
            link.symlink_to(os.path.relpath(f"{sysroot}{target}", link.parent))
    for name in ("bin", "lib"):
        if not (sysroot / name).exists():  # The packages of Debian 13 expect a merged /usr.
            (sysroot / name).symlink_to(f"usr/{name}")
    Path(f"{root}{CROSS_FILE}").write_text(_CROSS_SETTINGS)


def _packages(*lists: str) -> list[str]:
    """Returns lists of tools/install_packages in the syntax of a Depends field."""
    script = (processes.ROOT / "tools/install_packages").read_text()
    entries = " ".join(re.findall(rf"\n(?:{'|'.join(lists)})=\(([^)]*)\)", script))
    return [entry.partition("=")[0].replace(",", " | ") for entry in shlex.split(entries)]


def _unpack_and_register(archive: Path, sysroot: Path) -> None:
    """Writes the records that dpkg-query reads. dpkg itself would run the package's scripts, which need arm64."""
    database = sysroot / "var/lib/dpkg"
    files = processes.run(["dpkg-deb", "--vextract", archive, sysroot], timeout=600).stdout.splitlines()
    listing = "".join(f"{name.removeprefix('.')}\n" for name in files if not name.endswith("/"))
    (database / "info" / f"{archive.name.partition('_')[0]}.list").write_text(listing)
    control = processes.run(["dpkg-deb", "--field", archive], timeout=60).stdout
    with (database / "status").open("a") as status:
        status.write(f"{control.rstrip()}\nStatus: install ok installed\n\n")
