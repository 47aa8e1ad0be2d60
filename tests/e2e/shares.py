"""Divides the long cases into shares, and selects the share of a checkout. As a program, it prints that share.

Each change (see tools/checks/changes.py) takes the next share. Author and CI run the same cases for a commit, and
further commits keep them.
"""

import time
import zlib

from tests.support import processes
from tools.checks import changes, source_tree

# Raise this number when a share adds more than about two minutes to a run.
COUNT = 10
_DAY_SECONDS = 24 * 3600


def contains(share, name):
    """A case stays in its share when other cases are added, so none can miss a cycle."""
    return zlib.crc32(name.encode()) % COUNT == share % COUNT


def current(root, now):
    history = changes.history(root, now)
    if not source_tree.has_whole_history(root):
        return history[-1][-1].time // _DAY_SECONDS % COUNT  # Without the history, the share changes daily.
    return (len(history) - 1) % COUNT


if __name__ == "__main__":
    print(current(processes.ROOT, int(time.time())))
