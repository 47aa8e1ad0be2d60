"""Rounds of load, power loss and restart on one disk."""

import random
import time

from tests.ktls_vm import lossy_disk
from tests.ktls_vm.broker import GuestBroker
from tests.ktls_vm.ledger import TOPIC, Ledger, Lost

# The power goes after so many batches more, and so many seconds: while topics are made, files synced for the first
# time, and in steady work.
_BATCHES, _SECONDS = (1, 400), (0, 0.05)
_LOAD_SECONDS = 300  # a bound for faults
# Between flushes the disk has next to nothing to forget, so most losses wait for one; with Kafka's settings none comes.
_IN_A_FLUSH, _FLUSH_SECONDS = 0.7, 0.5
_WHOLE_EVERY = 25  # The logs are read from their beginning after so many rounds, and at the end.
# Each write takes at least one block, so more writes than the shared journal has blocks prove that it has wrapped.
_JOURNAL_BYTES = 96 << 10
_WRITES_TO_WRAP = 2 * _JOURNAL_BYTES // 4096
_WRAPS_TO_OBSERVE = 3  # Reading the metrics of a busy guest takes seconds, so later rounds skip it.
# Every round replaces the checkpoint files shortly before its power loss.
_SETTINGS = {"pelton.journal.bytes": _JOURNAL_BYTES, "log.flush.offset.checkpoint.interval.ms": 500}


class Rounds:
    """boot(disk's socket) makes a guest; settings are the broker's; note() takes a line for each power loss."""

    def __init__(self, boot, work_dir, seed, settings, note, file_system):
        self._boot, self._settings, self._note, self._file_system = boot, _SETTINGS | settings, note, file_system
        self._chance = random.Random(seed)
        image = lossy_disk.make_image(work_dir, file_system=file_system)
        self._disk = lossy_disk.LossyDisk(image, self._chance, lossy_disk.SECTORS[file_system])
        self.ledger = Ledger()
        self.restored = []  # These are the bytes that each restart took from the journals.
        self.wraps = 0  # This counts the rounds in which a journal has certainly wrapped.
        self.segments = 0

    def play(self, rounds):
        """So many power losses; after each of them what was acknowledged is compared."""
        for number in range(rounds + 1):
            guest = self._boot(self._disk.connect())
            guest.shell(f"mount -t {self._file_system} /dev/vda /disk")
            empty = guest.shell("find /disk -maxdepth 2 -name '*-checkpoint' -size 0")
            assert not empty, f"power loss {number} has left empty checkpoint files:\n{empty}"
            broker = GuestBroker(guest).start(self._settings)
            try:
                if number > 0:
                    self.ledger.compare(broker.port, whole=number == rounds or number % _WHOLE_EVERY == 0)
                    self.restored.append(broker.restored_bytes())
                if number < rounds:
                    self._lose_power(broker, number + 1)
                else:
                    self.segments = broker.segment_count(TOPIC)
            except Lost as loss:
                guest.power_off()
                raise Lost(f"after {number} power losses: {loss}\n{guest.log_tail()}") from None
        guest.power_off()

    def _lose_power(self, broker, number):
        before = self.ledger.acknowledged()
        load = self.ledger.load(broker.port)
        load.wait(before + self._chance.randint(*_BATCHES), _LOAD_SECONDS)
        if self.wraps < _WRAPS_TO_OBSERVE and self.ledger.acknowledged() - before > _WRITES_TO_WRAP:
            self.wraps += broker.journal_writes() > _WRITES_TO_WRAP
        time.sleep(self._chance.uniform(*_SECONDS))
        if self._chance.random() < _IN_A_FLUSH:
            self._disk.hang_in_flush(_FLUSH_SECONDS)
        load.ending()
        if load.problems:
            raise Lost(f"{'; '.join(load.problems)}; connections closed:\n{broker.closed_connections()}")
        broker.guest.power_off()
        load.join()
        writes, whole = self._disk.power_loss()
        self._note(f"power loss {number}: {self.ledger.acknowledged() - before} batches acknowledged, "
                   f"{writes} writes not flushed, {whole} of them kept")
