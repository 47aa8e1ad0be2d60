"""The release broker inside a guest, behind the interface that the tests' other brokers have."""

import re
import time

from tests.support import brokers, wire

_DATA = "/disk/data"
START_SECONDS = 600  # bounds for faults, on a machine that is busy with other things
STOP_SECONDS = 60


class GuestBroker:
    """`port` is the host's port that leads to the broker's plain listener. Two shards take turns on the guest's
    core, so that requests hop."""

    def __init__(self, guest, data_dir=_DATA):
        self.guest, self.data_dir = guest, data_dir
        self.port = guest.ports[9092]
        self.pid = None
        self.environment = ""  # These assignments precede the command.

    def start(self, overrides=None):
        settings = brokers.COMMON | {"listeners": "PLAINTEXT://:9092", "log.dirs": self.data_dir,
                                     "pelton.shards": "2", "pelton.pin.shards": "false"} | (overrides or {})
        arguments = " ".join(f"'{argument}'" for argument in brokers.override_arguments(settings))
        self.pid = int(self.guest.shell(f"{self.environment} pelton {arguments} >/dev/console 2>&1 & echo $!"))
        wire.wait_for_metadata(self.port, START_SECONDS, self.alive)
        return self

    def alive(self):
        return self.guest.shell(f"kill -0 {self.pid} && echo yes", check=False) == "yes\n"

    def closed_connections(self):
        """The metrics that tell why connections ended."""
        return self.guest.shell("wget -q -O- http://127.0.0.1:9404/metrics | "
                                "grep '^pelton_connections_closed_total.* [1-9]'", check=False)

    def journal_writes(self):
        """Polls, because the broker gives an HTTP request 2 s to arrive, and under load the guest can stall wget."""
        scrape = "wget -q -O- http://127.0.0.1:9404/metrics 2>/dev/null | grep ^pelton_journal_writes_total"
        end = time.monotonic() + STOP_SECONDS
        while not (lines := self.guest.shell(scrape, check=False)):
            assert self.alive() and time.monotonic() < end, "the broker does not serve its metrics"
        return sum(int(line.split()[-1]) for line in lines.splitlines())

    def restored_bytes(self):
        """Returns how many bytes the segments lacked at startup and got back from the journals."""
        console = self.guest.console.read_text(errors="backslashreplace")
        return sum(map(int, re.findall(r"Replayed the commit journals .* (\d+) bytes restored", console)))

    def segment_count(self, topic):
        return int(self.guest.shell(f"find {self.data_dir}/{topic}-* -name '*.log' | wc -l"))

    def stop(self):
        """SIGTERM, and its end."""
        self.guest.shell(f"kill -TERM {self.pid}")
        end = time.monotonic() + STOP_SECONDS
        while self.alive():
            if time.monotonic() > end:
                raise AssertionError(f"the broker did not end\n{self.guest.log_tail()}")
            time.sleep(0.05)
