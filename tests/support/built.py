"""Finds the programs that tools/build has made."""

import os
from pathlib import Path

_ROOT = Path(__file__).resolve().parents[2]


def built(target):
    """Returns the path of a target, such as "tools/pelton-cli", in PELTON_BUILD_DIR or else in build/release.

    PELTON_CLI replaces pelton-cli alone."""
    if target == "tools/pelton-cli" and os.environ.get("PELTON_CLI"):
        return _ROOT / os.environ["PELTON_CLI"]
    path = _ROOT / os.environ.get("PELTON_BUILD_DIR", "build/release") / target
    if not path.exists():
        raise FileNotFoundError(f"{path} does not exist; run tools/build release {target}")
    return path
