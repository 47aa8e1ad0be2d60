"""Checks the relative links and anchors of Markdown files."""

import re
import urllib.parse

_FENCED = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
_CODE_SPAN = re.compile(r"`[^`\n]*`")
_INLINE_LINK = re.compile(r"\]\(([^)\s]+)[^)]*\)")
_LINK_DEFINITION = re.compile(r"^\[[^\]]+\]: +(\S+)", re.MULTILINE)


def _prose(path):
    return _FENCED.sub("", path.read_text())


def anchors(path):
    """Returns the anchors that GitHub generates for the headings of a file."""
    found = set()
    for heading in re.findall(r"^#+ +(.*)", _prose(path), re.MULTILINE):
        title = _INLINE_LINK.sub("]", heading).strip().lower()
        anchor = slug = re.sub(r"[^\w\- ]", "", title).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{slug}-{repeats}"
        found.add(anchor)
    return found


def relative_links(path):
    text = _CODE_SPAN.sub("", _prose(path))
    links = _INLINE_LINK.findall(text) + _LINK_DEFINITION.findall(text)
    return [link for link in links if not urllib.parse.urlsplit(link).scheme]


def problem(path, link):
    """Returns why a link in the given file is broken, or None."""
    name, _, anchor = urllib.parse.unquote(link).partition("#")
    target = path.parent / name if name else path
    if not target.exists():
        return "no such file"
    if anchor and target.suffix == ".md" and anchor not in anchors(target):
        return "no such heading"
    return None
