"""Reads, verifies and updates the list of files that the linters skip because they descend from the baseline commit.

The list has one line for each source file of that commit, and every line starts with the file's path in that commit,
its origin. A digest pins the set of origins, so an added line is detected even in a clone without history. A line can
only follow its file to a new path, or end. Where history is available, a line that has ended cannot be used again.
"""

import hashlib
from collections.abc import Collection, Iterable
from pathlib import Path

from tools.checks.source_tree import git, has_commit

LIST = "tools/checks/exempt.txt"
BASELINE = "0ab409d"
BASELINE_DIGEST = "19282cae9b7bf251db73fbcb1c56c0d66df7933ef62add0dce35d9b9c646b59f"

_ARROW = " -> "
_ENDED = "(ended)"
_HEADER = f"""\
# Source files of commit {BASELINE}, which the linters of tools/check skip. No file can be added.
# After moving or deleting one of these files, run tools/check --update-exempt.
#   PATH                The file is still at this path.
#   PATH -> NEW_PATH    The file was moved.
#   PATH -> {_ENDED}     The file was deleted, or it passes the linters now.
"""

# Maps each origin to the current path of the file, or to None if its exemption has ended.
Exemptions = dict[str, str | None]


def parse(text: str) -> Exemptions:
    exemptions: Exemptions = {}
    for line in text.splitlines():
        if line and not line.startswith("#"):
            origin, _, path = line.partition(_ARROW)
            exemptions[origin] = None if path == _ENDED else path or origin
    return exemptions


def read(root: Path) -> Exemptions:
    return parse((root / LIST).read_text())


def write(root: Path, exemptions: Exemptions) -> None:
    lines = (
        origin if path == origin else f"{origin}{_ARROW}{path or _ENDED}" for origin, path in sorted(exemptions.items())
    )
    (root / LIST).write_text(_HEADER + "".join(f"{line}\n" for line in lines))


def digest(origins: Iterable[str]) -> str:
    return hashlib.sha256("\n".join(sorted(origins)).encode()).hexdigest()


def verify(root: Path, sources: Collection[str], baseline_digest: str = BASELINE_DIGEST) -> list[str]:
    """Returns a message for each way in which the list has grown or become stale."""
    exemptions = read(root)
    problems = []
    if digest(exemptions) != baseline_digest:
        problems.append(
            f"{LIST}: the lines do not start with exactly the source files of commit {BASELINE}. A new file cannot be "
            f"exempt. To end an exemption, write 'PATH{_ARROW}{_ENDED}' instead of deleting the line."
        )
    ended = _ended_in_history(root)
    for origin, path in exemptions.items():
        if path is None:
            continue
        if path not in sources:
            problems.append(f"{LIST}: {path} no longer exists. Run tools/check --update-exempt.")
        if origin in ended:
            problems.append(f"{LIST}: the exemption of {origin} ended in an earlier commit and cannot apply to {path}.")
        if (
            path != origin
            and origin in sources
            and (not has_commit(root, "HEAD") or _follow(origin, _renames(root)) != path)
        ):
            problems.append(f"{LIST}: {origin} still exists and was not moved to {path}. A new file cannot be exempt.")
    return problems


def update(root: Path, sources: Collection[str]) -> list[str]:
    """Follows committed and staged renames, and ends the exemptions of deleted files. Returns the changes."""
    exemptions = read(root)
    renames = _renames(root)
    changes = []
    for origin, listed in exemptions.items():
        if listed is None or listed in sources:
            continue
        path = _follow(listed, renames)
        exemptions[origin] = path if path in sources else None
        changes.append(f"{listed}{_ARROW}{exemptions[origin] or _ENDED}")
    write(root, exemptions)
    return changes


def _follow(path: str, renames: Iterable[tuple[str, str]]) -> str:
    for old, new in renames:
        if path == old:
            path = new
    return path


def _ended_in_history(root: Path) -> set[str]:
    if not has_commit(root, "HEAD"):
        return set()
    patches = git(root, "log", "--patch", "--format=", "--no-color", "--", LIST).splitlines()
    suffix = _ARROW + _ENDED
    return {line[1:].removesuffix(suffix) for line in patches if line.startswith("+") and line.endswith(suffix)}


def _renames(root: Path) -> list[tuple[str, str]]:
    """Returns (old path, new path), oldest first. Each commit is compared alone, so later edits hide no rename."""
    if not has_commit(root, "HEAD"):
        raise SystemExit(f"Following renames needs a git repository. Edit {LIST} by hand.")
    options = ["--find-renames", "-l0", "--diff-filter=R", "--name-status"]
    commits = f"{BASELINE}..HEAD" if has_commit(root, BASELINE) else "HEAD"
    output = git(root, "log", "--reverse", "--format=", *options, commits) + git(root, "diff", "--cached", *options)
    rows = (line.split("\t") for line in output.splitlines() if line)
    return [(old, new) for _, old, new in rows]
