"""Tests the wait before a sample, on a made-up clock and disk."""

import pathlib
import sys
import tempfile
import types
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))
sys.dont_write_bytecode = True

from bench.load.suite import quiet_disk  # noqa: E402


def wait(write_s=lambda _: 0.001, used=lambda _: 1 << 30):
    """Both arguments are functions of the time."""
    clock = types.SimpleNamespace(now=0.0)

    def advance(seconds):
        clock.now += seconds

    with (
        tempfile.TemporaryDirectory() as folder,
        mock.patch.object(quiet_disk, "time", types.SimpleNamespace(monotonic=lambda: clock.now, sleep=advance)),
        mock.patch("os.pwrite", lambda *_: advance(write_s(clock.now))),
        mock.patch("shutil.disk_usage", lambda _: types.SimpleNamespace(used=used(clock.now))),
    ):
        return round(quiet_disk.await_quiet(pathlib.Path(folder)), 1)


class QuietDiskTest(unittest.TestCase):
    def test_a_disk_that_is_evenly_slow_or_fills_up_is_quiet(self):
        self.assertEqual([wait(), wait(write_s=lambda _: 0.025), wait(used=lambda now: now * 1e8)], [2.5] * 3)

    def test_a_pause_starts_the_wait_again(self):
        self.assertEqual(wait(write_s=lambda now: 0.1 if 2 <= now < 2.05 else 0.001), 4.6)

    def test_it_waits_for_the_end_of_a_paced_deletion(self):
        self.assertEqual(wait(used=lambda now: 1e9 - 2e7 * min(now, 6)), 8.5)

    def test_the_wait_is_bounded(self):
        self.assertEqual(wait(used=lambda now: 1e9 - 2e7 * now), quiet_disk.MAX_WAIT_S)


if __name__ == "__main__":
    unittest.main()
