"""Checks that the load programs name a broker's errors. PELTON_BUILD_DIR names the build directory."""

import pathlib
import socketserver
import struct
import subprocess
import sys
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.suite import measure
from tests.support import kafka_codec, processes

_VERSIONS = {"ApiVersions": 4, "Metadata": 12, "CreateTopics": 7, "DeleteTopics": 6, "Fetch": 12, "Produce": 9}
_APIS = {kafka_codec.api_key(api): api for api in _VERSIONS}


class ClusterMember(socketserver.ThreadingTCPServer):
    """Responds like broker 1 of a cluster in which broker 2 leads every partition."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.port, self.requests = self.server_address[1], []
        self.responses = {
            "ApiVersions": {"ApiKeys": [{"ApiKey": key, "MaxVersion": _VERSIONS[api]} for key, api in _APIS.items()]},
            "Metadata": {
                "Brokers": [{"NodeId": node, "Host": "127.0.0.1", "Port": self.port} for node in (1, 2)],
                "Topics": [{"Name": "a", "Partitions": [{"LeaderId": 2}]}],
            },
            "CreateTopics": {"Topics": [{"Name": "a"}]},
            "DeleteTopics": {"Responses": [{"Name": "a"}]},
            "Fetch": {"Responses": [{"Partitions": [{"ErrorCode": 6}]}]},
            "Produce": {"Responses": [{"PartitionResponses": [{"ErrorCode": 6}]}]},
        }


class _Handler(socketserver.StreamRequestHandler):
    def handle(self):
        while size := int.from_bytes(self.rfile.read(4)):
            key, version, correlation = struct.unpack_from(">hhi", self.rfile.read(size))
            api = _APIS[key]
            self.server.requests.append(api)
            body = b"" if api == "ApiVersions" else b"\0"
            body += kafka_codec.encode_body(api, "response", version, self.server.responses[api])
            self.wfile.write(struct.pack(">ii", 4 + len(body), correlation) + body)


class ProgramErrors(unittest.TestCase):
    def setUp(self):
        self.broker = self.enterContext(ClusterMember())
        threading.Thread(target=self.broker.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(self.broker.shutdown)

    def start(self, name, *arguments):
        command = [measure.PROGRAMS / name, *arguments, "--port", self.broker.port]
        program = processes.spawn(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.enterContext(program)
        self.addCleanup(program.kill)
        return program

    def expect_wrong_leader(self, program):
        output, _ = program.communicate(timeout=50)
        self.assertRegex(output.splitlines()[-1], "NOT_LEADER_OR_FOLLOWER.*pelton-cli perf")
        self.assertEqual(program.returncode, 1)

    def test_a_new_topic_with_another_leader_is_reported_and_deleted(self):
        commands = [("load_generator", "produce"), ("load_generator", "latency"), ("latency_probe",)]
        for program in [self.start(*command, "--topic", "a") for command in commands]:
            self.expect_wrong_leader(program)
        self.assertEqual(self.broker.requests.count("DeleteTopics"), len(commands))

    def test_an_existing_topic_with_another_leader_is_reported_and_kept(self):
        for mode in (["produce", "--existing", 1], ["fetch"]):
            self.expect_wrong_leader(self.start("load_generator", *mode, "--topic", "a"))
        self.assertNotIn("DeleteTopics", self.broker.requests)

    def test_a_long_wait_names_its_error(self):
        self.broker.responses["Metadata"]["Topics"] = [{"Name": "a", "ErrorCode": 3}]
        fetch = self.start("load_generator", "fetch", "--topic", "a")
        self.assertRegex(processes.read_line(fetch, 50), "Retrying.*UNKNOWN_TOPIC_OR_PARTITION")


if __name__ == "__main__":
    unittest.main()
