"""Tests how the section `stalls` times iterations, checks responses and judges its samples."""

import os
import pathlib
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.suite import goals, results, sections, stall_requests
from bench.load.suite.context import UnsupportedError
from bench.load.suite.iteration_timer import IterationTimer
from tests.support import kafka_codec, processes

# Each of 3 iterations computes for 10 ms, during which it reads the clock too, and then sleeps for 20 ms.
LOOP = """
#include <time.h>
#include <unistd.h>
namespace pelton { struct Loop { void count_turn(); }; }
void pelton::Loop::count_turn() { timespec now; clock_gettime(CLOCK_MONOTONIC, &now); }
static long cpu_ns() {
  timespec now;
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return now.tv_sec * 1000000000 + now.tv_nsec;
}
int main() {
  for (int iteration = 0; iteration < 3; ++iteration) {
    for (const long end = cpu_ns() + 10000000; cpu_ns() < end;) {}
    usleep(20000);
    pelton::Loop().count_turn();
  }
}
"""


class Iterations(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_the_longest_has_the_cpu_time_of_one_iteration(self) -> None:
        program = self.folder / "loop"
        processes.run(["c++", "-x", "c++", "-o", program, "-"], timeout=120, input=LOOP)
        timer = IterationTimer(program, self.folder)
        # The sleep or a missed marker would give at least 20 ms. A virtual machine may too, so there are 5 attempts.
        figures: list[float] = []
        while len(figures) < 5 and min(figures, default=20) >= 20:
            timer.reset()
            processes.run([program], timeout=60, env=os.environ | timer.environment)
            figures.append(timer.longest_ms())
        self.assertTrue(10 <= min(figures) < 20, figures)
        timer.reset()
        self.assertRaisesRegex(UnsupportedError, "does not call clock_gettime", timer.longest_ms)

    def test_a_binary_without_the_symbol_runs_unchanged_and_gets_a_reason(self) -> None:
        timer = IterationTimer(pathlib.Path("/bin/true"), self.folder)
        self.assertEqual(timer.environment, {})
        self.assertRaisesRegex(UnsupportedError, "no symbol", timer.longest_ms)


class Requests(unittest.TestCase):
    topics = stall_requests.Topics(("a", "b"), 2)

    def test_a_renamed_request_equals_one_that_is_encoded_again(self) -> None:
        first, second = (stall_requests.commit_offsets(group, self.topics) for group in ("group-1", "group-2"))
        self.assertEqual(first.renamed("group-1", "group-2"), second)
        self.assertRaises(AssertionError, first.renamed, "group-1", "group-10")

    def test_a_classic_member_sends_a_subscription_of_version_0(self) -> None:
        request = stall_requests.join_classic("group", "member", "ab", b"c")
        self.assertTrue(request.frame.endswith(bytes.fromhex("0000000f 0000 00000001 0002 6162 00000001 63")))

    def test_the_error_of_a_partition_fails_the_sample(self) -> None:
        request = stall_requests.commit_offsets("group", self.topics)

        def rows(error: int) -> list[stall_requests.Row]:
            values = {"Topics": self.topics.entries("PartitionIndex", {"ErrorCode": error})}
            body = kafka_codec.encode_body(request.api, "response", request.version, values)
            return request.rows(bytes(4) + body, "Topics", "Partitions")

        self.assertEqual(len(rows(0)), 4)
        self.assertRaises(AssertionError, rows, 3)


class Targets(unittest.TestCase):
    def test_every_round_must_keep_the_limits(self) -> None:
        for metric, limit in (("longest_iteration_ms", 5), ("longest_stall_ms", 20)):
            for worst in (limit, limit + 1):
                samples = {"stalls-fetch": {"pelton": [{metric: figure} for figure in (1, 1, worst)]}}
                [verdict] = goals.judge(results.summarise(samples), sections.GOALS)
                self.assertEqual(verdict.reached, worst == limit)


if __name__ == "__main__":
    unittest.main()
