"""What connections take of Apache Kafka's heap. Resident memory cannot tell: it grows with garbage as well, until all
of the heap was touched once. So the heap is touched beforehand, and the objects in it that live are counted."""

import json
import os
import subprocess
import time

from bench.load.suite import measure


def touch(broker):
    """Before its start: the heap is resident from the beginning."""
    if broker.name == "kafka":
        broker.jvm_flags.append("-XX:+AlwaysPreTouch")


def program(broker, connections, settled_s, name, *arguments):
    """Runs a program of the suite that opens so many connections: what it prints, and the bytes of the heap that live
    for each of them, counted `settled_s` after the last one was opened. The program has to wait for that."""
    if broker.name != "kafka":
        return measure.program(name, *arguments, timeout=300), 0
    before, files = live_bytes(broker), _open_files(broker.pid)
    running = measure.processes.spawn([measure.PROGRAMS / name, *arguments], stdout=subprocess.PIPE, text=True)
    try:
        until = time.monotonic() + 240
        while _open_files(broker.pid) < files + connections:
            if running.poll() is not None or time.monotonic() > until:
                raise AssertionError(f"{name} did not open {connections} connections")
            time.sleep(0.1)
        time.sleep(settled_s)
        more = live_bytes(broker) - before
        if running.poll() is not None:
            raise AssertionError(f"{name} ended before the heap was counted")
        return json.loads(running.communicate(timeout=60)[0]), more / connections
    finally:
        running.kill()


def live_bytes(broker):
    """The JVM collects all garbage first. 0 for Pelton, of which resident memory tells all."""
    if broker.name != "kafka":
        return 0
    table = measure.processes.run(["jcmd", broker.pid, "GC.class_histogram"], timeout=60).stdout
    total, _, size = table.splitlines()[-1].split()
    if total != "Total":
        raise AssertionError(f"jcmd: {table[-500:]}")
    return int(size)


def _open_files(pid):
    return len(os.listdir(f"/proc/{pid}/fd"))
