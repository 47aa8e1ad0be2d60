"""A crash after five days of 4 short-lived producers a second, under a memory limit of 256 MiB."""

import struct
import time

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support import kafka_codec, processes
from tests.support.built import built
from tests.support.connection import Connection
from tests.support.producer_flood import first_batch, flood

_PELTON = ("pelton",)
_REASON = "it writes and replays 1.7 million batches"
_LIMIT = 256 << 20
_STEP_MS = 250
_PRODUCERS = 5 * 24 * 3600 * 1000 // _STEP_MS
_RECENT = 8 * 60 * 1000 // _STEP_MS  # The idle offset of a single node is up to 8 minutes old.
_FIRST_ID = 1 << 32
_PREFIX = struct.Struct(">qiibI")
_COVERED = struct.Struct(">hiqqq")  # The CRC covers these fields, up to the producer id, and the rest of the batch.


def _append_history(segment, numbers, end_ms):
    """Appends one batch for each of these producers, from offset 1 on."""
    template = first_batch(0)
    rest = template[_PREFIX.size + _COVERED.size :]
    with segment.open("ab") as file:
        for offset, number in enumerate(numbers, 1):
            timestamp = end_ms - (_PRODUCERS - number) * _STEP_MS
            covered = _COVERED.pack(0, 0, timestamp, timestamp, _FIRST_ID + number) + rest
            file.write(_PREFIX.pack(offset, len(template) - 12, 0, 2, kafka_codec.fast_crc32c(covered)) + covered)


def _checkpoint(broker, name, partitions, offset):
    path = broker.data_dir / name
    lines = path.read_text().splitlines()[2:] if path.exists() else []
    lines = [line for line in lines if not line.startswith("history ")]
    lines += [f"history {index} {offset}" for index in range(partitions)]
    path.write_text("\n".join(["0", str(len(lines)), *lines, ""]))


def _replay(context, partitions, has_idle_offsets):
    broker = context.own({"pelton.memory.bytes": _LIMIT})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("history", partitions)
        connection.create_topic("other")
    expect_equal(flood(broker.port, "history", [0], partitions), {0: partitions}, "the first batches")
    broker.stop()
    broker.start().kill9()
    end_ms = int(time.time() * 1000)
    for segment in broker.segments("history"):
        index = int(segment.parent.name.removeprefix("history-"))
        _append_history(segment, range(index, _PRODUCERS, partitions), end_ms)
    if has_idle_offsets:
        idle_offset = 1 + (_PRODUCERS - _RECENT) // partitions
        _checkpoint(broker, "replication-offset-checkpoint", partitions, idle_offset)
        _checkpoint(broker, "idle-offset-checkpoint", partitions, idle_offset)
    recent = range(_PRODUCERS - _RECENT, _PRODUCERS)
    # Without an idle offset, any producer of the history may have written just now, with an old timestamp.
    retried = recent if has_idle_offsets else [*range(0, _PRODUCERS, 997), *recent]
    _restart(context, broker, topic_id, partitions, retried, max_peak=_LIMIT // 2)
    broker.stop()  # The next start reads the producers from snapshots, which it holds in memory meanwhile.
    _restart(context, broker, topic_id, partitions, retried, max_peak=_LIMIT * 3 // 4)


def _restart(context, broker, topic_id, partitions, retried, max_peak):
    broker.start()
    with Connection(broker.port) as connection:
        for index in range(partitions):
            connection.wait_for_leader(topic_id, index)
        for number in retried:
            retry = connection.produce(topic_id, number % partitions, first_batch(_FIRST_ID + number))
            expect_equal(retry["BaseOffset"], 1 + number // partitions, "the offset of a retry")
    for topic in ("history", "other"):
        expect_equal(flood(broker.port, topic, range(1, 1001)), {0: 1000}, f"new producers of {topic}")
    peak = broker.peak_rss_bytes()
    context.note(f"the restarted broker has peaked at {peak >> 20} MiB")
    expect(peak < max_peak, f"the restarted broker has taken {peak >> 20} MiB")


@case(brokers=_PELTON, heavy=_REASON)
def with_idle_offsets(context):
    """The files are those that a running broker leaves."""
    _replay(context, partitions=8, has_idle_offsets=True)


@case(brokers=_PELTON, heavy=_REASON)
def without_idle_offsets(context):
    """The files are those of release 0.3.0, so the replay packs the producers."""
    _replay(context, partitions=1, has_idle_offsets=False)


@case(brokers=_PELTON, heavy=_REASON)
def without_idle_offsets_in_many_partitions(context):
    """Each partition has few enough producers for the budget, but their sum does not."""
    _replay(context, partitions=100, has_idle_offsets=False)


@case(brokers=_PELTON)
def too_many_to_describe(context):
    """The tool prints the broker's reason if the producers of a partition do not fit into a response."""
    broker = context.own({"pelton.memory.bytes": _LIMIT})
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic("history")
    expect_equal(flood(broker.port, "history", [0]), {0: 1}, "the first batch")
    broker.stop()
    broker.start().kill9()
    _append_history(broker.segments("history")[0], range(400_000), int(time.time() * 1000))
    broker.start()
    with Connection(broker.port) as connection:
        connection.wait_for_leader(topic_id)
    command = [built("tools/pelton-cli"), "-b", broker.bootstrap, "transaction", "find-hanging"]
    done = processes.run(command, timeout=60, check=False)
    expect(done.returncode == 1 and "the response would be too large" in done.stderr, f"{done}")
    await_log(broker, "raise queued.max.request.bytes to more than 144 MiB for each shard")
