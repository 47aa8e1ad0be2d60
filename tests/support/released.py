"""The broker of the last release, built from this repository's history."""

import os
import pathlib
import shutil

from tests.e2e.case import Impossible
from tests.support import cache, processes

_COMMIT = "ccad1a40"


def _build(folder):
    source, archive = folder / "source", folder / "source.tar"
    try:
        processes.run(["git", "archive", "--output", archive, _COMMIT], timeout=60, cwd=processes.ROOT)
    except AssertionError as error:
        raise Impossible(f"this checkout lacks commit {_COMMIT}; set PELTON_RELEASE_BIN to its broker") from error
    shutil.unpack_archive(archive, source)
    command = ["env", "-u", "PELTON_BUILD_DIR", "tools/build", "release", "broker/pelton"]
    processes.run(command, timeout=7200, cwd=source)
    shutil.move(source / "build/release/broker/pelton", folder)
    shutil.rmtree(source)
    archive.unlink()


def broker_binary():
    """PELTON_RELEASE_BIN names an existing build."""
    if path := os.environ.get("PELTON_RELEASE_BIN"):
        return pathlib.Path(path).resolve()
    return cache.entry("pelton-release", [_COMMIT], _build) / "pelton"
