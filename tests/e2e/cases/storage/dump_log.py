"""kafka-dump-log over every file of a data directory: after kill -9, after a clean stop, and killed in the middle of
a load. Any complaint in its output is a failure."""

import re
import subprocess
import time

from tests.e2e import records
from tests.e2e.case import case, expect, expect_equal
from tests.support import clients, hand_made, journals, kafka_codec, kafka_tools
from tests.support.connection import Connection

_COMPLAINT = re.compile(
    r"Error at|Exception|Failed to|Unknown record type|not found in|out of order|mismatch|Mismatch|"
    r"Non-consecutive|isvalid: false|isValid: false|invalid bytes|Ignoring unknown file|WARN|corrupt")


# What a kill in the middle of a write leaves at the end of a log until the next start cuts it off.
_TORN_TAIL = re.compile(r"^.*Found \d+ invalid bytes at the end of .*$", re.M)
# The tool takes every segment but a log's first for a gap: "-1 is followed by" its own base offset.
_SECOND_SEGMENT = re.compile(
    r"Non-consecutive offsets in \S*/0*(\d+)\.log\n *-1 is followed by \1\n(?! )", re.M)
_DUMPED = (".log", ".index", ".timeindex", ".snapshot", ".txnindex", ".checkpoint")


@case(smoke=True)
def after_kill(context):
    broker, written = _loaded(context)
    journals.await_written(broker.data_dir)
    broker.kill9()
    _dump_everything(broker, written)


@case()
def after_stop(context):
    broker, written = _loaded(context)
    broker.stop()
    _dump_everything(broker, written)


@case(brokers=("pelton",), long=True)
def under_load(context):
    """Killed while producers write and a group commits, with aborted transactions and a deleted topic's folder
    beside; the same directory after the restart (which removes that folder), and after the stop that follows."""
    broker, written = _loaded(context)
    _plant_transactions(context, broker)
    gone = context.topic("dump-gone")
    _delete_written_topic(broker, gone)
    load, topics = _start_load(context, broker)
    _await_load(broker, topics)
    broker.kill9()
    for child in load:
        child.kill()
        child.communicate()
    _expect_there(broker, gone)
    _dump_everything(broker, written, allowed=_TORN_TAIL)
    broker.start()
    end = time.monotonic() + 20
    while list(broker.data_dir.glob("*-delete")):
        expect(time.monotonic() < end, "the deleted topic's folder stays")
        time.sleep(0.05)
    _dump_everything(broker, written)
    broker.stop()
    _dump_everything(broker, written)


def _plant_transactions(context, broker):
    """A log of three segments in which two transactions were aborted; the broker makes its .txnindex."""
    topic, log = context.topic("dump-transactions"), hand_made.Log(int(time.time() * 1000) - 60_000)
    for producer in (1, 2):
        log.data(producer, count=2, value=b"aborted", codec="none")
        log.marker(producer, hand_made.ABORT)
        log.roll()
    log.data(1, count=2, value=b"open", codec="none")
    with Connection(broker.port) as connection:
        connection.create_topic(topic)
    broker.plant({(topic, 0): log.segments})


def _delete_written_topic(broker, topic):
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(topic, 1, {"file.delete.delay.ms": 3_600_000})  # longer than any load
        for _ in range(3):
            answer = connection.produce(topic_id, 0, kafka_codec.batch([(b"k", b"v" * 1000)] * 20))
            expect_equal(answer["ErrorCode"], 0, "produce")
        connection.call("DeleteTopics", 6, {"TimeoutMs": 10000, "Topics": [{"Name": topic}]})


def _expect_there(broker, gone):
    folders = [folder for folder in broker.data_dir.glob(f"{gone}-0.*-delete") if list(folder.glob("*.log"))]
    expect_equal(len(folders), 1, "folders of the deleted topic")
    expect(any(path.stat().st_size for path in broker.data_dir.glob("dump-transactions*/*.txnindex")),
           "no aborted transaction in a .txnindex")


def _start_load(context, broker):
    """Two producers and a group that reads what they write and commits often."""
    topics = [context.topic("dump-load") for _ in range(2)]
    with Connection(broker.port) as connection:
        for topic in topics:
            connection.create_topic(topic, 2)
    children = [kafka_tools.start("kafka-producer-perf-test", "--bootstrap-server", broker.bootstrap, "--topic", topic,
                                  "--num-records", 100_000_000, "--record-size", 700, "--throughput", 8000,
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for topic in topics]
    children.append(kafka_tools.start(
        "kafka-console-consumer", "--bootstrap-server", broker.bootstrap, "--topic", topics[0], "--group", "dump-load",
        "--command-property", "auto.commit.interval.ms=20", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    return children, topics


def _await_load(broker, topics):
    """Until each topic has several segments and the group has committed."""
    end = time.monotonic() + 60
    while time.monotonic() < end:
        segments = [len(list(broker.data_dir.glob(f"{topic}-*/*.log"))) for topic in topics]
        if min(segments) >= 8 and _commits(broker, "dump-load") >= 3:
            return
        time.sleep(0.05)
    raise AssertionError(f"after 60 s: segments {segments}, commits {_commits(broker, 'dump-load')}")


def _commits(broker, group):
    folders = broker.partition_dirs("__consumer_offsets")
    return sum(data.count(group.encode()) for folder in folders for data in journals.stored_segments(folder))


def _loaded(context):
    """A broker with small segments after idempotent producers of all codecs, consumers in groups, a
    deleted topic and more partitions; and how many records it was given."""
    broker = context.own({"log.segment.bytes": 1048576, "log.index.interval.bytes": 512})
    folder, client = context.folder("dump"), clients.ALL["confluent"]
    jobs, written = [], {}
    for codec in clients.CODECS:
        topic = context.topic(f"dump-{codec}")
        # One topic is large enough to roll segments, the others show the codecs.
        written[topic] = 8000 if codec == "none" else 1200
        source = records.save(folder / codec, records.make(codec, written[topic]))
        jobs += [{"op": "create", "topic": topic, "partitions": 2},
                 {"op": "write", "topic": topic, "codec": codec, "file": str(source),
                  "settings": {"enable.idempotence": True, "batch.num.messages": 20}}]
        jobs += [{"op": "read", "topics": [topic], "group": f"group-{codec}", "count": 400 * turn,
                  "file": str(folder / f"{codec}.{turn}")} for turn in (1, 2)]
    client.run(broker.bootstrap, jobs)
    return broker, written


def _dump_everything(broker, written, allowed=None):
    data = broker.data_dir
    special = {"__consumer_offsets": "--offsets-decoder", "__cluster_metadata": "--cluster-metadata-decoder"}
    groups = {"--offsets-decoder": [], "--cluster-metadata-decoder": [], "--deep-iteration": []}
    for path in sorted(data.glob("*-[0-9]*/*")):
        if path.suffix in _DUMPED and not _preallocated_for_nothing(path):
            decoder = special.get(path.parent.name.rpartition("-")[0], "--deep-iteration")
            groups[decoder].append(path)
    suffixes = {path.suffix for files in groups.values() for path in files}
    expect({".log", ".index", ".timeindex", ".snapshot"} <= suffixes, f"only {suffixes} to dump")
    for decoder, files in groups.items():
        expect(files, f"nothing to dump with {decoder}")
        out = kafka_tools.run("kafka-dump-log", "--deep-iteration", decoder, "--files",
                              ",".join(map(str, files)), timeout=120)
        text = out.stdout + _SECOND_SEGMENT.sub("", out.stderr)
        if allowed:
            text = allowed.sub("", text)
        complaint = _COMPLAINT.search(text)
        expect(not complaint, f"{decoder}: " + (text[complaint.start():][:800] if complaint else ""))
        _expect_dumped(decoder, files, out.stdout, written)


def _preallocated_for_nothing(path):
    """Apache Kafka fills the indexes of an empty log with zeros, and its own tool fails on them."""
    log = path.with_suffix(".log")
    return (path.suffix in (".index", ".timeindex") and log.exists() and log.stat().st_size == 0
            and path.read_bytes().count(0) == path.stat().st_size > 0)


def _expect_dumped(decoder, files, text, written):
    """The dump names every file and shows as many records as were written."""
    sections = text.split("Dumping ")
    expect_equal(len(sections) - 1, len(files), f"{decoder}: files dumped")
    if decoder == "--deep-iteration":
        for topic, count in written.items():
            shown = sum(section.count("| offset: ") for section in sections if f"/{topic}-" in
                        section.partition("\n")[0] and ".log" in section.partition("\n")[0])
            expect_equal(shown, count, f"records of {topic} in the dump")
    elif decoder == "--offsets-decoder":
        expect(re.search(r"group-zstd.*dump-zstd", text), "no committed offset in the dump")
    else:
        for topic in written:
            expect(re.search(rf'"TOPIC_RECORD".*"{topic}"', text), f"no TopicRecord of {topic}")
