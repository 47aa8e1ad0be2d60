"""The files and the broker of the last release, from this repository's history."""

import os
import pathlib
import shutil

from tests.e2e.case import Impossible
from tests.support import cache, processes

_COMMIT = "555b7a0d"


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
    tree = source(folder)
    command = ["env", "-u", "PELTON_BUILD_DIR", "tools/build", "release", "broker/pelton"]
    processes.run(command, timeout=7200, cwd=tree)
    shutil.move(tree / "build/release/broker/pelton", folder)
    shutil.rmtree(tree)


def broker_binary():
    """PELTON_RELEASE_BIN names an existing build."""
    if path := os.environ.get("PELTON_RELEASE_BIN"):
        return pathlib.Path(path).resolve()
    return cache.entry("pelton-release", [_COMMIT], _build) / "pelton"
