"""Runs each raw program briefly with its client. PELTON_BUILD_DIR names the build directory."""

import itertools
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.suite import host, measure, modelled_disk, paced_load, pair
from bench.load.suite.context import MIB, UnsupportedError
from bench.load.suite.raw_broker import RawBroker
from tests.support import certificates, kafka_codec, processes
from tests.support.connection import Connection


class RawPrograms(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        authority = certificates.Authority(self.folder)
        self.certificate, self.ca = authority.issue("server").pem, authority.certificate

    def broker(self) -> pair.Access:
        raw = RawBroker(self.folder / "raw", self.certificate)
        self.addCleanup(raw.close)
        return pair.Access(raw)

    def require_direct_io(self) -> None:
        try:
            os.close(os.open(self.folder / "probe", os.O_CREAT | os.O_WRONLY | os.O_DIRECT))
        except OSError as error:
            self.skipTest(f"the file system of {self.folder} lacks O_DIRECT: {error}")

    def test_the_raw_broker_serves_the_load_generator_on_every_listener(self) -> None:
        broker = self.broker()
        batches = pair.fill(broker, "a", 0.001) // 15
        size = broker.segments("a")[0].stat().st_size
        for access in (broker, *(pair.Access(broker, port, self.ca) for port in broker.tls_ports)):
            options = [*access.program_options(), "--topic", "a", "--requests", batches, "--max-bytes", 1]
            self.assertEqual(measure.program("load_generator", "fetch", *options)["bytes"], size)

    def test_the_raw_broker_journals_a_synced_record_and_completes_the_waiting_fetch(self) -> None:
        self.require_direct_io()
        broker = self.broker()
        pair.create_topic(broker, "a", pair.DEFAULTS)
        options = ["--topic", "a", "--existing", 1, "--samples", 1, "--warmup", 0]
        measure.program("latency_probe", *broker.program_options(), *options)
        batch = broker.segments("a")[0].read_bytes()
        self.assertGreater(len(batch), 1024)
        self.assertEqual((broker.data_dir / "journal").read_bytes()[: len(batch)], batch)

    def test_a_paced_load_delivers_its_records_in_turn_or_to_random_partitions(self) -> None:
        broker = self.broker()
        for topic, is_random in (("turn", False), ("random", True)):
            load = paced_load.Load(8, 8000, 100, 0, is_random=is_random)
            topic_id = pair.request_topic(broker, topic, pair.PAGE_CACHE, load.partitions)
            with paced_load.running(load, broker.port, topic, 60) as client:
                client.begin()
                time.sleep(0.2)
                client.end()  # It fails unless every record has been delivered.
            with Connection(broker.port) as connection:
                ends = [connection.fetch(topic_id, index, 0)["HighWatermark"] for index in range(load.partitions)]
            self.assertEqual(len(set(ends)) > 1, is_random, ends)

    def test_the_raw_broker_checks_the_crc_and_the_records_of_every_codec(self) -> None:
        records = [(b"key", bytes(100))] * 3
        for codec, damage in itertools.product(("none", "lz4", "zstd", "gzip"), ("crc", "records")):
            with self.subTest(codec=codec, damage=damage), Connection((broker := self.broker()).port) as connection:
                topic = pair.request_topic(broker, "a", pair.PAGE_CACHE)
                valid = kafka_codec.batch(records, codec=codec)
                connection.produce(topic, 0, valid)
                self.assertEqual(connection.fetch(topic, 0, 0)["Records"], valid)
                wrong = {"crc": 1} if damage == "crc" else {"count": 4, "last_delta": 3}
                with self.assertRaises(OSError):
                    connection.produce(topic, 0, kafka_codec.batch(records, codec=codec, **wrong))
                self.assertEqual(broker.wait(), 1)

    def test_the_delivery_server_serves_the_latency_probe_and_writes_every_record(self) -> None:
        log, journal = self.folder / "log", self.folder / "journal"
        command = [measure.PROGRAMS / "raw_delivery", "--file", log, "--poll-us", 50]
        self.require_direct_io()
        server = self.enterContext(processes.spawn([*command, "--journal", journal], stdout=subprocess.PIPE, text=True))
        self.addCleanup(server.kill)
        port = json.loads(processes.read_line(server, 60))["port"]
        measure.program("latency_probe", "--port", port, "--raw", 1, "--samples", 3, "--warmup", 0)
        self.assertEqual(server.wait(60), 0)
        appended, durable, size = log.read_bytes(), journal.read_bytes(), log.stat().st_size // 3
        self.assertGreater(size, 1024)
        self.assertEqual(b"".join(durable[at : at + size] for at in (0, 4096, 8192)), appended)


class FreezeProbe(unittest.TestCase):
    def test_a_pause_of_the_probe_counts_as_a_freeze(self) -> None:
        with host.watching_freezes(measure.PROGRAMS / "freeze_probe"):
            host.begin()
            if "frozen_share" not in host.figures():
                self.skipTest("real-time scheduling is not permitted")
            [probe] = host._probes
            began = time.monotonic()
            host.begin()
            probe.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, probe.pid, os.WSTOPPED | os.WNOWAIT)
            time.sleep(0.2)
            probe.send_signal(signal.SIGCONT)
            time.sleep(0.05)
            self.assertGreater(host.figures()["frozen_share"] * (time.monotonic() - began), 0.19)


class CloudVolume(unittest.TestCase):
    def setUp(self) -> None:
        try:
            self.disk = self.enterContext(modelled_disk.mounted_cloud_volume("ext4", mib=1024, memory_mib=64))
        except UnsupportedError as reason:
            self.skipTest(str(reason))

    def write_durably(self, name: str, data: bytes) -> None:
        with (self.disk.path / name).open("wb", buffering=0) as file:
            file.write(data)
            os.fsync(file.fileno())

    def test_large_writes_are_split_counted_and_limited(self) -> None:
        with self.disk.limited(modelled_disk.CLOUD_VOLUME):
            before, started = self.disk.totals(), time.monotonic()
            self.write_durably("large", bytes(16 * MIB))
            self.assertGreater(time.monotonic() - started, 0.1)
        counted = self.disk.totals().since(before)
        self.assertGreaterEqual(counted.writes, 64)
        self.assertGreaterEqual(counted.written_bytes, 16 * MIB)

    def test_a_power_loss_keeps_only_what_was_synced(self) -> None:
        data = os.urandom(MIB + 1)
        self.write_durably("synced", data)
        (self.disk.path / "unsynced").write_bytes(data)
        self.disk.lose_power()
        self.disk.mount_again()
        before = self.disk.totals()
        self.assertEqual((self.disk.path / "synced").read_bytes(), data)
        self.assertGreater(self.disk.totals().since(before).reads, 0)
        self.assertFalse((self.disk.path / "unsynced").exists() and (self.disk.path / "unsynced").read_bytes() == data)

    def test_writes_beyond_the_memory_fail(self) -> None:
        with self.assertRaises(OSError):
            self.write_durably("too-large", bytes(64 * MIB))


if __name__ == "__main__":
    unittest.main()
