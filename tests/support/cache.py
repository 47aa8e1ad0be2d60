"""Cache entries for what tests have to fetch, install or build: one folder a version of its sources."""

import contextlib
import fcntl
import hashlib
import pathlib
import shutil
import signal
import sys
import time

from tests.support import processes, quick_run


def entry(name, sources, build, small=False):
    """The folder for these sources (files, or texts such as a version), filled by build(folder) when
    it is not complete. Runs side by side wait for one another. The quick run uses only small entries."""
    if not small:
        quick_run.needs("a large download")
    digest = hashlib.sha256(sys.version.encode())
    for source in sources:
        digest.update(source.read_bytes() if isinstance(source, pathlib.Path) else source.encode())
    folder = processes.CACHE / f"{name}-{digest.hexdigest()[:16]}"
    if (folder / "complete").exists():
        return folder
    with locked(folder.with_suffix(".lock")):
        if not (folder / "complete").exists():
            started = time.monotonic()
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir(parents=True)
            build(folder)
            (folder / "complete").touch()
            print(f"built {name} in {time.monotonic() - started:.0f} s", file=sys.stderr, flush=True)
    return folder


@contextlib.contextmanager
def _outside_deadline():
    """Pauses the timer of tests/runner/deadline.py. Downloads and builds have timeouts of their own."""
    remaining, interval = signal.setitimer(signal.ITIMER_REAL, 0)
    try:
        yield
    finally:
        if remaining:
            signal.setitimer(signal.ITIMER_REAL, remaining, interval)


@contextlib.contextmanager
def locked(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    with _outside_deadline(), open(path, "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def fetch(command, folder, timeout, **options):
    """Runs a package client; three attempts, since registries drop connections."""
    for attempt in range(3):
        try:
            return processes.run(command, timeout=timeout, cwd=folder, **options)
        except AssertionError:
            if attempt == 2:
                raise
            time.sleep(5 * (attempt + 1))


def program(name, package):
    """A program of the machine; when it is missing, its Debian package is installed."""
    if shutil.which(name) is None:
        with _outside_deadline():
            processes.run([processes.ROOT / "tools/install_packages", "--packages", package], timeout=3600)
    return shutil.which(name)
