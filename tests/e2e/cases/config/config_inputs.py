"""Configuration files and variables as users bring them, given to the real program."""

from tests.e2e.case import await_log, case, expect, expect_equal
from tests.support.configured import configured, reported_settings

_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


@case(brokers=("pelton",))
def other_encodings_and_spellings(context):
    """UTF-16, ISO 8859-1 and upper-case keys lead to the same directory and retention as the plain file."""
    broker = configured(context)
    plain = broker.base() + "node.id=7\nlog.dirs=données\nlog.retention.hours=-1\n"
    upper = "".join(f"{key.upper()}={value}\n" for key, value in (line.split("=") for line in plain.splitlines()))
    for contents in (plain.encode("latin-1"), plain.encode("utf-16"), upper.encode()):
        described = broker.write(contents).start().describe(7)
        expect_equal(described["log.retention.hours"]["Value"], "-1", "the retention")
        broker.stop()
        expect_equal([path.name for path in broker.work_dir.iterdir() if path.is_dir()], ["données"], "directories")
    await_log(broker, "LOG.DIRS is read as log.dirs")


@case(brokers=("pelton",))
def files_that_must_not_start(context):
    """A placeholder directory and an incomplete cluster member exit with code 2 and create nothing."""
    broker = configured(context)
    for lines, wanted in (
        ("log.dirs=${DATA_DIR}/kafka", "${DATA_DIR} would be used literally"),
        ("process.roles=broker\ncontroller.quorum.bootstrap.servers=127.0.0.1:1", "set controller.listener.names"),
    ):
        done = broker.write(broker.base() + lines).run()
        expect(done.returncode == 2 and wanted in done.stderr, done.stderr)
        expect_equal([path.name for path in broker.work_dir.iterdir()], ["server.properties"], "files")


@case(brokers=("pelton",))
def variables_with_an_empty_file(context):
    """KAFKA_CFG_ variables apply, and an empty file or another program's variable gets only a warning."""
    broker = configured(context).write("")
    environment = {
        "KAFKA_CFG_LISTENERS": f"PLAINTEXT://127.0.0.1:{broker.port}",
        "KAFKA_CFG_PELTON_METRICS_LISTENER": "",
        "KAFKA_CFG_AUTHORIZER_CLASS_NAME": _AUTHORIZER,
        "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND": "true",
        "KAFKA_BROKER_IP": "127.0.0.1",
    }
    broker.start(environment=environment)
    expect_equal(broker.describe()["authorizer.class.name"]["Value"], _AUTHORIZER, "the authorizer")
    await_log(broker, "the file sets nothing", "ignored as another program's variable")
    origin = reported_settings(broker.check(environment).stdout)["listeners"][1]
    expect_equal(origin, "KAFKA_CFG_LISTENERS", "the origin")
