"""`pelton-cli log dump` prints batches and records as text that is safe for a terminal."""

import json

from tests.e2e.case import case, expect, expect_equal
from tests.support import compression, hand_made, log_tool
from tests.support.kafka_codec import batch, record


def _write(context, log):
    folder = context.folder("dump") / "topic-0"
    folder.mkdir()
    for base, data in log.segments.items():
        (folder / f"{base:020}.log").write_bytes(data)
    return folder


@case(brokers=("pelton",))
def codecs_and_transactions(context):
    """Every codec, the producer's fields and markers are shown, and offsets select records."""
    log = hand_made.Log(1000)
    for codec in compression.CODECS:
        log.data(count=2, codec=codec, value=codec.encode())
    log.roll()
    log.data(producer=7, epoch=3)
    log.marker(7, hand_made.ABORT, epoch=3, coordinator_epoch=5)
    folder = _write(context, log)
    text = log_tool.run("dump", folder.parent, "--records")
    for number, codec in enumerate(compression.CODECS):
        expect(f"batch offsets={2 * number}..{2 * number + 1} records=2" in text and f"codec={codec}" in text, text)
        expect(f'record offset={2 * number + 1} timestamp={1000 + 2 * number} key="k" value="{codec}"\n' in text, text)
    expect("producer=7 producer-epoch=3 sequence=0 transactional\n" in text, text)
    expect("control\n  record offset=11 timestamp=1011 type=abort coordinator-epoch=5\n" in text, text)
    expect("value=" not in log_tool.run("dump", folder), "records are shown without --records")
    lines = log_tool.run("dump", folder, "--records", "--from-offset", "3", "--to-offset", "4").splitlines()
    expect_equal([line.split()[1] for line in lines if "record " in line], ["offset=3", "offset=4"], "selected records")


@case(brokers=("pelton",))
def escapes_and_damage(context):
    """Control characters are escaped, and the batches after damage are shown, but not one inside a damaged record."""
    hostile = record(0, None, b'\x1b[2J\n"\\\xff\xc2\x9b' + "é".encode(), headers=[("h\r", None)])
    outer = bytearray(batch([(b"k", batch([(b"inner", b"v")], base_offset=2) * 2)], base_offset=1))
    outer[62] ^= 1
    path = context.folder("dump") / "segment"
    path.write_bytes(batch([hostile]) + outer + batch([(b"last", b"")], base_offset=2))
    text = log_tool.run("dump", path, "--records", code=log_tool.DAMAGE)
    expect(r'key=null value="\x1b[2J\x0a\"\\\xff\xc2\x9bé" header="h\x0d":null' in text, text)
    expect(f"bytes={len(outer)}: the CRC of the batch does not match" in text, text)
    expect('key="last" value=""' in text and "inner" not in text, text)


@case(brokers=("pelton",))
def json_output(context):
    """With --json, dump, verify and repair print nothing but JSON objects."""

    def objects(*words, code=0):
        lines = log_tool.run(*words, "--json", code=code).splitlines()
        return [json.loads(line) for line in lines if not line.startswith("pelton-cli: ")]

    log = hand_made.Log(1000)
    log.data(producer=7, epoch=3, value=b"\xff")
    log.marker(7, hand_made.ABORT, epoch=3, coordinator_epoch=5)
    rows = objects("dump", _write(context, log), "--records")
    expect_equal([row["type"] for row in rows], ["segment", "batch", "record", "batch", "record"], "types")
    shown = (rows[1]["producer_id"], rows[2]["value"], rows[4]["control_type"], rows[4]["coordinator_epoch"])
    expect_equal(shown, (7, {"base64": "/w=="}, "abort", 5), "fields")

    broker = context.own()
    log_tool.fill(broker, "topic", count=3)
    broker.stop()
    segment = log_tool.segment(broker, "topic-0")
    log_tool.flip(segment, 100)
    expect_equal(objects("dump", segment, code=log_tool.DAMAGE)[1]["type"], "damage", "the first batch")
    found = {row["type"]: row for row in objects("verify", segment.parent, code=log_tool.DAMAGE)}
    shown = (found["damage"]["repairable"], found["summary"]["valid_records"], found["loss"]["records"])
    expect_equal(shown, (True, 2, 1), "findings")
    types = [row["type"] for row in objects("repair", segment.parent, "--execute")]
    expect_equal(types[-2:], ["kept", "repaired"], "the end of the repair")
