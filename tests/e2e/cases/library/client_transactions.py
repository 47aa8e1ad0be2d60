"""Transactions of the client library's producer. kcat checks what a read_committed consumer sees."""

import subprocess

from tests.e2e.case import await_equal, case, expect_equal
from tests.support import processes
from tests.support import producer_driver as driver
from tests.support.connection import Connection


class _Producer:
    def __init__(self, broker, topic):
        command = driver.command("transactions", broker.bootstrap, topic, {"transactional.id": topic})
        self._child = processes.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._child.kill()
        self._child.communicate()

    def do(self, steps, result="NONE"):
        for step in steps.split():
            print(step, file=self._child.stdin, flush=True)
            expect_equal(processes.read_line(self._child, 70).strip(), result, f"the result of {step}")


def _committed(broker, topic):
    command = ["kcat", "-b", broker.bootstrap, "-C", "-t", topic, "-e", "-q", "-X", "isolation.level=read_committed"]
    values = processes.run([*command, "-X", "fetch.wait.max.ms=20"], timeout=60).stdout.split()
    with Connection(broker.port) as connection:
        request = {"GroupId": topic, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}
        offset = connection.call("OffsetFetch", 7, request)["Topics"][0]["Partitions"][0]["CommittedOffset"]
    return values, offset


def _commit_abort_and_fence(context, broker, interrupt):
    topic = context.topic("transactions")
    with Connection(broker.port) as connection:
        connection.create_topic(topic)
    with _Producer(broker, topic) as first, _Producer(broker, topic) as second:
        first.do("init begin a b offset=2 commit begin aborted offset=3 flush abort begin commit begin c flush")
        interrupt()
        first.do("d offset=4 commit begin fenced offset=5 flush")
        second.do("init")
        first.do("commit", "PRODUCER_FENCED")
        second.do("begin e commit")
        await_equal(lambda: _committed(broker, topic), (list("abcde"), 4), "committed records and offset")


@case()
def commits_aborts_and_fences(context):
    _commit_abort_and_fence(context, context.shared(), lambda: None)


@case(brokers=("pelton",))
def survives_a_broker_crash_with_each_transaction_version(context):
    for level in (0, 1, 2):
        broker = context.own({"pelton.format.features": f"transaction.version={level}"})

        def crash(broker=broker):
            broker.kill9()
            broker.start()

        _commit_abort_and_fence(context, broker, crash)
