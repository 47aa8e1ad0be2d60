"""Divides the long cases into shares, and selects the share of a checkout. As a program, it prints that share.

A change is a series of commits without a long pause, and each change takes the next share. Author and CI run the same
cases for a commit, and further commits keep them. Work that spans a long pause counts as two changes.
"""

import itertools
import subprocess
import time
import zlib

from tests.support import processes

# Raise this number when a share adds more than about two minutes to a run.
COUNT = 10
_PAUSE_SECONDS = 3 * 3600
_DAY_SECONDS = 24 * 3600


def contains(share, name):
    """A case stays in its share when other cases are added, so none can miss a cycle."""
    return zlib.crc32(name.encode()) % COUNT == share % COUNT


def current(root, now):
    def git(*arguments):
        return subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True).stdout.split()

    # Author dates survive a rebase and an amendment.
    times = sorted(map(int, git("log", "--format=%at"))) if (root / ".git").exists() else []
    if not times or git("status", "--porcelain", "--untracked-files=no"):
        times.append(now)
    if len(times) == 1 or git("rev-parse", "--is-shallow-repository") == ["true"]:
        return times[-1] // _DAY_SECONDS % COUNT  # Without the history, the share changes daily.
    return sum(later - earlier > _PAUSE_SECONDS for earlier, later in itertools.pairwise(times)) % COUNT


if __name__ == "__main__":
    print(current(processes.ROOT, int(time.time())))
