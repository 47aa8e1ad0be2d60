"""The files and the broker of the last release, from this repository's history."""

import os
import pathlib
import shutil

from tests.e2e.case import Impossible
from tests.support import cache, processes

_COMMIT = "c3bd5e9e"


def source(folder, path="."):
    """Unpacks this path of the release below the folder, and returns its location."""
    folder.mkdir(parents=True, exist_ok=True)
    archive = folder / "source.tar"
    try:
        processes.run(["git", "archive", "--output", archive, _COMMIT, path], timeout=60, cwd=processes.ROOT)
    except AssertionError as error:
        raise Impossible(f"this checkout lacks commit {_COMMIT}; set PELTON_RELEASE_BIN to its broker") from error
    shutil.unpack_archive(archive, folder / "source")
    archive.unlink()
    return folder / "source" / path


def _build(folder):
    """Without optimization and with clang, the build takes a fraction of the time."""
    tree, build = source(folder), folder / "build"
    processes.run([processes.ROOT / "tools/install_packages", "build", "sanitizers"], timeout=3600)
    setup = ["env", "CXX=clang++-19", "CXX_LD=lld", "meson", "setup", "-Doptimization=0", "-Dtests=false", build]
    processes.run(setup, timeout=600, cwd=tree)
    jobs = processes.run([processes.ROOT / "tools/compiler_jobs"], timeout=60).stdout.strip()
    processes.run(["nice", "ninja", "-j", jobs, "broker/pelton"], timeout=7200, cwd=build)
    shutil.move(build / "broker/pelton", folder)
    shutil.rmtree(tree)
    shutil.rmtree(build)


def broker_binary():
    """PELTON_RELEASE_BIN names an existing build."""
    if path := os.environ.get("PELTON_RELEASE_BIN"):
        return pathlib.Path(path).resolve()
    return cache.entry("pelton-release", [_COMMIT], _build) / "pelton"
