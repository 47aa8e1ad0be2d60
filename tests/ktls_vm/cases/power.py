"""The power goes while clients write, at a random moment, on a disk that then forgets what was not flushed."""

import time

from tests.ktls_vm.ledger import PARTITIONS, Lost
from tests.ktls_vm.power_loss import Rounds

_AS_KAFKA = {"log.flush.interval.messages": "9223372036854775807"}
_ROUNDS_UNTIL_LOSS = 4
_ROUNDS_FOR_COVERAGE = 10  # Fewer rounds may miss a replay, a wrap or a roll by chance.


def losses(machine, file_system="ext4"):
    """What was acknowledged (acks=all, offsets, topics) or shown to a consumer is there after every restart."""
    rounds = _rounds(machine, {}, file_system)
    rounds.play(machine.rounds)
    acknowledged = rounds.ledger.acknowledged()
    machine.note(f"{machine.rounds} power losses, {acknowledged} batches and "
                 f"{rounds.ledger.committer.acknowledged} commits acknowledged, nothing lost, nothing twice")
    replays, rolls = sum(map(bool, rounds.restored)), rounds.segments - PARTITIONS
    coverage = (f"{replays} replays restored {sum(rounds.restored)} bytes, a journal wrapped in at least "
                f"{rounds.wraps} rounds, {rolls} rolls")
    machine.note(coverage)
    assert machine.rounds < _ROUNDS_FOR_COVERAGE or (replays and rounds.wraps and rolls), f"too little: {coverage}"


def losses_on_xfs(machine):
    """Unlike ext4, XFS can make a rename durable before the data of the renamed file."""
    losses(machine, "xfs")


def page_cache_loses(machine):
    """The same with Apache Kafka's flush settings must find losses: the comparison can fail."""
    try:
        _rounds(machine, _AS_KAFKA).play(_ROUNDS_UNTIL_LOSS)
    except Lost as loss:
        machine.note(str(loss).splitlines()[0][:200])
        return
    raise AssertionError(f"nothing was lost in {_ROUNDS_UNTIL_LOSS} power losses without flushes")


CASES = [losses, losses_on_xfs, page_cache_loses]


def _rounds(machine, settings, file_system="ext4"):
    seed = time.time_ns() % 1_000_000
    machine.note(f"seed {seed}")
    return Rounds(machine.resume, machine.folder("disk"), seed, settings, machine.note, file_system)
