"""Parses each C++ source alone, which finds a missing include that a unit or a precompiled header hides."""

import collections
import re
import subprocess
from collections.abc import Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tools.checks import compilation
from tools.checks.schedule import Schedule

_COMMAND = ["g++", "-fsyntax-only", "-w", "-fmax-errors=3", *compilation.FLAGS]
# The tests compile each source of these folders alone anyway, with flags of their own.
_COMPILED_ALONE = ("tests/fuzz/", "tests/library/")
_INCLUDE = re.compile(r'^\s*#include\s+"([^"]+)"', re.MULTILINE)
_PUBLIC_HEADERS = "client/include/"


def sources_among(files: Iterable[str]) -> list[str]:
    return [name for name in files if name.endswith(".cc") and not name.startswith(_COMPILED_ALONE)]


def affected(root: Path, files: Sequence[str], changed: Sequence[str]) -> tuple[list[str], list[str]]:
    """Returns the changed sources, and the others that include a changed header, the most direct ones first.

    A change to x.h counts as a change to x.cc, which includes the header before any other.
    """
    includers = collections.defaultdict(list)
    for name in files:
        for header in _INCLUDE.findall((root / name).read_text()):
            includers[_PUBLIC_HEADERS + header if header.startswith("pelton/") else header].append(name)
    existing = set(files)
    own_sources = dict.fromkeys(re.sub(r"\.h$", ".cc", name) for name in changed)
    reached, seen = list(changed), set(changed)
    for name in reached:  # The list grows, which makes this a breadth-first search.
        for includer in includers[name]:
            if includer not in seen:
                seen.add(includer)
                reached.append(includer)
    return (
        sources_among(name for name in own_sources if name in existing),
        sources_among(name for name in reached if name in existing and name not in own_sources),
    )


def check(root: Path, sources: list[str], schedule: Schedule) -> str:
    def findings_of(name: str) -> str:
        if not schedule.admits([name]):
            return ""
        done = subprocess.run([*_COMMAND, name], cwd=root, env=compilation.ENVIRONMENT, capture_output=True, text=True)
        return "" if done.returncode == 0 else f"{name} does not compile alone:\n{done.stderr}"

    compilation.generate_headers(root)
    with ThreadPoolExecutor(compilation.jobs()) as pool:
        return "".join(pool.map(findings_of, sorted(sources, key=lambda name: schedule.rank([name]))))
