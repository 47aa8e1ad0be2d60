"""Tests tests/sim/sweep with programs that record their arguments and fail for chosen ones."""

import tempfile
import unittest
from pathlib import Path

from tests.support import processes

_PROGRAM = """#!/bin/sh
if [ "$*" = "--case " ]; then printf 'The cases are:\\nfirst\\nsecond\\n'; exit 1; fi
echo "${{0##*/}} $*" >>"{runs}"
echo "a line of the broker" >&2
case $* in
  "--case second --seed 8 --quiet") echo "seed 8: VIOLATION a record is lost"; exit 3 ;;
  "--case first --seed 9 --quiet") echo "a check has failed" >&2; kill -KILL $$ ;;
esac
"""


class SweepTest(unittest.TestCase):
    def setUp(self):
        self.build = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.runs = self.build / "runs"
        self.cluster = self.build / "tests/sim/cluster/cluster_sim_test"
        self.cluster.parent.mkdir(parents=True)
        for program in (self.cluster, self.build / "tests/sim/sim_test"):
            program.write_text(_PROGRAM.format(runs=self.runs))
            program.chmod(0o755)

    def sweep(self, *arguments):
        return processes.run([processes.ROOT / "tests/sim/sweep", "--build", self.build, *arguments], 60, check=False)

    def test_every_kind_gets_its_seeds_and_the_log_stays_hidden(self):
        ended = self.sweep("--first=5", "--seeds=2", "--case-seeds=1")
        kinds = ("sim_test", "sim_test --tiered", "cluster_sim_test", "cluster_sim_test --tiered")
        expected = [f"{kind} --seed {seed} --quiet" for kind in kinds for seed in (5, 6)]
        expected += [f"cluster_sim_test --case {case} --seed 5 --quiet" for case in ("first", "second")]
        self.assertCountEqual(self.runs.read_text().splitlines(), expected)
        self.assertEqual((ended.returncode, ended.stdout.splitlines()[-1]), (0, "10 passed, 0 failed"))
        self.assertNotIn("a line of the broker", ended.stdout + ended.stderr)

    def test_each_failure_is_printed_with_its_command(self):
        ended = self.sweep("--first=7", "--case-seeds=3", "cases")
        self.assertEqual((ended.returncode, ended.stdout.splitlines()[-1]), (1, "4 passed, 2 failed"))
        self.assertIn(f"{self.cluster} --case second --seed 8\n    seed 8: VIOLATION a record is lost\n", ended.stdout)
        self.assertIn(f"{self.cluster} --case first --seed 9\n    ended by signal 9\n", ended.stdout)
        self.assertIn("a check has failed", ended.stdout)

    def test_a_case_can_be_skipped(self):
        self.sweep("--first=1", "--case-seeds=1", "--skip=first", "cases")
        self.assertEqual(self.runs.read_text(), "cluster_sim_test --case second --seed 1 --quiet\n")

    def test_arguments_that_would_test_nothing_are_refused(self):
        for arguments in (["third"], ["--skip=third"], ["--seeds=0"], ["--skip=first", "first"]):
            self.assertEqual(self.sweep(*arguments).returncode, 2, arguments)
        self.assertFalse(self.runs.exists())
