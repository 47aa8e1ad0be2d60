"""Collects the reports of sanitized child processes, so that they fail a case even if it notices nothing."""

import os
from pathlib import Path


def collect_in(folder):
    for name in ("ASAN_OPTIONS", "TSAN_OPTIONS", "UBSAN_OPTIONS"):
        os.environ[name] = f'{os.environ.get(name, "")}:log_path="{folder}/sanitizer"'
    os.environ["TSAN_OPTIONS"] += f':suppressions="{Path(__file__).with_name("tsan_suppressions.txt")}"'


def expect_none(folder):
    """Fails with the text that has been reported since the last call."""
    text = ""
    for path in folder.glob("sanitizer.*"):
        text += path.read_text(errors="backslashreplace").strip("\0")
        os.truncate(path, 0)  # Its process may still be running.
    assert not text, f"a sanitizer reported an error\n{text}"
