"""The searches of the log that the guides recommend, on a real log in each format."""

import re
import shlex
import shutil
import time

from tests.e2e.case import await_that, case, expect_equal
from tests.support import kafka_codec, processes, status
from tests.support.connection import Connection

# The search in each guide must find lines with these texts.
_WANTED = {"low-latency.md": ("counted_us=", "duration_us="), "troubleshooting.md": ("t-0 is offline",)}


def _searches():
    """Returns the name of the guide and the command for each search."""
    return [
        (guide.name, shlex.split(command))
        for guide in sorted((processes.ROOT / "docs").glob("*.md"))
        for command in re.findall(r"^journalctl -u pelton \| (grep .*)$", guide.read_text(), re.MULTILINE)
    ]


def _broker_with_faults(context, log_format):
    """Returns a broker that has an offline partition, and has had a slow request and a stall."""
    broker = context.measured({"pelton.log.format": log_format, "pelton.slow.request.ms": 50})
    with Connection(broker.port) as connection:
        connection.produce(connection.create_topic("t"), 0, kafka_codec.batch([(b"k", b"v")]))
    broker.stop()
    shutil.rmtree(broker.data_dir / "t-0")
    broker.start()
    with Connection(broker.port) as connection:

        def ask_while_paused():
            with processes.paused(broker.pid):
                time.sleep(0.05)
                connection.send("ListGroups", 0, {})
                time.sleep(0.2)
            connection.receive()

        for route in ("slow_requests", "loop_stalls"):
            status.provoke(broker, ask_while_paused, route)
    return broker


@case(brokers=("pelton",))
def guides_find_their_lines(context):
    searches = _searches()
    expect_equal({guide for guide, _ in searches}, set(_WANTED), "the guides that search the log")
    for log_format in ("text", "json"):
        broker = _broker_with_faults(context, log_format)
        broker.stop()  # This ends the interval whose longest stall is logged.
        log_file = broker.log_file
        for guide, command in searches:

            def finds_all(guide=guide, command=(*command, log_file)):
                found = processes.run(command, timeout=60, check=False).stdout
                return all(text in found for text in _WANTED[guide])

            await_that(finds_all, f"the search in {guide} misses {_WANTED[guide]} in the {log_format} format")
