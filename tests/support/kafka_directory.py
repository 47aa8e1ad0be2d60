"""Builds log directories from a metadata log that Apache Kafka wrote, and appends hand-made records to it."""

import base64
import functools
import hashlib
import json
import shutil
import struct

from proto.gen import parser
from tests.support import brokers, kafka_codec, processes

GOLDEN = processes.ROOT / "tests" / "golden" / "metadata"
METADATA_LOG = "__cluster_metadata-0"
FIRST_SEGMENT = f"{0:020}.log"
BOOTSTRAP = f"{0:020}-{0:010}.checkpoint"
_CONTROL = 0x20


@functools.cache
def _messages():
    files = parser.parse_all(processes.ROOT / "proto" / "schema")
    return {message.name: message for file in files if not file.api for message in file.messages}


def _encode(name, version, values):
    message, writer = _messages()[name], kafka_codec.Writer()
    kafka_codec._Message(message, version).encode(writer, message.fields, values, name)
    return bytes(writer.data)


def record(name, version=0, **values):
    """Returns the value of a metadata record, with its frame."""
    return bytes([1, _messages()[name].key, version]) + _encode(name, version, values)


def uuid_text(raw):
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


def digest(*directories):
    """Returns the name, modification time and content hash of everything in the directories."""
    return {
        path: (path.stat().st_mtime_ns, path.is_file() and hashlib.sha256(path.read_bytes()).hexdigest())
        for directory in directories
        for path in [directory, *directory.rglob("*")]
    }


class MetadataSegment:
    """The last segment of a stopped broker's metadata log."""

    def __init__(self, data_dir):
        self._directory = data_dir / METADATA_LOG

    @property
    def path(self):
        return max(self._directory.glob("*.log"), default=self._directory / FIRST_SEGMENT)

    def end(self):
        """Returns the next offset and the last leader epoch."""
        data, position, offset, epoch = self.path.read_bytes(), 0, int(self.path.stem), 1
        while position < len(data):
            base, length, epoch, _, _, _, last_delta = struct.unpack_from(">qiibIhi", data, position)
            offset, position = base + last_delta + 1, position + 12 + length
        return offset, epoch

    def append(self, *values):
        self._append([(None, value) for value in values], 0)

    def append_control(self, control_type, name, **values):
        self._append([(struct.pack(">hh", 0, control_type), _encode(name, 0, values))], _CONTROL)

    def _append(self, records, attributes):
        offset, epoch = self.end()
        with open(self.path, "ab") as file:
            file.write(kafka_codec.batch(records, base_offset=offset, leader_epoch=epoch, attributes=attributes))


class KafkaDirectory:
    """The directory of a cleanly stopped single node. Partition 0 of its topic `orders` has one record."""

    def __init__(self, path):
        self.path = path
        self.metadata = path / METADATA_LOG
        self.metadata.mkdir(parents=True)
        self.log = MetadataSegment(path)
        shutil.copyfile(GOLDEN / "apache_kafka_4.4.0.log", self.log.path)
        self.topic_id = self.log.path.read_bytes().partition(b"\x07orders")[2][:16]
        (path / "meta.properties").write_text(
            f"version=1\nnode.id=1\ncluster.id={brokers.CLUSTER_ID}\ndirectory.id=eyMmjR33a8sq-OMoU6vPQw\n"
        )
        (path / ".kafka_cleanshutdown").write_text('{"version":0,"brokerEpoch":7}')
        self.set_voters(1)
        self.add_partition("orders-0", self.topic_id)

    def set_voters(self, *voters):
        state = {"leaderId": voters[0], "leaderEpoch": 1, "currentVoters": [{"voterId": id_} for id_ in voters]}
        (self.metadata / "quorum-state").write_text(json.dumps(state))

    def add_partition(self, name, topic_id):
        (self.path / name).mkdir()
        (self.path / name / "partition.metadata").write_text(f"version: 0\ntopic_id: {uuid_text(topic_id)}")
        (self.path / name / FIRST_SEGMENT).write_bytes(kafka_codec.batch([(b"k", b"v")], leader_epoch=0))
