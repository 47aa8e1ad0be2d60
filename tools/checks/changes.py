"""Divides the history of a checkout into changes, and lists the paths that they touch.

A clean clone does not know which commit was tested last. A change is therefore a series of commits without a long
pause, which gives the author and CI the same result. Uncommitted work counts as a commit, and work that spans a long
pause counts as two changes.
"""

import dataclasses
from collections.abc import Iterable
from pathlib import Path

from tools.checks import source_tree

_PAUSE_SECONDS = 3 * 3600


@dataclasses.dataclass(frozen=True)
class Commit:
    time: int
    paths: list[str]


def history(root: Path, now: int) -> list[list[Commit]]:
    """Returns the changes and their commits, oldest first. A tree without commits is one change of every file."""
    changes: list[list[Commit]] = []
    for commit in _commits(root, now):
        if not changes or commit.time - changes[-1][-1].time > _PAUSE_SECONDS:
            changes.append([])
        changes[-1].append(commit)
    return changes


def paths(changes: Iterable[list[Commit]]) -> list[str]:
    """Returns the paths that these changes touch, the most recently touched first."""
    commits = [commit for change in changes for commit in change]
    return list(dict.fromkeys(path for commit in reversed(commits) for path in commit.paths))


def _commits(root: Path, now: int) -> list[Commit]:
    if not source_tree.has_commit(root, "HEAD"):
        return [Commit(now, source_tree.list_files(root))]
    # Author dates survive a rebase and an amendment. A merge lists the files that differ from all of its parents.
    log = source_tree.git(root, "log", "--reverse", "--format=%x00%at", "--name-only", "--no-renames", "-c")
    entries = [[line for line in entry.splitlines() if line] for entry in log.split("\0")[1:]]
    commits = sorted((Commit(int(time), names) for time, *names in entries), key=lambda commit: commit.time)
    edited = source_tree.git(root, "diff", "--name-only", "--no-renames", "HEAD", "--").splitlines()
    untracked = source_tree.git(root, "ls-files", "--others", "--exclude-standard").splitlines()
    # A stray untracked file does not begin a change.
    return [*commits, Commit(max(now, commits[-1].time) if edited else commits[-1].time, edited + untracked)]
