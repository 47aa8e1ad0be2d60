"""Provides the oldest glibc on which a tarball from this machine has to run."""

import os
import platform
import re
import shutil

from tests.support import cache, processes, release_files

OLDEST = "2.34"
_DEBIAN_12 = "2.36"
_LIBRARY = re.compile(r"\.so\.\d+$")


def oldest(machine):
    """Returns the folder with the libraries of the oldest glibc."""
    subdir = f"linux-{machine.removeprefix('x86_')}"

    def download(folder):
        prefix = folder / "environment"
        command = ["micromamba", "create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]
        cache.fetch([*command, "--prefix", prefix, f"sysroot_{subdir}={OLDEST}"], folder, 1800)
        (folder / "lib64").mkdir()
        for path in (prefix / f"{machine}-conda-linux-gnu/sysroot/lib64").iterdir():
            if _LIBRARY.search(path.name):
                shutil.copy(path, folder / "lib64")
        shutil.rmtree(prefix)

    return cache.entry("glibc", [OLDEST, machine], download) / "lib64"


def fetch():
    """Returns the folder with the oldest glibc, or None if the tarball may need this machine's own.

    It also downloads what tools/tarball needs, because the cases have no network."""
    if release_files.find("*-x86_64.tar.gz"):
        return oldest("x86_64")
    if _installed_version() != _DEBIAN_12 or platform.machine() != "x86_64" or not shutil.which("micromamba"):
        return None
    cache.fetch([processes.ROOT / "tools/package/fetch_cxx_runtime"], processes.ROOT, 1800)
    return oldest("x86_64")


def install(root):
    """Copies glibc's libraries into an empty root, and returns their version."""
    if libraries := fetch():
        shutil.copytree(libraries, root / "lib64")
        return OLDEST
    for name in processes.run(["dpkg-query", "--listfiles", "libc6"], timeout=60).stdout.splitlines():
        if _LIBRARY.search(name):
            copy = root / name.lstrip("/")
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(name, copy)
    return _installed_version()


def _installed_version():
    return os.confstr("CS_GNU_LIBC_VERSION").split()[1]
