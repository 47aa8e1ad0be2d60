"""Tests the design targets and the plan of a run."""

import contextlib
import io
import pathlib
import sys
import unittest
import unittest.mock
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.suite import context, goals, plan, results, runner, sections

ROWS = {row.name: row for row in sections.choose([], everything=True)}


def reached(metric: str, rows: dict[str, dict[str, list[float]]]) -> list[bool]:
    samples = {
        row: {kind: [{metric: figure} for figure in figures] for kind, figures in kinds.items()}
        for row, kinds in rows.items()
    }
    return [verdict.reached for verdict in goals.judge(results.summarise(samples))]


class Targets(unittest.TestCase):
    def test_a_ratio_to_raw(self) -> None:
        for ours, expected in ((120, True), (121, False)):
            rows: Any = {"latency-synced": {"pelton": [ours], "raw": [100]}}
            self.assertEqual(reached("consumed_p50_us", rows), [expected])

    def test_the_raw_floor_is_shown_and_does_not_replace_the_target(self) -> None:
        for ours, raw, expected in ((60, 50, True), (61, 50, False), (92, 83, False), (70, 83, False)):
            figures = {"pelton": ours, "raw": raw, "kafka": 100}
            samples = {"defaults-latency": {kind: [{"end_to_end_us": each}] for kind, each in figures.items()}}
            [verdict] = goals.judge(results.summarise(samples))
            self.assertEqual(verdict.reached, expected)
            self.assertEqual(verdict.measured, f"{ours / 100} times; the raw floor is {raw / 100} times")

    def test_a_figure_has_no_exponent_and_stays_on_its_side_of_the_limit(self) -> None:
        for figure, limit, text in ((2441, 3000, "2,440"), (2999, 3000, "2,999"), (1_234_567, 5, "1,230,000")):
            self.assertEqual(goals.beside_limit(figure, limit), text)

    def test_a_lower_bound(self) -> None:
        for ours, expected in ((100, True), (99, False)):
            self.assertEqual(reached("mb_per_s", {"flat-fetch-1m": {"pelton": [ours], "kafka": [100]}}), [expected])

    def test_the_longest_wait_is_that_of_the_worst_round(self) -> None:
        summary = results.summarise({"overload": {"pelton": [{"other_max_us": us} for us in (1, 1, 200)]}})
        self.assertEqual(results.value(summary, "overload", "pelton", "other_max_us"), 200)


class Plan(unittest.TestCase):
    def test_the_default_run_measures_both_sides_of_every_target(self) -> None:
        for goal in goals.GOALS:
            if goal.row == goals.IN_GUEST:
                continue
            sides = [(goal.row, "pelton"), (getattr(goal, "smaller_row", goal.row), getattr(goal, "other", "pelton"))]
            for row, kind in sides:
                self.assertIn(ROWS[row], sections.choose([]))
                self.assertGreater(plan.rounds_of(ROWS[row], kind, 3), 0, (row, kind))

    def test_the_default_run_measures_the_raw_floor_of_every_target_that_has_one(self) -> None:
        for row in goals.split(ROWS.values())[0]:
            self.assertEqual(plan.rounds_of(row, "raw", 3) > 0, row.has_raw, row.name)

    def test_the_raw_broker_gets_peltons_rate_whichever_broker_ran_last(self) -> None:
        run = context.Context(None, quick=True, pair=unittest.mock.MagicMock(), kinds=("kafka", "pelton"))
        run.saturation = {("kafka", False, 0): 100, ("pelton", False, 0): 1000}
        rows = "bench.load.suite.latency_rows"
        with unittest.mock.patch(f"{rows}.measure"), unittest.mock.patch(f"{rows}.touch_memory_for_latency"):
            rates = [ROWS["latency-50"].sample(run, kind)["intended_per_s"] for kind in ("pelton", "kafka", "raw")]
        self.assertEqual(rates, [500, 50, 500])

    def test_the_raw_program_runs_in_every_round_only_if_a_target_divides_by_it(self) -> None:
        for row, rounds in (("latency-synced", 3), ("tiered-read", 3), ("produce", 1), ("paced-steady", 1)):
            self.assertEqual(plan.rounds_of(ROWS[row], "raw", 3), rounds, row)

    def test_all_lifts_the_limits_on_slow_samples(self) -> None:
        for row, rounds in (("cold-catch-up", 0), ("handshakes", 1)):
            self.assertEqual(plan.rounds_of(ROWS[row], "kafka", 3), rounds)
            self.assertEqual(plan.rounds_of(ROWS[row], "kafka", 3, everything=True), 3)

    def test_overload_follows_all_rounds_of_the_other_rows(self) -> None:
        rows = [ROWS[name] for name in ("produce-128k", "overload", "consume")]
        settings = {"rounds": 2, "minutes": 60, "warm_up_gb": 0}
        run = runner.Runner(settings, ["pelton"], context.Context(None, quick=True), rows, {})
        with (
            contextlib.redirect_stdout(io.StringIO()),
            unittest.mock.patch.object(runner, "pair"),
            unittest.mock.patch.object(run, "_take", return_value={"mb_per_s": 1}) as take,
        ):
            run.run()
        names = [call.args[0].name for call in take.call_args_list if call.args[1] == "pelton"]
        self.assertEqual(names, ["consume", "consume", "produce-128k", "produce-128k", "overload", "overload"])

    def test_a_publication_takes_the_transports_in_adjacent_and_alternating_samples(self) -> None:
        plain, tls = "transport-produce-plaintext", "transport-produce-user-space"
        rows = [row for row in sections.choose([], publishing=True) if row.name in (plain, tls, "latency-pinned")]
        settings = {"rounds": 3, "own_rounds": True, "minutes": 60, "warm_up_gb": 0}
        with contextlib.redirect_stdout(io.StringIO()), unittest.mock.patch.object(runner, "pair"):
            run = runner.Runner(settings, ["kafka", "pelton"], context.Context(pathlib.Path(), quick=True), rows, {})
            with unittest.mock.patch.object(run, "_take", return_value={"mb_per_s": 1}) as take:
                run.run()
        names = [call.args[0].name for call in take.call_args_list if call.args[1] == "pelton"]
        self.assertEqual(names, ["latency-pinned"] * 3 + [plain, tls, tls, plain] * 4)
        self.assertEqual(len(run.samples[tls]["kafka"]), 3)

    def test_a_row_that_the_machine_cannot_run_is_skipped_with_its_reason(self) -> None:
        row = unittest.mock.Mock(own_brokers=True, has_raw=False, tls=False, once=False, warm_up_kinds=())
        row.name, row.sample.side_effect = "row", context.UnsupportedError("no loop devices")
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            run = runner.Runner({"rounds": 1, "minutes": 1}, ["pelton"], context.Context(None, quick=True), [row], {})
            run.run()
        self.assertIn("skipped: no loop devices", printed.getvalue())
        self.assertEqual((run.failures, run.samples["row"]["pelton"]), ([], []))


if __name__ == "__main__":
    unittest.main()
