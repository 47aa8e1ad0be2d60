"""Keeps Apache Kafka's transcripts under PELTON_CACHE, one file for each sequence of scripts."""

import ast
import contextlib
import functools
import hashlib
import os
import pickle
import sys
import time
import zlib
from pathlib import Path

from tests.e2e.compare.session import MAX_AGE_MS
from tests.support import kafka_codec, processes

_FOLDER = processes.CACHE / "kafka-transcripts"
# An entry expires a day early, so that its `now` stays valid to the end of any run.
_LIFETIME_SECONDS = MAX_AGE_MS // 1000 - 86_400


@functools.cache
def _imports(path):
    """Returns the files of this checkout that a Python file imports directly."""
    names = []
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            package = path.relative_to(processes.ROOT).parts[: -node.level] if node.level else ()
            module = ".".join(filter(None, [*package, node.module]))
            names += [module, *(f"{module}.{alias.name}" for alias in node.names)]
    files = (processes.ROOT / (name.replace(".", "/") + end) for name in names for end in (".py", "/__init__.py"))
    return {file for file in files if file.is_file()}


def _with_imports(path):
    files = {path}
    while more := set().union(*map(_imports, files)) - files:
        files |= more
    return files


def _digest(value):
    return hashlib.sha256(repr(value).encode()).hexdigest()[:32]


def _digest_of_files(paths):
    return _digest([(str(path.relative_to(processes.ROOT)), path.read_bytes()) for path in sorted(paths)])


@functools.cache
def _common_digest():
    files = _with_imports(processes.ROOT / "tests/e2e/compare/broker_pair.py")
    files |= {path for path in (processes.ROOT / "proto/schema").rglob("*") if path.is_file()}
    # These two files select the version of Apache Kafka.
    files |= {processes.ROOT / "tests/support" / name for name in ("fetch_kafka", "kafka_pom.xml")}
    # The machine's compression libraries determine the bytes of the batches that scripts produce and fetch.
    records = [(b"%d" % number, b"value" * number) for number in range(100)]
    samples = [kafka_codec.batch(records, codec=codec) for codec in ("gzip", "snappy", "lz4", "zstd")]
    return _digest([_digest_of_files(files), sys.version, samples])


def fingerprint(script):
    """Covers everything that can alter the transcript of a script's module, except the scripts that run before it."""
    return _digest([_common_digest(), script.__name__, _digest_of_files(_with_imports(Path(script.__file__)))])


def load(fingerprints):
    """Returns the transcripts by script name, or an empty dictionary if the entry is missing, damaged or expired."""
    try:
        transcripts = pickle.loads(zlib.decompress((_FOLDER / _digest(fingerprints)).read_bytes()))
    except (FileNotFoundError, zlib.error):
        return {}
    valid = all(0 <= time.time() - each.recorded_at < _LIFETIME_SECONDS for each in transcripts.values())
    return transcripts if valid else {}


def store(fingerprints, transcripts):
    """Replaces the entry atomically, and deletes expired ones."""
    _FOLDER.mkdir(parents=True, exist_ok=True)
    for path in _FOLDER.iterdir():
        with contextlib.suppress(FileNotFoundError):  # Another lane has just renamed or deleted the file.
            if time.time() - path.stat().st_mtime > _LIFETIME_SECONDS:
                path.unlink()
    partial = _FOLDER / f"{_digest(fingerprints)}.{os.getpid()}"
    partial.write_bytes(zlib.compress(pickle.dumps(transcripts), 1))
    partial.replace(partial.with_suffix(""))
