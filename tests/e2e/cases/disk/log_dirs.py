"""Several data directories: new partitions are spread over them; one whose disk fails, or that is not there at a
start, is offline with all partitions in it, and the others go on as if nothing were; the broker ends when none is
left. The failing one is a FUSE file system (tests/support/bad_disk.py)."""

import base64
import json
import re
import shutil
import subprocess
import threading
import time
import uuid

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.e2e.cases.disk.bad_disk import mounted_disk
from tests.support import alerts, kafka_tools, metrics, page_cache
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.known_log import KnownLog, SlowReader, read_whole

_STORAGE_ERROR = 56
_FENCED_LEADER_EPOCH = 74
_RECORD = batch([(b"k", b"v")])
_LIMIT = 30


def with_second_directory(context, second):
    """A broker that is not started, with a directory of its own, which has the metadata log; and `second`. Apache Kafka
    takes none that its tool has not formatted."""
    broker = context.own_unstarted()
    if context.kind == "kafka":
        broker.prepare()
        second.mkdir()
        text = (broker.data_dir / "meta.properties").read_text()
        own_id = base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
        (second / "meta.properties").write_text(re.sub("directory.id=.*", f"directory.id={own_id}", text))
    return broker, second


def _start(context, disk, overrides=None):
    broker, second = with_second_directory(context, disk.path / "data")
    broker.start(context.overrides | {"log.dirs": f"{broker.data_dir},{second}"} | (overrides or {}))
    return broker, str(broker.data_dir), str(second)


def _directories(connection, name):
    """What DescribeLogDirs says: {path: (error, the topic's partitions in it)}."""
    answer = connection.call("DescribeLogDirs", 4, {"Topics": None})
    return {row["LogDir"]: (row["ErrorCode"], {part["PartitionIndex"] for topic in row["Topics"]
                                               if topic["Name"] == name for part in topic["Partitions"]})
            for row in answer["Results"]}


def _create(connection, name, count, *paths):
    """A topic of so many partitions: its id, and those of them in each directory."""
    topic_id, places = connection.create_topic(name, count), _directories(connection, name)
    return topic_id, *(places[path][1] for path in paths)


def _produce(connection, topic_id, numbers, what="produced"):
    """A record to each of the partitions, which all take it."""
    for number in numbers:
        expect_equal(connection.produce(topic_id, number, _RECORD)["ErrorCode"], 0, f"{what}, partition {number}")


def _leaders(connection, name):
    """What Metadata says of each partition."""
    (topic,) = connection.call("Metadata", 12, {"Topics": [{"Name": name}]})["Topics"]
    fields = ("ErrorCode", "LeaderId", "ReplicaNodes", "OfflineReplicas")
    return {part["PartitionIndex"]: tuple(part[field] for field in fields) for part in topic["Partitions"]}


def _wait_for_leaders(connection, name, wanted):
    end = time.monotonic() + _LIMIT
    while (leaders := _leaders(connection, name)) != wanted:
        expect(time.monotonic() < end, f"Metadata says {leaders}, wanted {wanted}")
        time.sleep(0.05)


def _rows(good, bad):
    return ({number: (0, 1, [1], []) for number in good} | {number: (5, -1, [1], [1]) for number in bad})


class _Client(threading.Thread):
    """Produces to one partition and reads it, until it is told to end; any error ends it."""

    def __init__(self, port, topic_id, partition):
        super().__init__(daemon=True)
        self.port, self.topic_id, self.partition = port, topic_id, partition
        self.rounds, self.error, self.stop = 0, None, threading.Event()
        self.start()

    def run(self):
        with Connection(self.port) as connection:
            while not self.stop.is_set() and self.error is None:
                written = connection.produce(self.topic_id, self.partition, _RECORD)
                read = connection.fetch(self.topic_id, self.partition, max(written["BaseOffset"], 0))
                if (written["ErrorCode"], read["ErrorCode"]) != (0, 0) or not read["Records"]:
                    self.error = (written, read)
                self.rounds += 1
                time.sleep(0.002)

    def end(self):
        rounds = self.rounds
        limit = time.monotonic() + _LIMIT
        while self.rounds < rounds + 10 and self.error is None and time.monotonic() < limit:
            time.sleep(0.01)
        self.stop.set()
        self.join(_LIMIT)
        expect(self.error is None and self.rounds >= rounds + 10, f"a healthy partition: {self.error}")


@case()
def one_fails(context):
    """EIO on one of two directories: who uses the other notices nothing; the partitions of the failing one are an
    error, have no leader, and are as they were after a start with a disk that works."""
    with mounted_disk(context) as disk:
        broker, good_path, bad_path = _start(context, disk, metrics.listener() if context.kind == "pelton" else {})
        name = context.topic()
        with Connection(broker.port) as connection, Connection(broker.port) as waiting:
            topic_id, good, bad = _create(connection, name, 4, good_path, bad_path)
            expect_equal((len(good), len(bad)), (2, 2), "partitions in each directory")
            _produce(connection, topic_id, range(4))
            clients = [_Client(broker.port, topic_id, number) for number in good]
            first, other = sorted(bad)
            waiting.send("Fetch", 17, _fetch(topic_id, other, 1, max_wait=10 * _LIMIT * 1000))
            healthy = alerts.scrape(broker) if context.kind == "pelton" else None
            disk.order("eio-write", "eio-sync")
            expect_equal(connection.produce(topic_id, first, _RECORD)["ErrorCode"], _STORAGE_ERROR, "a failing disk")
            _wait_for_leaders(connection, name, _rows(good, bad))
            expect_equal(_directories(connection, name),
                         {good_path: (0, good), bad_path: (_STORAGE_ERROR, set())}, "DescribeLogDirs")
            errors = [connection.produce(topic_id, other, _RECORD)["ErrorCode"],
                      connection.fetch(topic_id, other, 0, max_wait=0)["ErrorCode"]]
            expect_equal(errors, [_STORAGE_ERROR] * 2, "produce to and fetch from another partition of the directory")
            if context.kind == "pelton":  # Apache Kafka answers when the wait is over
                expect_equal(_part(waiting.receive())["ErrorCode"], _STORAGE_ERROR, "a fetch that waited")
            for client in clients:
                client.end()
            later = context.topic()
            connection.create_topic(later, 3)
            expect_equal(_directories(connection, later)[good_path][1], {0, 1, 2}, "a new topic")
        if context.kind == "pelton":
            await_log(broker, "and its partitions are offline")
            _check_alarms(broker, healthy)
            _check_dump(broker, len(bad))
        broker.kill9()
        disk.order()
        broker.start()
        with Connection(broker.port) as connection:
            _wait_for_leaders(connection, name, _rows(good | bad, set()))
            for number in range(4):
                expect(connection.fetch(topic_id, number, 0)["Records"], "records from before the failure")
            _produce(connection, topic_id, range(4), "after a restart")
            _check_epochs(broker, connection, topic_id, first)


def _fetch(topic_id, number, offset, max_wait=0, **more):
    return {"MaxWaitMs": max_wait, "MinBytes": 1, "SessionEpoch": -1, "Topics": [{"TopicId": topic_id, "Partitions": [
        {"Partition": number, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20, **more}]}]}


def _part(answer):
    return answer["Responses"][0]["Partitions"][0]


def _check_epochs(broker, connection, topic_id, number):
    """The partition had no leader for a while: its first record is of epoch 0, its second of a later one. Who still
    believes in the first is told of the leader; who has read records of epochs that the log has not, where it parts."""
    answer = connection.call("Fetch", 17, _fetch(topic_id, number, 0, CurrentLeaderEpoch=0))
    leader = _part(answer)["CurrentLeader"]
    expect_equal((_part(answer)["ErrorCode"], leader["LeaderId"]), (_FENCED_LEADER_EPOCH, 1), "fetched in epoch 0")
    expect_equal([(node["NodeId"], node["Port"]) for node in answer["NodeEndpoints"]], [(1, broker.port)], "endpoints")
    latest = leader["LeaderEpoch"]
    expect(latest >= 2, f"the leader's epoch is {latest}")
    for epoch, offset, error, diverging in (
            (0, 1, 0, (-1, -1)), (0, 2, 0, (0, 1)), (1, 1, 0, (0, 1)), (1, 2, 0, (0, 1)), (latest, 2, 0, (-1, -1)),
            (latest + 1, 2, 1, (-1, -1))):
        part = _part(connection.call("Fetch", 17, _fetch(topic_id, number, offset, LastFetchedEpoch=epoch)))
        told = part["DivergingEpoch"]
        expect_equal((part["ErrorCode"], (told["Epoch"], told["EndOffset"])), (error, diverging),
                     f"at {offset} after a record of epoch {epoch}")


def _expect_all_there(broker, disk, log):
    """After a start with a disk that works. Then the broker ends, and leaves the disk empty for the next."""
    broker.kill9()
    disk.order()
    broker.start()
    read_whole(broker.port, log)
    broker.close()
    shutil.rmtree(disk.path / "data")


@case(brokers=("pelton",))
def one_fails_at_reads(context):
    """EIO on reads of one of two directories, found while answers are sent, with each send path, or when an offset is
    looked up: the directory goes offline as when it fails at writes, and who uses the other notices nothing. Clients
    that reset in the middle of an answer are no reason. All is there after a start with a disk that works."""
    with mounted_disk(context) as disk:
        for path in ("sendfile", "splice", "copy", "auto"):
            broker, good_path, bad_path = _start(context, disk, {"pelton.fetch.send.path": path,
                                                                 "socket.send.buffer.bytes": 65536})
            name = context.topic(path)
            with Connection(broker.port) as connection:
                topic_id, (good,), (bad,) = _create(connection, name, 2, good_path, bad_path)
                client = _Client(broker.port, topic_id, good)
                log = KnownLog(connection, topic_id, 60, bad)
                readers = [SlowReader(broker.port, log) for _ in range(4)]
                for reader in readers:
                    expect(reader.read(30_000), "closed before anything is wrong")
                for reader in readers[2:]:
                    reader.reset()
                read_whole(broker.port, log)
                expect_equal(_directories(connection, name)[bad_path][0], 0, "the directory, after resets alone")
                disk.drop_cache(f"data/{name}-{bad}/*.log")
                disk.order("eio-read")
                if path == "auto":
                    error = connection.fetch(topic_id, bad, 25, max_wait=0)["ErrorCode"]
                    expect_equal(error, _STORAGE_ERROR, "an offset that cannot be looked up")
                results = [reader.finish() for reader in readers[:2]]
                expect(not any(whole for _, whole in results), "bytes that the disk did not give were sent")
                _wait_for_leaders(connection, name, _rows({good}, {bad}))
                expect_equal(_directories(connection, name),
                             {good_path: (0, {good}), bad_path: (_STORAGE_ERROR, set())}, "DescribeLogDirs")
                expect_equal(connection.produce(topic_id, bad, _RECORD)["ErrorCode"], _STORAGE_ERROR, "a failed disk")
                client.end()
            for reader in readers[:2]:
                reader.close()
            _expect_all_there(broker, disk, log)


@case(brokers=("pelton",))
def one_fails_at_a_search_by_time(context):
    """EIO on the records that ListOffsets searches: the directory goes offline as at other reads."""
    with mounted_disk(context) as disk:
        broker, good_path, bad_path = _start(context, disk)
        name = context.topic()
        with Connection(broker.port) as connection:
            topic_id, (good,), (bad,) = _create(connection, name, 2, good_path, bad_path)
            KnownLog(connection, topic_id, 60, bad)
            disk.drop_cache(f"data/{name}-{bad}/*.log")
            disk.order("eio-read")
            answer = connection.call("ListOffsets", 7, {"ReplicaId": -1, "Topics": [
                {"Name": name, "Partitions": [{"PartitionIndex": bad, "Timestamp": 1}]}]})
            expect_equal(answer["Topics"][0]["Partitions"][0]["ErrorCode"], _STORAGE_ERROR, "a search by time")
            _wait_for_leaders(connection, name, _rows({good}, {bad}))


def _check_alarms(broker, healthy):
    """What a monitor is told: the directory, its two partitions, and the errors that clients got."""
    page = metrics.page(broker)
    offline = [metrics.total(page, name) for name in ("kafka_offline_log_directories", "kafka_offline_replicas")]
    expect_equal(offline, [1, 2], "what is offline")
    for api, least in (("Produce", 2), ("Fetch", 1)):
        errors = metrics.total(page, "kafka_request_errors_total", request=api, error="KAFKA_STORAGE_ERROR")
        expect(errors >= least, f"{errors} errors in answers to {api}")
    wanted = ["PeltonLogDirectoryOffline", "PeltonPartitionsOffline", "PeltonStorageErrors"]
    alerts.expect_firing(wanted, healthy, alerts.scrape(broker), once=True)


@case(brokers=("pelton",))
def one_fails_under_readers(context):
    """A directory fails while the records of one of its partitions are on the way to slow readers, to some from the
    page cache and to some, once that is dropped, from a disk that fails. The former get whole responses. Each of the
    latter gets whole, correct bytes, or its connection ends behind correct ones. With each send path. All is there
    after a start with a disk that works."""
    with mounted_disk(context) as disk:
        for path in ("auto", "sendfile", "splice", "copy"):
            broker, _, bad_path = _start(context, disk, {
                "pelton.fetch.send.path": path, "socket.send.buffer.bytes": 65536})
            name = context.topic(path)
            with Connection(broker.port) as connection:
                topic_id, (first, other) = _create(connection, name, 4, bad_path)
                log = KnownLog(connection, topic_id, 60, first)
                read_whole(broker.port, log)
                readers = [SlowReader(broker.port, log, offset=4 * number) for number in range(8)]
                for number, reader in enumerate(readers):
                    expect(reader.read(20_000 * (number + 1)), "closed before anything is wrong")
                # An eviction from the page cache would cut the responses of the first four readers too.
                with page_cache.held(disk.path.glob(f"data/{name}-{first}/*.log")):
                    disk.order("eio-read", "eio-write", "eio-sync")
                    expect_equal(connection.produce(topic_id, other, _RECORD)["ErrorCode"], _STORAGE_ERROR,
                                 "a failing disk")
                    end = time.monotonic() + _LIMIT
                    while _directories(connection, name)[bad_path][0] != _STORAGE_ERROR:
                        expect(time.monotonic() < end, "the directory is not offline")
                    results = [reader.finish() for reader in readers[:4]]
                disk.order("eio-read")
                disk.drop_cache(f"data/{name}-{first}/*.log")
                results += [reader.finish() for reader in readers[4:]]
                for reader in readers:
                    reader.close()
            expect_equal([whole for _, whole in results[:4]], [True] * 4, "whole responses from the page cache")
            for number, (size, whole) in enumerate(results):
                expect(not whole or size == len(log.stored) - log.batch_start[4 * number],
                       f"reader {number}: an answer that came whole has {size} bytes of records")
            context.note(f"{path}: {sum(1 for _, whole in results if whole)} of 8 answers whole, the others cut behind "
                         f"{[size for size, whole in results if not whole]} bytes")
            _expect_all_there(broker, disk, log)


def _check_dump(broker, lost):
    """Apache Kafka's tool reads what the catalog says of it."""
    files = sorted(str(path) for path in broker.data_dir.glob("__cluster_metadata-0/*.log"))
    text = kafka_tools.run("kafka-dump-log", "--cluster-metadata-decoder", "--files", ",".join(files)).stdout
    changes = [json.loads(line.partition("payload: ")[2]) for line in text.splitlines()
               if '"PARTITION_CHANGE_RECORD"' in line]
    expect_equal(sum(1 for change in changes if change["data"].get("leader") == -1), lost,
                 "partitions without a leader")
    expect('"BROKER_REGISTRATION_CHANGE_RECORD"' in text, "the node's directories are not changed")


def _create_filled(connection, name, records):
    """A topic of two partitions with so many records each; its id."""
    topic_id = connection.create_topic(name, 2)
    for number in [0, 1] * records:
        expect_equal(connection.produce(topic_id, number, _RECORD)["ErrorCode"], 0, "produced")
    return topic_id


@case(brokers=("pelton",))
def one_is_missing_at_a_start(context):
    """A directory that cannot be used when the broker starts: the others serve, its partitions have no leader, and it
    is as it was when it is back; only what it has of a topic that was deleted and made again meanwhile is set aside.
    One that was taken out of log.dirs is missed too. Apache Kafka 4.4.0 goes on telling that it leads the missing
    partitions, and answers NOT_LEADER_OR_FOLLOWER."""
    with mounted_disk(context) as disk:
        broker, good_path, bad_path = _start(context, disk)
        again = context.topic("again")
        with Connection(broker.port) as connection:
            _create_filled(connection, again, 2)
            (old,) = _directories(connection, again)[bad_path][1]
        name = context.topic()
        with Connection(broker.port) as connection:
            topic_id, (good,), (bad,) = _create(connection, name, 2, good_path, bad_path)
            _produce(connection, topic_id, range(2))
        broker.stop()
        aside = disk.path / "aside"
        (disk.path / "data").rename(aside)
        (disk.path / "data").write_text("a file where a directory should be")
        for overrides in ({}, {"log.dirs": good_path}):
            before = dict(broker.overrides)
            broker.start(overrides)
            with Connection(broker.port) as connection:
                _wait_for_leaders(connection, name, _rows({good}, {bad}))
                _produce(connection, topic_id, {good}, "the other directory")
                expect_equal(connection.produce(topic_id, bad, _RECORD)["ErrorCode"], _STORAGE_ERROR, "a lost one")
            broker.stop()
            broker.overrides = before
        broker.start()
        with Connection(broker.port) as connection:
            answer = connection.call("DeleteTopics", 6, {"TimeoutMs": 10000, "Topics": [{"Name": again}]})
            expect_equal(answer["Responses"][0]["ErrorCode"], 0, "DeleteTopics")
            again_id = _create_filled(connection, again, 1)
        broker.stop()
        (disk.path / "data").unlink()
        aside.rename(disk.path / "data")
        broker.start()
        with Connection(broker.port) as connection:
            _wait_for_leaders(connection, name, _rows({0, 1}, set()))
            for number in range(2):
                expect(connection.fetch(topic_id, number, 0)["Records"], "records from before")
                expect_equal(connection.fetch(again_id, number, 0)["HighWatermark"], 1, "records of the new topic")
            expect_equal(_directories(connection, again), {good_path: (0, {0, 1}), bad_path: (0, set())}, "made again")
        strays = [path.name.partition(".")[0] for path in (disk.path / "data").glob("*-stray")]
        expect_equal(strays, [f"{again}-{old}"], "what is set aside")
        broker.stop()


@case(brokers=("pelton",))
def one_is_moved(context):
    """A partition's folder may be moved to another directory while the broker does not run."""
    with mounted_disk(context) as disk:
        broker, first, second = _start(context, disk)
        name = context.topic()
        with Connection(broker.port) as connection:
            topic_id, (number,) = _create(connection, name, 2, first)
            _produce(connection, topic_id, range(2))
        broker.stop()
        shutil.move(f"{first}/{name}-{number}", f"{second}/{name}-{number}")
        for _ in range(2):
            broker.start()
            with Connection(broker.port) as connection:
                expect_equal(_directories(connection, name), {first: (0, set()), second: (0, {0, 1})}, "after the move")
                _wait_for_leaders(connection, name, _rows({0, 1}, set()))
                expect(connection.fetch(topic_id, number, 0)["Records"], "the record from before")
                _produce(connection, topic_id, {number}, "after the move")
            broker.kill9()


@case()
def none_is_left(context):
    """The last directory that takes partitions fails: the broker ends by itself and says why."""
    with mounted_disk(context) as disk:
        broker, second = with_second_directory(context, disk.path / "data")
        broker.start(context.overrides | {"log.dirs": second, "metadata.log.dir": broker.data_dir})
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic(context.topic())
            disk.order("eio-write", "eio-sync")
            connection.send("Produce", 13, {"Acks": -1, "TimeoutMs": 10000, "TopicData": [
                {"TopicId": topic_id, "PartitionData": [{"Index": 0, "Records": _RECORD}]}]})
            expect_equal(broker.wait(), 3 if context.kind == "pelton" else 1, "exit code")
        if context.kind == "pelton":
            await_log(broker, "All log directories are offline; shutting down")


@case(brokers=("pelton",))
def the_metadata_log_fails(context):
    """Without the metadata log nothing can be promised: the broker ends by itself and says why. What was acknowledged
    is there after a start with a disk that works."""
    with mounted_disk(context) as disk:
        broker = context.own_unstarted()
        broker.start(context.overrides, data_dir=disk.path / "data")
        with Connection(broker.port) as connection:
            topic_id = connection.create_topic(context.topic())
            _produce(connection, topic_id, {0})
            disk.order("eio-sync")
            connection.send("CreateTopics", 7, {"timeoutMs": 30000, "Topics": [
                {"Name": context.topic(), "NumPartitions": 1, "ReplicationFactor": 1}]})
            expect_equal(broker.wait(), 3, "exit code")
        await_log(broker, "The metadata log in")
        disk.order()
        broker.start()
        with Connection(broker.port) as connection:
            connection.wait_for_leader(topic_id)
            expect_equal(connection.fetch(topic_id, 0, 0)["Records"][16:], _RECORD[16:], "the record from before")


@case(brokers=("pelton",))
def what_is_refused(context):
    """Directories that do not belong together end the start with a line that says what to do."""
    broker = context.own_unstarted()
    other = context.folder("other")
    both = {"log.dirs": f"{broker.data_dir},{other}"}
    broker.start(context.overrides | both)
    broker.stop()
    for overrides, said in (
            ({"log.dirs": f"{other},{broker.data_dir}"}, f"set metadata.log.dir={broker.data_dir}"),
            ({"log.dirs": f"{context.folder('new')},{other}"}, "the metadata log is missing, although"),
            ({"log.dirs": f"{other},{other}/"}, "is listed twice")):
        broker.overrides.update(overrides)
        ended = subprocess.run(broker.command(), capture_output=True, timeout=_LIMIT, check=False)
        text = (ended.stdout + ended.stderr).decode()
        expect(ended.returncode in (1, 2) and said in text, f"{overrides}: exit {ended.returncode}, {text[-600:]}")
    broker.start(both)
    broker.stop()
