"""Child processes and ports for tests: children die with the runner, ports are free ones on loopback."""

import atexit
import contextlib
import ctypes
import fcntl
import functools
import os
import pathlib
import random
import select
import signal
import socket
import subprocess
from collections.abc import Iterator

from tests.support import quick_run

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
CACHE = pathlib.Path(os.environ.get("PELTON_CACHE", pathlib.Path.home() / ".cache" / "pelton"))
LOOPBACK = "127.0.0.1"

# A developer's own settings must not direct pelton-cli to a real cluster.
for _name in list(os.environ):
    if _name.startswith(("PELTON_PROFILE", "PELTON_BOOTSTRAP_", "PELTON_SECURITY_", "PELTON_SASL_")):
        del os.environ[_name]

_libc = ctypes.CDLL(None, use_errno=True)
_PR_SET_PDEATHSIG = 1
_FIRST_PORT = 10_000
_children = []
_handed_out = set()


def die_with_parent():
    _libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


def spawn(command, **options):
    """Starts a child that the kernel kills when this process ends. Call from the main thread: the
    kernel watches the thread that forked."""
    if command[0] in ("java", "javac", "keytool"):
        quick_run.needs("a JVM")
    child = subprocess.Popen(
        [str(part) for part in command], preexec_fn=die_with_parent, **options)
    _children.append(child)
    return child


def run(command, timeout, check=True, **options):
    """Runs a child to its end and returns its CompletedProcess with text output. A child that is
    still running after `timeout` seconds is killed and reported with what it had printed."""
    text_input = options.pop("input", None)
    stdin = subprocess.PIPE if text_input is not None else subprocess.DEVNULL
    child = spawn(command, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                  errors="backslashreplace", **options)
    name = pathlib.Path(str(command[0])).name
    try:
        out, err = child.communicate(text_input, timeout=timeout)
    except subprocess.TimeoutExpired:
        child.kill()
        out, err = child.communicate()
        raise AssertionError(
            f"{name} still ran after {timeout} s: {describe(command)}\n"
            f"stdout: {out[-2000:]}\nstderr: {err[-2000:]}") from None
    finally:
        _children.remove(child)
    done = subprocess.CompletedProcess(command, child.returncode, out, err)
    if check and done.returncode != 0:
        raise AssertionError(f"{name} ended with {done.returncode}: {describe(command)}\n"
                             f"stdout: {out[-2000:]}\nstderr: {err[-2000:]}")
    return done


@contextlib.contextmanager
def paused(pid: int, await_stop: bool = False) -> Iterator[None]:
    """Stops a child while the block runs. With `await_stop`, the child finds all that the block sends at once.

    That wait does not end while a thread of the child waits for a held disk."""
    os.kill(pid, signal.SIGSTOP)
    try:
        if await_stop:
            os.waitid(os.P_PID, pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def read_line(child, seconds):
    """The next line of a child's standard output (a text pipe), fails when it stays silent."""
    poller = select.poll()
    poller.register(child.stdout, select.POLLIN)
    if not poller.poll(seconds * 1000):
        raise AssertionError(f"no line within {seconds} s from {describe(child.args)}")
    return child.stdout.readline()


def describe(command):
    """The command in one line, long arguments (class paths) shortened."""
    return " ".join(part if len(part) < 200 else part[:40] + "..." for part in map(str, command))


def free_port():
    """A port that nothing listens on now and that no running test process has handed out before."""
    return free_ports(1)


def free_ports(count):
    """The first of `count` such ports in a row. Where there is room they lie below those that the kernel gives to
    clients, one of which could take it before a broker starts, or starts again."""
    of_clients = int(pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    end = of_clients if of_clients >= 2 * _FIRST_PORT else 65536
    while True:
        first = random.SystemRandom().randrange(_FIRST_PORT, end - count)
        ports = range(first, first + count)
        if not _handed_out.isdisjoint(ports):
            continue
        try:
            for port in ports:
                with socket.socket() as probe:
                    probe.bind((LOOPBACK, port))
            fcntl.lockf(_port_reservations(), fcntl.LOCK_EX | fcntl.LOCK_NB, count, first)
        except OSError:
            continue
        _handed_out.update(ports)
        return first


@functools.cache
def _port_reservations():
    """Opens the file in which a lock on byte N reserves port N until the locking process exits. A port is unbound
    before its broker starts and during restarts, so bind(2) alone cannot keep other lanes and runners away from it."""
    return os.open(f"/tmp/pelton-test-ports-{os.getuid()}", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)


@atexit.register
def _kill_children():
    for child in _children:
        if child.poll() is None:
            child.kill()
