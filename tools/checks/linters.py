"""Runs the quick linters on the files that are not exempt. A linter returns its findings, or nothing if it passes."""

import dataclasses
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path

from tests.support import installs
from tools.checks import exemptions
from tools.checks.source_tree import Language

_CLANG_FORMAT = "clang-format-19"


@dataclasses.dataclass(frozen=True)
class Linter:
    name: str
    language: Language
    check: Callable[[Path, list[str]], str]
    fix: Callable[[Path, list[str]], str] | None = None
    includes_tests: bool = True

    def select(self, files: Mapping[str, Language]) -> list[str]:
        return [
            name
            for name, language in files.items()
            if language == self.language and (self.includes_tests or not name.startswith("tests/"))
        ]


def new_files(root: Path, sources: Mapping[str, Language]) -> dict[str, Language]:
    exempt = set(exemptions.read(root).values())
    return {name: language for name, language in sources.items() if name not in exempt}


def findings_of(root: Path, *command: str | Path) -> str:
    """Runs a command and returns its output if it fails."""
    done = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return "" if done.returncode == 0 else done.stdout or f"{command[0]} exited with {done.returncode}\n"


def _python_tool(root: Path, *arguments: str) -> str:
    python = installs.venv(Path(__file__).with_name("linters.txt"))
    return findings_of(root, python, "-m", *arguments)


def _ruff_format(root: Path, files: list[str]) -> str:
    return _python_tool(root, "ruff", "format", "--check", "--output-format=concise", *files)


def _ruff_reformat(root: Path, files: list[str]) -> str:
    fixes = _python_tool(root, "ruff", "check", "--no-cache", "--fix-only", *files)
    return fixes + _python_tool(root, "ruff", "format", *files)


def _mypy(root: Path, files: list[str]) -> str:
    # mypy names every script without a suffix __main__, so each of them needs a run of its own.
    modules = [name for name in files if name.endswith(".py")]
    runs = [modules, *([name] for name in files if name not in modules)]
    return "".join(_python_tool(root, "mypy", *run) for run in runs if run)


LINTERS = (
    Linter(
        "clang-format",
        Language.CPP,
        check=lambda root, files: findings_of(root, _CLANG_FORMAT, "--dry-run", "--Werror", *files),
        fix=lambda root, files: findings_of(root, _CLANG_FORMAT, "-i", *files),
    ),
    Linter("ruff format", Language.PYTHON, _ruff_format, fix=_ruff_reformat),
    Linter("ruff", Language.PYTHON, lambda root, files: _python_tool(root, "ruff", "check", "--no-cache", *files)),
    Linter("mypy", Language.PYTHON, _mypy, includes_tests=False),
    Linter("shellcheck", Language.SHELL, lambda root, files: findings_of(root, "shellcheck", "-x", *files)),
)
