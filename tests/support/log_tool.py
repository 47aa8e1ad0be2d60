"""Runs `pelton-cli log`, and builds and reads the log directories that its tests need."""

import os
import struct
import subprocess
import time

from tests.support import journals
from tests.support.built import built
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

DAMAGE = 3
_NOT_LEADER = 6


def run(command, path, *options, code=0, wrapper=()):
    """Returns what the tool printed to both streams. `code` is the expected exit code, or a tuple of them."""
    words = [*wrapper, built("tools/pelton-cli"), "log", command, path, *options]
    done = subprocess.run(words, capture_output=True, timeout=120, check=False)
    text = done.stdout.decode() + done.stderr.decode()
    if done.returncode not in (code if isinstance(code, tuple) else (code,)):
        raise AssertionError(f"log {command} {path} {options} ended with {done.returncode}, not {code}:\n{text}")
    return text


def cluster_status(bootstrap):
    """Returns what `pelton-cli cluster status` prints, whatever its verdict."""
    words = [built("tools/pelton-cli"), "-b", bootstrap, "cluster", "status"]
    return subprocess.run(words, capture_output=True, text=True, timeout=120, check=False).stdout


def await_status(bootstrap, code, text=""):
    """Waits until `pelton-cli cluster status` prints the text and ends with the exit code."""
    words = [built("tools/pelton-cli"), "-b", bootstrap, "cluster", "status"]
    deadline = time.monotonic() + 30
    while True:
        done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
        if done.returncode == code and text in " ".join(done.stdout.split()):
            return
        if time.monotonic() > deadline:
            raise AssertionError(f"the status lacks {text!r}, or its exit code {done.returncode} is not {code}: {done}")
        time.sleep(0.1)


def contents(folder):
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def repair(folder):
    """Repairs the damage in a log directory, checks the tool's promises, and returns the output of the dry run."""
    before = contents(folder)
    found = run("verify", folder, code=DAMAGE)
    planned = run("repair", folder, code=DAMAGE)
    assert found == planned, f"verify and the dry run differ:\n{found}\n{planned}"
    assert contents(folder) == before, "verify or the dry run has changed a file"
    run("repair", folder, "--execute")
    after = contents(folder)
    for name, data in before.items():
        copies = [kept for path, kept in after.items() if str(path).startswith(f"{name}.before-repair-")]
        assert after.get(name) == data or data in copies, f"{name} was changed without a copy"
    run("verify", folder)
    return planned


def segment(broker, partition, base=0, suffix=".log"):
    return broker.data_dir / partition / f"{base:020}{suffix}"


def positions(path):
    """Maps the base offset of each batch in an intact segment to its position."""
    data, found, position = path.read_bytes(), {}, 0
    while position < len(data):
        base, length = struct.unpack_from(">qi", data, position)
        found[base] = position
        position += 12 + length
    return found


def flip(path, position, mask=1):
    """Changes one byte in place, so a broker may be running. A negative position counts from the end."""
    with path.open("r+b") as file:
        start = file.seek(position, os.SEEK_END if position < 0 else os.SEEK_SET)
        byte = file.read(1)[0]
        file.seek(start)
        file.write(bytes([byte ^ mask]))


def fill(broker, topic, partitions=1, count=20, configs=None, size=200):
    """Creates a topic with `count` batches of one record in the files of each partition, and returns its ID."""
    with Connection(broker.port) as connection:
        topic_id = connection.create_topic(topic, partitions, configs)
        for partition in range(partitions):
            for number in range(count):
                records = batch([(b"k%d" % number, b"v" * size)], timestamp=4_000_000_000 + number)
                assert connection.produce(topic_id, partition, records)["ErrorCode"] == 0
    journals.await_written(broker.data_dir)
    return topic_id


def offsets(broker, topic_id, partition=0):
    """Returns the offsets of the records that a consumer gets from batches without compaction gaps."""
    with Connection(broker.port) as connection:
        connection.wait_for_leader(topic_id, partition)
        found = connection.read_log(topic_id, partition)
        return [each["base"] + number for each in found for number in range(each["count"])]


def append(broker, topic_id, partition=0):
    """Appends one record and returns its offset."""
    with Connection(broker.port) as connection:
        # After a restart, Apache Kafka serves fetches as a follower before it becomes the leader.
        deadline = time.monotonic() + 60
        while True:
            response = connection.produce(topic_id, partition, batch([(b"k", b"v")]))
            if response["ErrorCode"] != _NOT_LEADER or time.monotonic() > deadline:
                break
            time.sleep(0.05)
    assert response["ErrorCode"] == 0, response
    return response["BaseOffset"]


def accept_any_loss(folder):
    """Leaves the files of a refusal that has reported all offsets as lost, and of the operator who accepts that."""
    (folder / "pelton-loss-report.deleted").write_text(f"0\n0 {2**63 - 1}\n")
    (folder / "accept-data-loss").touch()
