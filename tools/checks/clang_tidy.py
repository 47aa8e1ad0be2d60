"""Runs clang-tidy without a C++ build, on few translation units, and caches the units that pass.

Most of clang-tidy's time goes into the headers that a file includes. A unit that includes all new sources and headers
of a folder, or of several small folders, pays for those headers once. A unit is checked again only when the content of
a file that it read, the flags, the configuration or the version of clang-tidy has changed. Checkouts share the
cache, which keeps the last few versions of each unit that passed.
"""

import hashlib
import json
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.support import processes
from tools.checks import compilation

_CLANG_TIDY = "clang-tidy-22"
_UNITS = "build/check/clang-tidy"
_CACHE = Path(processes.CACHE, "clang-tidy")
_COMPILER_ERROR = "[clang-diagnostic-error]"
# The small folders below each of these paths share a unit.
_MODULES = re.compile(r"(tests/unit/(?:broker|reactor|storage)|broker/\w+|client|proto|reactor|storage|tools)(/|$)")
_SMALL_FOLDER_FILES = 20
_KEPT_VERSIONS = 4
_ENTRY_POINT = re.compile(rb'^(?:extern "C" )?int (?:main|LLVMFuzzerTestOneInput)\(', re.MULTILINE)


def check(root: Path, files: list[str]) -> str:
    compilation.generate_headers(root)
    (root / _UNITS).mkdir(parents=True, exist_ok=True)
    checker = _Checker(root)
    units: dict[str, list[str]] = {}
    for folder, names in _by_folder(files).items():
        module = _MODULES.match(folder) if len(names) <= _SMALL_FOLDER_FILES else None
        units.setdefault(module[1] if module else folder, []).extend(names)
    ordered = sorted(units.values(), key=len, reverse=True)
    with ThreadPoolExecutor(compilation.jobs()) as pool:
        return "".join(pool.map(checker.check_files, ordered))


def _by_folder(files: list[str]) -> dict[str, list[str]]:
    folders: dict[str, list[str]] = {}
    for name in files:
        folders.setdefault(os.path.dirname(name), []).append(name)
    return folders


class _Checker:
    def __init__(self, root: Path) -> None:
        self._root = root
        self._started = time.time()
        version = subprocess.run([_CLANG_TIDY, "--version"], check=True, capture_output=True, text=True).stdout
        version = re.sub(r"Host CPU: .*", "", version)
        self._settings = [version, (root / ".clang-tidy").read_text(), *compilation.FLAGS]
        self._digests: dict[str, str] = {}

    def check_files(self, files: list[str]) -> str:
        """Files that do not compile together, such as two programs, are checked by folder, or else one by one."""
        if len(files) == 1:
            return self._check_unit(files)
        folders = list(_by_folder(files).values())
        parts = folders if len(folders) > 1 else [[name] for name in files]
        programs = sum(1 for name in files if _ENTRY_POINT.search((self._root / name).read_bytes()))
        if programs <= 1 and not all(self._passed_before(part) for part in parts):
            findings = self._check_unit(files)
            if _COMPILER_ERROR not in findings:
                return findings
        return "".join(self.check_files(part) for part in parts)

    def _check_unit(self, files: list[str]) -> str:
        if self._passed_before(files):
            return ""
        source = self._path(files, ".cc")
        dependency_file = self._path(files, ".d")
        source.write_text("".join(f'#include "{name}"\n' for name in files))
        # The filter limits findings to the files of this unit, which excludes exempt headers.
        own_files = "|".join(re.escape(name) for name in files)
        options = ["--quiet", "--config-file=.clang-tidy", f"--header-filter=^(\\./)?({own_files})$"]
        command = [_CLANG_TIDY, *options, str(source), "--", *compilation.FLAGS, f"-Wp,-MD,{dependency_file}"]
        done = subprocess.run(command, cwd=self._root, env=compilation.ENVIRONMENT, capture_output=True, text=True)
        if done.returncode != 0:
            return done.stdout or f"{_CLANG_TIDY} exited with {done.returncode} on {files}:\n{done.stderr}"
        self._record_pass(files, dependency_file.read_text())
        return ""

    def _passed_before(self, files: list[str]) -> bool:
        return any(
            all(self._digest(name) == digest for name, digest in inputs.items()) for inputs in self._passes(files)
        )

    def _passes(self, files: list[str]) -> list[dict[str, str]]:
        try:
            return list(json.loads(self._cache_file(files).read_text()))
        except (FileNotFoundError, json.JSONDecodeError):
            return []

    def _cache_file(self, files: list[str]) -> Path:
        return _CACHE / self._path(files, ".json").name

    def _record_pass(self, files: list[str], make_rule: str) -> None:
        words = re.findall(r"(?:\\ |[^\s\\])+", make_rule.partition(": ")[2])
        inputs = [word.replace("\\ ", " ") for word in words[1:]]  # The first prerequisite is the unit itself.
        # If a file was edited during the run, clang-tidy may have read other content than the digest would describe.
        if all((self._root / name).stat().st_mtime <= self._started for name in inputs):
            passes = [{self._portable(name): self._digest(name) for name in inputs}, *self._passes(files)]
            self._cache_file(files).parent.mkdir(parents=True, exist_ok=True)
            self._cache_file(files).write_text(json.dumps(passes[:_KEPT_VERSIONS]))

    def _portable(self, name: str) -> str:
        """Another checkout must compare the digest with its own file."""
        return name.removeprefix(f"{self._root}/")

    def _path(self, files: list[str], suffix: str) -> Path:
        key = hashlib.sha256(json.dumps([self._settings, files]).encode()).hexdigest()[:24]
        return self._root / _UNITS / (key + suffix)

    def _digest(self, name: str) -> str:
        if name not in self._digests:
            path = self._root / name
            self._digests[name] = hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else ""
        return self._digests[name]
