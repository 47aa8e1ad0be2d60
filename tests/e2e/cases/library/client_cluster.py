"""The client library when leaders and broker addresses change."""

import subprocess

from tests.e2e.case import await_equal, await_that, case, expect
from tests.support import library, processes
from tests.support import producer_driver as driver
from tests.support.built import built
from tests.support.cluster import own_cluster
from tests.support.connection import Connection


class _Follower:
    """A consumer that reads a topic from its beginning until the `with` block ends."""

    def __init__(self, folder, bootstrap, topic):
        self._output, self._errors = folder / "records", folder / "stderr"
        command = [
            built("tests/client/producer/job_client"),
            "read",
            "--count",
            1 << 60,
            f"bootstrap.servers={bootstrap}",
            "auto.offset.reset=earliest",
        ]
        with open(self._output, "w") as output, open(self._errors, "w") as errors:
            self._child = processes.spawn(command, stdin=subprocess.PIPE, stdout=output, stderr=errors, text=True)
        self._child.stdin.write(topic)
        self._child.stdin.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._child.kill()
        self._child.wait()

    def await_records(self, count):
        def arrived():
            expect(self._child.poll() is None, f"the consumer ended: {self._errors.read_text()[-2000:]}")
            return self._output.read_bytes().count(b"\n") >= count

        await_that(arrived, f"the consumer has not received {count} records; see {self._errors}")

    def expect_exactly(self, outcomes):
        self.await_records(len(outcomes))
        found, following = {}, {}
        for record in map(library.parse_record, self._output.read_text().splitlines()):
            expect(record["o"] == following.get(record["p"], 0), f"the consumer skipped or repeated before {record}")
            following[record["p"]] = record["o"] + 1
            found[record["p"], record["o"]] = bytes.fromhex(record["v"])
        driver.expect_in_order(outcomes)
        driver.expect_in_log(outcomes, found)


@case(brokers=("pelton",))
def rebootstrap(context):
    """The only known broker is killed, and returns on the other port in bootstrap.servers."""
    broker, topic, other_port = context.own(), context.topic("rebootstrap"), processes.free_port()
    with Connection(broker.port) as connection:
        connection.create_topic(topic, 2)
    bootstrap = f"{broker.bootstrap},127.0.0.1:{other_port}"
    with (
        driver.Stream(context.folder("producer"), bootstrap, topic, size=20, keys=10) as stream,
        _Follower(context.folder("consumer"), bootstrap, topic) as follower,
    ):
        follower.await_records(1000)
        broker.kill9()
        broker.port = other_port
        broker.start()
        stream.await_more(6000)
        follower.expect_exactly(stream.finish())


@case(long=True)
def leaders_change(context):
    """Of three brokers that each lead a partition, the bootstrap broker is killed, and then another shuts down
    gracefully. The consumer receives each record once, in order, at the offset that the producer was given."""
    cluster, topic = own_cluster(context), context.topic("failover")
    cluster.create_topic(topic, 3)
    bootstrap = cluster.brokers[2].bootstrap
    with (
        driver.Stream(context.folder("producer"), bootstrap, topic, size=20, keys=10) as stream,
        _Follower(context.folder("consumer"), bootstrap, topic) as follower,
    ):
        follower.await_records(5000)
        cluster.brokers[2].kill9()
        await_that(lambda: set(cluster.leaders(topic)) == {1, 3}, "the killed broker still leads")
        stream.await_more(10000)
        cluster.brokers[3].stop()
        await_equal(lambda: cluster.leaders(topic), [1, 1, 1], "leaders")
        stream.await_more(10000)
        follower.expect_exactly(stream.finish())
