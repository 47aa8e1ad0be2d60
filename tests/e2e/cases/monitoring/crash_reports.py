"""The report of a broker that crashes, and the command that resolves its stack trace."""

import ctypes
import json
import os
import re
import signal

from tests.e2e.case import Impossible, case, expect, expect_equal
from tests.support import brokers, processes

_RESOLVE = processes.ROOT / "tools/resolve_trace"


def _crash(context, number, settings):
    """Returns a broker that has reported the signal. The time limit may cut a report, so the crash is repeated."""
    if brokers.sanitized() or brokers.thread_sanitized():
        raise Impossible("a sanitizer writes its own reports")
    for _ in range(10):
        broker = context.own_unstarted()
        broker.runner = ("prlimit", "--core=0")
        pid = broker.start(context.overrides | settings).pid
        # kill() would choose another thread while the main thread blocks its signals to create one.
        expect_equal(ctypes.CDLL(None).tgkill(pid, pid, number), 0, "the result of tgkill")
        expect_equal(broker.wait(), -number, "the signal that ended the broker")
        if re.search(r"pelton\+0x\w+ .*pelton::", _resolve(broker.binary, broker.log_file).stdout):
            return broker
    raise AssertionError(f"no report was resolved:\n{broker.log_tail()}")


def _resolve(symbols, log):
    return processes.run([_RESOLVE, symbols, log], timeout=60, check=False)


@case(brokers=("pelton",))
def trace_resolves(context):
    """The report has the version and the thread. Only the symbols of the same build resolve it."""
    broker = _crash(context, signal.SIGSEGV, {})
    version = processes.run([broker.binary, "--version"], timeout=60).stdout.strip()
    done = _resolve(broker.binary, broker.log_file)
    expect_equal(done.returncode, 0, "the exit code")
    for text in ("Crash: SIGSEGV in thread ", f"({broker.pid}) of {version}, build ID ", f"Process {os.getpid()} sent"):
        expect(text in done.stdout, f"{text!r} is not in:\n{done.stdout}")

    other = broker.work_dir / "other.log"
    other.write_text(re.sub(r"build ID \w+", "build ID 0123", broker.log_file.read_text()))
    done = _resolve(broker.binary, other)
    expect(done.returncode == 1 and "of build 0123" in done.stderr and "pelton::" not in done.stdout, done)


@case(brokers=("pelton",))
def json_format(context):
    """Each line of the report is a JSON object, and the command reads those too."""
    broker = _crash(context, signal.SIGABRT, {"pelton.log.format": "json"})
    lines = [json.loads(line) for line in broker.log_file.read_text().splitlines() if "Crash: " in line or "#" in line]
    expect(any(line["message"].startswith("Crash: SIGABRT ") and line["level"] == "error" for line in lines), lines)
