"""Reads the `console` blocks of a page, and compares the output that they show with real output."""

import dataclasses
import re

_BLOCK = re.compile(r"^ *```console\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
_STEP = re.compile(r"^ *\$ ((?:.*\\\n)*.*)\n((?:(?! *\$ ).*\n)*)", re.MULTILINE)


@dataclasses.dataclass
class Step:
    command: str
    shown: str


def steps(text):
    return [Step(*step) for block in _BLOCK.findall(text) for step in _STEP.findall(block)]


def _lines(text):
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]


def matches(shown, output):
    """Ignores blank lines and the width of spaces. `...` matches any text in a line, or any lines if it is alone."""
    pattern = "".join(
        r"(?:.*\n)*" if line == "..." else ".*".join(map(re.escape, line.split("..."))) + r"\n"
        for line in _lines(shown)
    )
    return re.fullmatch(pattern, "".join(line + "\n" for line in _lines(output))) is not None
