"""A second broker on a log directory exits, whichever kind of lock the first one holds."""

import fcntl
import os
import signal
import subprocess

from tests.e2e.case import case, expect, expect_equal
from tests.support import processes
from tests.support.connection import Connection
from tests.support.kafka_codec import batch

_PELTON_REFUSES = "another process uses this directory"


def _expect_refused(second, data_dir, message):
    second.data_dir = data_dir
    second.prepare()
    process = processes.spawn(second.command(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd=second.work_dir)
    try:
        output = process.communicate(timeout=second.start_limit)[0].decode(errors="replace")
    except subprocess.TimeoutExpired:
        process.kill()
        process.communicate()
        raise AssertionError(f"{second.name} runs on a directory that is in use") from None
    causes = "\n".join(line for line in output.splitlines() if not line.startswith("\t"))
    expect(process.returncode == 1 and message in output, f"{second.name}: {process.returncode}, {causes[:4000]}")


@case(smoke=True, brokers=("pelton",))
def either_kind_of_lock(context):
    """Earlier versions of Pelton hold an flock, and Apache Kafka holds an fcntl lock."""
    broker = context.own()
    for take in (fcntl.flock, fcntl.lockf):
        with open(broker.data_dir / ".lock", "r+b") as file:
            try:
                take(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                broker.stop()
            else:
                raise AssertionError(f"{take.__name__} succeeds while the broker runs")
            take(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            _expect_refused(context.own_unstarted(), broker.data_dir, _PELTON_REFUSES)
        broker.start()


@case(brokers=("pelton",))
def removed_lock_file(context):
    broker = context.own()
    (broker.data_dir / ".lock").unlink()
    _expect_refused(context.own_unstarted(), broker.data_dir, _PELTON_REFUSES)


@case(brokers=("pelton",))
def apache_kafka_in_both_orders(context):
    """The broker that was first keeps serving."""
    kafka, pelton = context.own(kind="kafka"), context.own_unstarted()
    _expect_refused(pelton, kafka.data_dir, _PELTON_REFUSES)
    with Connection(kafka.port) as connection:
        topic_id = connection.create_topic("locked")
    kafka.stop()
    pelton.start()
    # Kafka opens the metadata log before it asks for the lock. A running Pelton would repair that log at once, and
    # Kafka could then exit over a renamed file instead.
    os.kill(pelton.pid, signal.SIGSTOP)
    _expect_refused(kafka, pelton.data_dir, "Failed to acquire lock on file .lock")
    os.kill(pelton.pid, signal.SIGCONT)
    _expect_refused(context.own_unstarted(), pelton.data_dir, _PELTON_REFUSES)
    for offset in range(2):
        with Connection(pelton.port) as connection:
            response = connection.produce(topic_id, 0, batch([(b"k", b"v")]))
            expect_equal((response["ErrorCode"], response["BaseOffset"]), (0, offset), "produced to Pelton")
            connection.create_topic(f"after-{offset}")
        pelton.stop()
        pelton.start()
