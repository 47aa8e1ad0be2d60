"""A broker that registers with a real controller and fetches only when a test tells it to.

It sends no periodic heartbeats, so its cluster needs `session_ms=SESSION_MS`. It refuses connections.
"""

import os
import socket

from tests.support import processes

SESSION_MS = 3_600_000


class ScriptedFollower:
    def __init__(self, cluster, node_id, connection=None):
        self.cluster, self.id, self.connection = cluster, node_id, connection
        self._session_id = self._session_epoch = 0
        self._listener = socket.socket()
        self._listener.bind((processes.LOOPBACK, 0))
        self.port = self._listener.getsockname()[1]
        software = {"ClientSoftwareName": "script", "ClientSoftwareVersion": "1"}
        features = cluster.active_controller().call("ApiVersions", 4, software)["SupportedFeatures"]
        registration = {
            "BrokerId": node_id,
            "ClusterId": cluster.id,
            "IncarnationId": os.urandom(16),
            "Listeners": [{"Name": "PLAINTEXT", "Host": processes.LOOPBACK, "Port": self.port}],
            "Features": [
                {
                    "Name": row["Name"],
                    "MinSupportedVersion": row["MinVersion"],
                    "MaxSupportedVersion": row["MaxVersion"],
                }
                for row in features
            ],
            "LogDirs": [os.urandom(16)],
        }
        self.epoch = cluster.change("BrokerRegistration", 4, registration)["BrokerEpoch"]
        self.set_fenced(False)

    def set_fenced(self, fenced):
        body = {"BrokerId": self.id, "BrokerEpoch": self.epoch, "CurrentMetadataOffset": 1 << 40, "WantFence": fenced}
        self.cluster.change("BrokerHeartbeat", 1, body)

    def send(self, topic_id, offsets, wait_ms=0, session=False, depth=0, **fields):
        """Sends a fetch for {partition: offset}. `fields` apply to every partition. A `depth` offers to pipeline."""
        common = {"CurrentLeaderEpoch": 0, "LogStartOffset": 0, "PartitionMaxBytes": 1 << 20} | fields
        rows = [{"Partition": index, "FetchOffset": offset} | common for index, offset in offsets.items()]
        body = {
            "ReplicaState": {"ReplicaId": self.id, "ReplicaEpoch": self.epoch},
            "MaxWaitMs": wait_ms,
            "MinBytes": 1,
            "SessionId": self._session_id if session else 0,
            "SessionEpoch": self._session_epoch if session else -1,
            "Topics": [{"TopicId": topic_id, "Partitions": rows}] if rows else [],
        }
        if depth:
            body["PipelineDepth"] = depth
        self._session_epoch += session
        self.connection.send("Fetch", 18, body)

    def receive(self):
        """Returns {partition: its row of the response}."""
        response = self.connection.receive()
        assert response["ErrorCode"] == 0, response
        self._session_id = response["SessionId"] or self._session_id
        return {row["PartitionIndex"]: row for topic in response["Responses"] for row in topic["Partitions"]}

    def fetch(self, topic_id, offset, wait_ms=0, **fields):
        """Fetches partition 0 without a session, and returns its row."""
        self.send(topic_id, {0: offset}, wait_ms, **fields)
        return self.receive()[0]
