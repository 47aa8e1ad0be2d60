"""Finds the configuration keys and the files that this tree has added to those of the last release.

It reads the tables of both source trees, so it needs no build of the release and no list that could be outdated.
"""

import dataclasses
import re
import runpy

from tests.support import processes, released

CONFIG_FOLDER = "broker/core/config"
_OWN_FILES = "storage/format/own_files.h"
_TABLES = {
    "broker": "keys_*.cc",
    "topic": "topic_keys.cc",
    "group": "group_keys.cc",
    "client-metrics": "client_metrics_keys.cc",
}
_split_arguments = runpy.run_path(str(processes.ROOT / "tools/config_table"))["arguments"]


@dataclasses.dataclass(frozen=True)
class Key:
    kind: str
    name: str
    rule: str  # This is the table's expression for the valid values, with its constants replaced by their texts.
    default: str | None
    dynamic: bool


def _text_of(expression):
    return "".join(re.findall(r'"((?:\\.|[^"\\])*)"', expression))


def keys(root):
    """Returns {(kind, name): Key} of a source tree."""
    folder = root / CONFIG_FOLDER
    sources = "".join(path.read_text() for path in sorted(folder.glob("*.[ch]*")))
    constants = dict(re.findall(r'constexpr [\w:]+ (k\w+) =\s*((?:"[^"]*"|[^;"])+);', sources))

    def expand(expression):
        expanded = re.sub(r"\bk[A-Z]\w+", lambda name: constants.get(name[0], name[0]), expression)
        return " ".join(re.sub(r'"\s+"', "", expanded).split())

    found = {}
    for kind, pattern in _TABLES.items():
        for path in folder.glob(pattern):
            # A row is a call or a braced list in which the rule and the default follow the name. A flag omits both.
            text = path.read_text().replace("{", "(").replace("}", ")")
            text = re.sub(r'topic_flag<[^>]+>\(\s*"[^"]+",', r'\g<0> any(kBoolean), "false",', text)
            for row in re.finditer(r'[(,]\s*"([a-z][\w.-]+)",(?=\s*(?:\w+\(k[A-Z]|\w+_of\())', text):
                rule, default, *rest = map(expand, _split_arguments(text, row.end()))
                value = _text_of(default) if '"' in default else None
                found[kind, row[1]] = Key(kind, row[1], rule, value, dynamic="kReadOnly" not in rest)
    return found


def released_keys(work_dir):
    released.source(work_dir, CONFIG_FOLDER)
    return keys(work_dir / "source")


def new_keys(work_dir):
    """A key that has become dynamic counts too, because the release has never found it among the stored settings."""
    known = released_keys(work_dir)
    current = keys(processes.ROOT).items()
    return [key for identity, key in current if identity not in known or key.dynamic > known[identity].dynamic]


def new_words(work_dir):
    """Returns the string literals without a space that only this tree's configuration code has."""

    def words(folder):
        texts = (text for path in folder.glob("*.[ch]*") for text in re.findall(r'"([\w.,:-]+)"', path.read_text()))
        return {word for text in texts for word in text.split(",")}

    return words(processes.ROOT / CONFIG_FOLDER) - words(released.source(work_dir, CONFIG_FOLDER))


def new_file_names(work_dir):
    """Returns the new names, prefixes and suffixes of Pelton's own files."""

    def names(header):
        return set(re.findall(r'= "(.+)";', header.read_text()))

    return names(processes.ROOT / _OWN_FILES) - names(released.source(work_dir, _OWN_FILES))
