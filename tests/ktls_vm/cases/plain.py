"""The broker on Linux 6.1, without TLS."""

import time

from tests.e2e.case import await_that, expect
from tests.ktls_vm.broker import GuestBroker
from tests.support import known_log
from tests.support.connection import Connection

_LOG_BATCHES = 40  # 4 MB


def _expect_true_clock(guest):
    """The broker's timeouts expire early in a guest whose clock runs fast."""
    started = time.monotonic()
    guest.shell("sleep 2")
    took = time.monotonic() - started
    expect(took > 1.9, f"2 s in the guest took {took:.2f} s on the host")


def linux_6_1(machine):
    """The oldest kernel that is promised, which has no cachestat: bytes come back from the
    page cache and from the disk, in answers of different sizes, and after a restart."""
    guest = machine.boot(machine.disk())
    _expect_true_clock(guest)
    guest.shell("mount -t ext4 /dev/vda /disk")
    broker = GuestBroker(guest).start()
    told = ("io_uring: Linux 6.1.", "page cache probe: mincore")  # maybe after the first answer
    await_that(lambda: all(text in guest.console.read_text(errors="replace") for text in told), "another kernel")
    with Connection(broker.port) as connection:
        log = known_log.KnownLog(connection, connection.create_topic("known"), _LOG_BATCHES)
    for max_bytes in (1, 150_000, 1 << 20, 1 << 26):
        known_log.read_whole(broker.port, log, max_bytes=max_bytes)
        guest.shell("echo 3 >/proc/sys/vm/drop_caches")
        known_log.read_whole(broker.port, log, max_bytes=max_bytes)
    broker.stop()
    guest.shell("umount /disk && mount -t ext4 /dev/vda /disk")
    broker.start()
    known_log.read_whole(broker.port, log)
    broker.stop()
    guest.power_off()


CASES = [linux_6_1]
