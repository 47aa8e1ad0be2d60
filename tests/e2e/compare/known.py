"""Reads known_differences, whose first lines describe its format."""

import dataclasses
import fnmatch
import functools
from pathlib import Path


@dataclasses.dataclass(frozen=True)
class Entry:
    line: int
    script: str
    step: str
    paths: str

    def __str__(self):
        """Identifies the entry. Unlike the line number, this survives an edit of the file before --continue."""
        return f"{self.script} | {self.step} | {self.paths}"


@functools.cache
def _entries():
    path, entries = Path(__file__).with_name("known_differences"), []
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if line.strip() and not line.startswith("#"):
            parts = [part.strip() for part in line.split("|")]
            if len(parts) != 4 or not parts[3]:
                raise ValueError(f"{path}:{number}: expected script | step | path | reason")
            entries.append(Entry(number, *parts[:3]))
    return entries


def _matches(text, pattern):
    return fnmatch.fnmatchcase(text, pattern.replace("[", "[[]"))


def of_script(script):
    return [entry for entry in _entries() if _matches(script, entry.script)]


def explains(entry, step, path, value):
    return _matches(step, entry.step) and any(
        _matches(f"{path} = {value}" if " = " in pattern else path, pattern) for pattern in entry.paths.split("; ")
    )


def unused(scripts, used):
    """Returns the entries for these scripts whose text is not in `used`."""
    applicable = {entry for script in scripts for entry in of_script(script)}
    return [entry for entry in _entries() if entry in applicable and str(entry) not in used]
