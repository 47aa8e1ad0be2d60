"""AlterReplicaLogDirs, which never moves a partition."""

from tests.e2e.case import case, expect_equal
from tests.support.connection import Connection

_NONE, _REPLICA_NOT_AVAILABLE, _UNSUPPORTED_VERSION, _LOG_DIR_NOT_FOUND = 0, 9, 35, 57


@case(brokers=("pelton",))
def only_the_present_directory_is_accepted(context):
    folders = [context.folder("first"), context.folder("second")]
    broker = context.own({"log.dirs": ",".join(map(str, folders))})
    with Connection(broker.port) as connection:
        connection.create_topic("t")
        home, other = sorted(folders, key=lambda folder: not (folder / "t-0").exists())

        def move(path, partition):
            request = {"Dirs": [{"Path": str(path), "Topics": [{"Name": "t", "Partitions": [partition]}]}]}
            return connection.call("AlterReplicaLogDirs", 2, request)["Results"][0]["Partitions"][0]["ErrorCode"]

        expect_equal(
            [move(home, 0), move(other, 0), move(home, 1), move(home / "below", 0)],
            [_NONE, _UNSUPPORTED_VERSION, _REPLICA_NOT_AVAILABLE, _LOG_DIR_NOT_FOUND],
            "errors",
        )
