"""What was measured on: everything that a figure depends on and that the machine tells."""

import contextlib
import os
import pathlib
import re
import subprocess
import time
from collections.abc import Iterator, Mapping

from bench.load.suite import kernel_tls
from tests.support import brokers, kafka_tools

# These are the kernel's defaults. Writing a ratio clears the corresponding number of bytes, so the order matters.
DEFAULT_WRITEBACK = {
    "dirty_expire_centisecs": "3000",
    "dirty_writeback_centisecs": "500",
    "dirty_background_ratio": "10",
    "dirty_ratio": "20",
    "dirty_background_bytes": "0",
    "dirty_bytes": "0",
}
_VM = pathlib.Path("/proc/sys/vm")


def writeback() -> dict[str, str]:
    return {name: _read(_VM / name).strip() for name in DEFAULT_WRITEBACK}


def tuning(known: Mapping[str, object]) -> dict[str, object]:
    """Returns the writeback settings among these facts that differ from the kernel's defaults."""
    return {name: known[name] for name, usual in DEFAULT_WRITEBACK.items() if known.get(name, usual) != usual}


def sysctls(settings: Mapping[str, object]) -> str:
    return " ".join(f"vm.{name}={value}" for name, value in settings.items())


@contextlib.contextmanager
def default_writeback() -> Iterator[None]:
    """Gives the block the kernel's defaults, which users have, and then restores the host's values."""
    hosts = writeback()
    try:
        _set_writeback(DEFAULT_WRITEBACK)
        yield
    finally:
        _set_writeback(hosts)


def _set_writeback(wanted: Mapping[str, str]) -> None:
    for name, value in wanted.items():
        if (current := writeback()[name]) != value:
            try:
                (_VM / name).write_text(value)
            except OSError as error:
                print(f"vm.{name}={current} cannot be set to {value}: {error}", flush=True)


def facts(work_dir, with_kafka=True):
    """Names in the order in which a reader wants them."""
    return {
        "date": time.strftime("%Y-%m-%d %H:%M"),
        "processor": _first(r"model name\s*: (.*)", "/proc/cpuinfo") or os.uname().machine,
        "cores": len(os.sched_getaffinity(0)),
        "memory_gib": round(int(_first(r"MemTotal:\s*(\d+)", "/proc/meminfo")) / (1 << 20), 1),
        "virtual": "yes" if "hypervisor" in (_first(r"flags\s*: (.*)", "/proc/cpuinfo") or "") else "no",
        "kernel": os.uname().release,
        "system": _first(r'PRETTY_NAME="(.*)"', "/etc/os-release") or "?",
        "file_system": file_system(work_dir),
        **writeback(),
        "kernel_tls": "yes" if kernel_tls.is_available() else "no",
        "load_average": round(os.getloadavg()[0], 1),
        "pelton": _pelton(),
        "apache_kafka": kafka_tools.libs().parent.name.removeprefix("kafka-") if with_kafka else "(not used)",
        "java": _output(["java", "-version"], r'version "([^"]+)"'),
        "openssl": _output(["openssl", "version"], r"OpenSSL (\S+)"),
    }


def file_system(path):
    """The type of the file system that holds the path: the longest mount point above it."""
    mounts = [line.split()[1:3] for line in _read("/proc/mounts").splitlines()]
    above = [(point, kind) for point, kind in mounts if (str(path) + "/").startswith(point.rstrip("/") + "/")]
    return max(above, key=lambda mount: len(mount[0]))[1]


def _pelton():
    version = _output([brokers.pelton_binary(), "--version"], r"(\d+\.\d+\S*)")
    # The binary names its own commit. The checkout may have changed since the build, as it does by publishing.
    commit = _output([brokers.pelton_binary(), "--version"], r"\(commit (\S+)\)")
    return f"{version}, commit {commit}"


def _read(path):
    try:
        return pathlib.Path(path).read_text()
    except OSError:
        return ""


def _first(pattern, path):
    found = re.search(pattern, _read(path))
    return found[1] if found else None


def _output(command, pattern):
    try:
        done = subprocess.run([str(part) for part in command], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=30)
    except OSError:
        return "?"
    found = re.search(pattern, done.stdout + done.stderr)
    return found[1] if found else "?"
