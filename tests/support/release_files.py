"""Lets a suite test the output of tools/release instead of building files itself."""

import os
import pathlib

VARIABLE = "PELTON_RELEASE_FILES"


def find(pattern):
    """Returns the matching file of the folder that the variable names, or None if it is not set."""
    if not os.environ.get(VARIABLE):
        return None
    found = list(pathlib.Path(os.environ[VARIABLE]).resolve().glob(pattern))
    assert len(found) == 1, f"{len(found)} files in {os.environ[VARIABLE]} match {pattern}"
    return found[0]
