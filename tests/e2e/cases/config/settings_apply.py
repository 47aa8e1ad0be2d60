"""Settings take effect in the forms that operators write them, and never hide existing data."""

import time

from tests.e2e.case import await_equal, await_that, case, expect, expect_equal
from tests.support import brokers, processes
from tests.support.connection import Connection
from tests.support.kafka_codec import batch
from tests.support.transactional import checked_calls

_DAY_MS = 86_400_000


class _WithFile(brokers.Pelton):
    """Takes its directories from a file. The listener is an override, so a misread file cannot widen it."""

    def __init__(self, work_dir):
        super().__init__(work_dir)
        self.file = self.work_dir / "server.properties"

    def command(self):
        settings = {"listeners": f"PLAINTEXT://127.0.0.1:{self.port}", "pelton.metrics.listener": ""}
        return [self.binary, self.file, *brokers.override_arguments(settings | brokers.backend_setting())]

    def refusal(self):
        done = processes.run(self.command(), check=False, timeout=20, cwd=self.work_dir)
        expect_equal(done.returncode, 2, f"exit code: {done.stderr}")
        return done.stderr


def _produce(connection, topic_id, **batch_fields):
    records = batch([(b"k", b"v")], timestamp=int(time.time() * 1000), **batch_fields)
    expect_equal(connection.produce(topic_id, 0, records)["ErrorCode"], 0, "produce")


def _offset(connection, topic, timestamp):
    response = connection.call(
        "ListOffsets",
        9,
        {"ReplicaId": -1, "Topics": [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": timestamp}]}]},
    )
    return response["Topics"][0]["Partitions"][0]["Offset"]


@case(brokers=("pelton",))
def misread_file_keeps_its_data(context):
    """Data in the default directory, where an ignored UTF-16 file led, is named, and the advice recovers it."""
    broker = context.adopt(_WithFile(context.folder("broker")))
    broker.file.write_text("")
    broker.start()
    with Connection(broker.port) as connection:
        _produce(connection, connection.create_topic("orders"))
    broker.stop()

    broker.file.write_text("node.id=7\r\nlog.dirs=data\r\n", encoding="utf-16")
    message = broker.refusal()
    expect("contents of pelton-data into data" in message and "set node.id=1" in message, message)
    expect(not broker.data_dir.exists(), "a new directory was created")

    (broker.work_dir / "pelton-data").rename(broker.data_dir)
    expect("set node.id=1" in broker.refusal(), "the node id is not named")
    broker.file.write_text("node.id=1\r\nlog.dirs=data\r\n", encoding="utf-16")
    broker.start()
    with Connection(broker.port) as connection:
        expect_equal(_offset(connection, "orders", -1), 1, "end offset")


@case(brokers=("pelton",))
def refusals_create_nothing(context):
    """A placeholder, a single role and tiered storage exit with 2 before a directory is formatted."""
    broker = context.adopt(_WithFile(context.folder("broker")))
    for line in ("log.dirs=${DATA_DIR}/kafka", "process.roles=broker", "remote.log.storage.system.enable=true"):
        broker.file.write_text(line)
        expect(line in broker.refusal(), f"{line} is not named")
        expect_equal(list(broker.work_dir.iterdir()), [broker.file], f"files after {line}")


@case(brokers=("pelton",))
def initial_task_delay(context):
    """After a restart with a lower retention, the first check does not wait for the check interval."""
    broker = context.own({"log.retention.check.interval.ms": _DAY_MS})
    with Connection(broker.port) as connection:
        _produce(connection, connection.create_topic("old"))
    broker.stop()
    broker.start({"log.retention.ms": 1, "log.initial.task.delay.ms": 100})
    with Connection(broker.port) as connection:
        await_equal(lambda: _offset(connection, "old", -2), 1, "log start offset", seconds=20)


@case(brokers=("pelton",))
def producer_expiration_check(context):
    """Idle producers expire at their own check interval, without a retention check."""
    broker = context.own(brokers.NO_RETENTION | {"producer.id.expiration.check.interval.ms": 50})
    with Connection(broker.port) as connection:
        _produce(connection, connection.create_topic("idle"), producer_id=4000, producer_epoch=0, sequence=0)

        def producers():
            response = connection.call("DescribeProducers", 0, {"Topics": [{"Name": "idle", "PartitionIndexes": [0]}]})
            (partition,) = response["Topics"][0]["Partitions"]
            expect_equal(partition["ErrorCode"], 0, "DescribeProducers")
            return [producer["ProducerId"] for producer in partition["ActiveProducers"]]

        expect_equal(producers(), [4000], "active producers with the default expiration")
        change = {"ResourceType": 4, "Configs": [{"Name": "producer.id.expiration.ms", "Value": "1"}]}
        checked_calls(connection)("IncrementalAlterConfigs", 1, {"Resources": [change]})
        await_equal(producers, [], "active producers")


@case(brokers=("pelton",))
def checkpoint_intervals(context):
    """The high watermark and log start checkpoints follow their own keys."""
    for key, name in (
        ("replica.high.watermark.checkpoint.interval.ms", "replication-offset-checkpoint"),
        ("log.flush.start.offset.checkpoint.interval.ms", "log-start-offset-checkpoint"),
    ):
        broker = context.own(
            {key: 50, "log.flush.offset.checkpoint.interval.ms": _DAY_MS, "log.retention.check.interval.ms": 50}
        )
        with Connection(broker.port) as connection:
            _produce(connection, connection.create_topic("brief", 1, {"retention.ms": 1}))
        path = broker.data_dir / name
        await_that(lambda path=path: path.exists() and "brief 0 1\n" in path.read_text(), f"{name} is stale", 20)
        broker.stop()


@case(brokers=("pelton",))
def startup_deadline(context):
    """A broker exits with 1 if startup exceeds server.max.startup.time.ms, and otherwise starts normally."""
    broker = context.own_unstarted()
    command = [*broker.command(), "--override", "server.max.startup.time.ms=0"]
    done = processes.run(command, check=False, timeout=20)
    expect_equal(done.returncode, 1, f"exit code: {done.stderr}")
    expect("server.max.startup.time.ms" in done.stderr, done.stderr)
    broker.start({"server.max.startup.time.ms": _DAY_MS})
    broker.stop()
