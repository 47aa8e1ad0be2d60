"""Parses each C++ source alone, which finds a missing include that a unit or a precompiled header hides."""

import subprocess
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tools.checks import compilation

_COMMAND = ["g++", "-fsyntax-only", "-w", "-fmax-errors=3", *compilation.FLAGS]
# The tests compile each source of these folders alone anyway, with flags of their own.
_COMPILED_ALONE = ("tests/fuzz/", "tests/library/")


def sources_among(files: Iterable[str]) -> list[str]:
    return [name for name in files if name.endswith(".cc") and not name.startswith(_COMPILED_ALONE)]


def check(root: Path, sources: list[str]) -> str:
    def findings_of(name: str) -> str:
        done = subprocess.run([*_COMMAND, name], cwd=root, env=compilation.ENVIRONMENT, capture_output=True, text=True)
        return "" if done.returncode == 0 else f"{name} does not compile alone:\n{done.stderr}"

    compilation.generate_headers(root)
    with ThreadPoolExecutor(compilation.jobs()) as pool:
        return "".join(pool.map(findings_of, sources))
