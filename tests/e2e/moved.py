"""By which way a topic's bytes left the broker, told by the kernel and not by the broker's own counters."""

import dataclasses
import shutil

from tests.e2e.case import Impossible, Skip
from tests.support import kernel_trace, page_cache

# A traced broker needs this. The verifier's first pass begins a minute after startup, and reads the segments too.
NO_VERIFIER = {"pelton.log.verifier.bytes.per.second": 0}


@dataclasses.dataclass
class Moved:
    """Bytes by the way they went."""

    sendfile: int        # file to socket
    splice: int          # pipe to socket
    pipe_fill: int       # file to pipe, by io_uring or by a file worker
    read: int            # of the segment into the broker's memory, by system calls
    read_calls: int      # those calls
    mapped: int          # calls that mapped the segment
    ring_read: int       # of any file into the broker's memory, by io_uring
    written: int         # from the broker's memory to sockets
    ring_operations: list


def traced(context, broker, topic, consume):
    """How the topic's bytes, which are in the page cache, went while `consume` ran."""
    try:
        ring = kernel_trace.RingOperations(broker.pid)
        try:
            calls = kernel_trace.SystemCalls(broker.pid, context.folder("calls"))
        except kernel_trace.Unavailable:
            ring.stop()
            raise
    except kernel_trace.Unavailable as reason:
        raise (Impossible if shutil.which("strace") else Skip)(str(reason)) from None
    try:
        with page_cache.held(broker.segments(topic)):
            consume()
    finally:
        seen, operations = calls.stop(), ring.stop()
    moved = _moved(seen, operations, f"{broker.data_dir}/{topic}-")
    context.note(str(moved))
    return moved


def _moved(calls, operations, folders):
    """folders: what the paths of the topic's partitions begin with."""
    def total(names, where=""):
        return sum(max(call.result, 0) for call in calls if call.name in names and where in call.arguments)

    def ring(*names):
        return sum(max(result, 0) for name in names for result in operations.get(name, ()))

    written = sum(max(call.result, 0) for call in calls
                  if call.name in kernel_trace.WRITES and "<socket:" in call.arguments.partition(",")[0])
    filled = total(("splice",), folders)
    return Moved(sendfile=total(("sendfile",), folders), splice=total(("splice",)) - filled,
                 pipe_fill=ring("SPLICE") + filled,
                 read=total(kernel_trace.READS, folders),
                 read_calls=sum(call.name in kernel_trace.READS and folders in call.arguments for call in calls),
                 mapped=sum(call.name == "mmap" and folders in call.arguments and ".log>" in call.arguments
                            for call in calls),
                 ring_read=ring("READ", "READV", "READ_FIXED", "READ_MULTISHOT"),
                 # The ring's WRITEV goes only to files, such as a journal that is being written in advance.
                 written=written + ring("SEND", "SENDMSG", "SEND_ZC", "SENDMSG_ZC", "WRITE"),
                 ring_operations=sorted(operations))
