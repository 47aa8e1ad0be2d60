"""Lists the source files of a checkout and determines their languages."""

import enum
import re
import subprocess
import tempfile
from pathlib import Path


class Language(enum.Enum):
    CPP = enum.auto()
    PYTHON = enum.auto()
    SHELL = enum.auto()


_SUFFIXES = {".h": Language.CPP, ".cc": Language.CPP, ".py": Language.PYTHON, ".sh": Language.SHELL}
_SHEBANGS = {rb"#!.*\bpython": Language.PYTHON, rb"#!.*\b(ba|da)?sh\b": Language.SHELL}


def git(root: Path, *arguments: str) -> str:
    """Returns the output of a git command. Raises CalledProcessError if the command fails."""
    command = ["git", "-c", "core.quotePath=false", *arguments]
    return subprocess.run(command, cwd=root, check=True, stdout=subprocess.PIPE, text=True).stdout


def has_commit(root: Path, revision: str) -> bool:
    """Returns False also for a tree without a repository, such as an unpacked archive."""
    command = ["git", "cat-file", "-e", f"{revision}^{{commit}}"]
    return (root / ".git").exists() and subprocess.run(command, cwd=root, capture_output=True).returncode == 0


def language_of(path: Path) -> Language | None:
    """A script without a suffix is recognised by its first line."""
    if path.suffix:
        return _SUFFIXES.get(path.suffix)
    with path.open("rb") as file:
        first_line = file.readline(200)
    return next((language for shebang, language in _SHEBANGS.items() if re.match(shebang, first_line)), None)


def sources(root: Path) -> dict[str, Language]:
    """Returns the tracked source files and the untracked ones that are not ignored, by their path from the root."""
    names = sorted(name for name in list_files(root) if (root / name).is_file())
    return {name: language for name in names if (language := language_of(root / name))}


def list_files(root: Path) -> list[str]:
    command = ["ls-files", "--cached", "--others", "--exclude-standard"]
    if (root / ".git").exists():
        return git(root, *command).splitlines()
    # An empty repository lets git apply .gitignore to a tree that has no repository of its own.
    with tempfile.TemporaryDirectory() as repository:
        git(root, "init", "--quiet", "--bare", repository)
        return git(root, f"--git-dir={repository}", "--work-tree=.", *command).splitlines()
