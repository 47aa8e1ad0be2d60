"""Remembers which cases have passed, so that --continue can run only the others."""

import hashlib
import json
import os
import time
from urllib.parse import quote

from tests.support import processes

# A result holds only for the same suite with the same values of these options and variables.
_OPTIONS = ("all", "backend", "broker", "left", "override", "repeat", "right", "rounds")
_VARIABLES = ("PELTON_BIN", "PELTON_BUILD_DIR", "PELTON_CLI", "PELTON_RELEASE_FILES", "PELTON_TEST_BACKEND")


class Record:
    """Has one file for each case that passed, so lanes need no lock and an interrupted run loses nothing."""

    def __init__(self, config):
        settings = [config.args, *(config.getoption(name, None) for name in _OPTIONS), *map(os.getenv, _VARIABLES)]
        folder = config.option.record or processes.ROOT / "build/test-records"
        self._folder = folder / hashlib.sha256(repr(settings).encode()).hexdigest()[:16]

    def add(self, name, properties):
        self._folder.mkdir(parents=True, exist_ok=True)
        self._path(name).write_text(json.dumps({**properties, "passed_at": time.strftime("%F %R")}))

    def find(self, name):
        """Returns the properties of the case's report and the time `passed_at`, or None if it has not passed."""
        try:
            return json.loads(self._path(name).read_text())
        except (FileNotFoundError, json.JSONDecodeError):
            return None

    def forget(self, name):
        self._path(name).unlink(missing_ok=True)

    def _path(self, name):
        return self._folder / quote(name, safe="")
