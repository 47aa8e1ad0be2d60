"""What a process asks of the kernel, told by the kernel: its system calls (strace), and the operations that it gives
to io_uring (tracefs), which no system call shows."""

import collections
import os
import pathlib
import re
import select
import shutil
import signal
import subprocess
import time

from tests.support import processes

_TRACING = pathlib.Path("/sys/kernel/tracing")
_INITIAL_PID_NAMESPACE = 0xEFFFFFFC  # PROC_PID_INIT_INO
_CALL = re.compile(r"^(?:\d+ +)?(\w+)\((.*)\)\s+= (-?\d+)")
# Calls by which bytes go from and to files and sockets.
MOVING = ("read,pread64,readv,preadv,preadv2,mmap,write,pwrite64,writev,pwritev,pwritev2,sendto,sendmsg,sendmmsg,"
          "sendfile,splice,tee,vmsplice,copy_file_range")
READS = ("read", "pread64", "readv", "preadv", "preadv2")
WRITES = ("write", "writev", "sendto", "sendmsg")

Call = collections.namedtuple("Call", "name arguments result")


class Unavailable(Exception):
    """This machine does not let us look; the text says why."""


def parse_calls(text):
    """Returns the completed calls in the output of `strace -ff`. With -f alone, strace splits a call into two lines
    whenever another thread makes a call meanwhile."""
    matches = map(_CALL.match, text.splitlines())
    return [Call(match[1], match[2], int(match[3])) for match in matches if match]


def has_attached(tracer, threads):
    """Whether strace traces all these threads by now, or has given up."""
    return tracer.poll() is not None or all(
        f"TracerPid:\t{tracer.pid}\n" in pathlib.Path(f"/proc/{thread}/status").read_text() for thread in threads)


class SystemCalls:
    """strace on every thread of a process but the kernel's own workers, which it refuses to trace. Descriptors are
    shown with their paths."""

    def __init__(self, pid, folder, calls=MOVING):
        if not shutil.which("strace"):
            raise Unavailable("strace is not installed")
        self._prefix = pathlib.Path(folder) / "calls"
        self._tracer = processes.spawn(
            ["strace", "-ff", "-y", "-s", "0", "-e", f"trace={calls}", "-o", self._prefix, "-p", pid],
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self._await_attached()

    def _await_attached(self):
        said, end = b"", time.monotonic() + 20
        while not re.search(rb"rocess \d+ attached", said):
            ready, _, _ = select.select([self._tracer.stderr], [], [], max(0, end - time.monotonic()))
            more = os.read(self._tracer.stderr.fileno(), 1 << 16) if ready else b""
            if not more:
                self._tracer.kill()
                self._tracer.communicate()
                raise Unavailable(f"strace does not attach: {said[-300:].decode(errors='replace')}")
            said += more

    def stop(self):
        """Ends the trace; the calls that had returned."""
        self._tracer.send_signal(signal.SIGINT)
        self._tracer.communicate(timeout=30)
        paths = self._prefix.parent.glob(self._prefix.name + ".*")
        return [call for path in paths for call in parse_calls(path.read_text(errors="replace"))]


class _Trace:
    """Events of the kernel about some threads, in a trace instance of its own."""

    def __init__(self, name, threads, events, settings):
        """settings: {file of the instance: text}."""
        if os.stat("/proc/self/ns/pid").st_ino != _INITIAL_PID_NAMESPACE:
            raise Unavailable("tracefs does not know the thread ids of this PID namespace")
        if not os.path.exists(_TRACING / "instances"):  # not every system mounts it by itself; root may
            subprocess.run(["mount", "-t", "tracefs", "tracefs", _TRACING], capture_output=True, check=False)
        self._folder = _TRACING / "instances" / f"pelton-{os.getpid()}-{name}"
        try:
            self._folder.mkdir()
        except OSError as problem:
            raise Unavailable(f"no tracefs: {problem}") from None
        try:
            for file, text in settings.items():
                self._write(file, text)
            self._write("set_event_pid", " ".join(threads))
            for event in events:
                self._write(f"events/{event}/enable", "1")
        except OSError as problem:
            self._folder.rmdir()
            raise Unavailable(f"no events {events}: {problem}") from None

    def _write(self, name, text):
        (self._folder / name).write_text(text)

    def stop(self):
        """Ends the trace; its lines. Fails when the kernel dropped events."""
        try:
            self._write("tracing_on", "0")
            text = (self._folder / "trace").read_text()
            stats = [path.read_text() for path in self._folder.glob("per_cpu/cpu*/stats")]
        finally:
            self._folder.rmdir()
        lost = [line for each in stats for line in each.splitlines()
                if line.startswith(("overrun", "dropped")) and not line.endswith(": 0")]
        if lost:
            raise AssertionError(f"the trace is not whole: {lost}")
        return text.splitlines()


class RingOperations:
    """The io_uring operations of a process from now on."""

    def __init__(self, pid):
        self._trace = _Trace(pid, os.listdir(f"/proc/{pid}/task"),
                             ("io_uring/io_uring_submit_req", "io_uring/io_uring_complete"),
                             {"buffer_size_kb": "8192",
                              "options/event-fork": "1"})  # workers that the kernel makes later

    def stop(self):
        """Ends the trace: {operation: results of those that ended}. Fails when the kernel dropped events."""
        running, ended = {}, collections.defaultdict(list)
        for line in self._trace.stop():
            if match := re.search(r"io_uring_submit_req: ring \w+, req (\w+), .*opcode (\w+),", line):
                running[match[1]] = match[2]
            elif match := re.search(r"io_uring_complete: ring \w+, req (\w+), .*result (-?\d+),", line):
                ended[running.get(match[1], "UNKNOWN")].append(int(match[2]))
        return dict(ended)


class LongestCall:
    """How long the system calls of a thread take, but for the one in which it waits for its ring; and how long it slept
    in one of them. The rest of a long call is work, or time in which others had the core: other threads, or the host of
    a virtual machine."""

    _WAITING = 426  # io_uring_enter

    def __init__(self, thread):
        calls = f"id != {self._WAITING}"
        filters = {"raw_syscalls/sys_enter": calls, "raw_syscalls/sys_exit": calls,
                   "sched/sched_switch": f"prev_pid == {thread}", "sched/sched_waking": f"pid == {thread}"}
        self._trace = _Trace(f"calls-{thread}", [str(thread)], tuple(filters),
                             {"buffer_size_kb": "65536",
                              **{f"events/{event}/filter": only for event, only in filters.items()}})

    def stop(self):
        """Ends the trace: see longest_call(). Fails when the kernel dropped events."""
        return longest_call(self._trace.stop())


def longest_call(lines):
    """Of LongestCall's trace, in milliseconds: the longest call, and the most that the thread slept in one."""
    longest = most_slept = slept = 0.0
    began = asleep = None
    for line in lines:
        match = re.search(r" (\d+\.\d+): (sys_enter|sys_exit|sched_switch|sched_waking):", line)
        if not match:
            continue
        at, event = float(match[1]) * 1000, match[2]
        if event == "sys_enter":
            began, asleep, slept = at, None, 0.0
        elif began is None:
            continue
        elif event == "sched_switch":
            asleep = None if "prev_state=R" in line else at
        else:
            slept += at - (asleep or at)
            asleep = None
            if event == "sys_exit":
                longest, most_slept, began = max(longest, at - began), max(most_slept, slept), None
    return longest, most_slept
