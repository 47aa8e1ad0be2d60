"""Whether the kernel encrypts what a process sends. Two witnesses have to agree: the kernel's own counters and the
connection itself. What a broker says about itself is none."""

import ctypes
import os
import pathlib
import re
import socket

_COUNTERS = pathlib.Path("/proc/net/tls_stat")
_PIDFD_GETFD = 438
_TCP_ULP = 31
_SOCKET = re.compile(r"socket:\[\d+\]")


def is_available():
    return _COUNTERS.exists()


def transmit_sessions():
    """How many connections were given to the kernel for sending since boot; 0 where it has no TLS."""
    try:
        lines = dict(line.split() for line in _COUNTERS.read_text().splitlines())
    except OSError:
        return 0
    return int(lines.get("TlsTxSw", 0)) + int(lines.get("TlsTxDevice", 0))


def has_offloaded(pid, port):
    """Whether the process has a connection on that port of its own whose upper layer is the kernel's TLS."""
    process = os.pidfd_open(pid)
    try:
        return any(_offloaded(process, int(fd), port) for fd in _sockets(pid))
    finally:
        os.close(process)


def _sockets(pid):
    folder = f"/proc/{pid}/fd"
    for fd in os.listdir(folder):
        try:
            if _SOCKET.match(os.readlink(f"{folder}/{fd}")):
                yield fd
        except OSError:  # closed meanwhile
            pass


def _offloaded(process, fd, port):
    copy = ctypes.CDLL(None, use_errno=True).syscall(_PIDFD_GETFD, process, fd, 0)
    if copy < 0:  # closed meanwhile, or not ours to look at
        return False
    with socket.socket(fileno=copy) as connection:
        try:
            return (connection.type == socket.SOCK_STREAM and connection.getsockname()[1] == port
                    and connection.getsockopt(socket.IPPROTO_TCP, _TCP_ULP, 16).rstrip(b"\0") == b"tls")
        except (OSError, IndexError):  # not of the internet, or without a peer
            return False
