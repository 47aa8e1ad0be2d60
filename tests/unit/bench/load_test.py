"""Tests of the load suite's parsers and verdicts: python3 -m unittest tests/unit/bench/load_test.py"""

import contextlib
import io
import pathlib
import sys
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.report import comparison  # noqa: E402
from bench.load.suite import context, goals, host, measure, progress, results, runner, sections  # noqa: E402
from tests.support import kernel_trace  # noqa: E402

PRODUCER = """\
5001 records sent, 1000.2 records/sec (0.98 MB/sec), 12.3 ms avg latency, 400.0 ms max latency.
10000 records sent, 52631.578947 records/sec (51.40 MB/sec), 180.25 ms avg latency, \
379.00 ms max latency, 184 ms 50th, 331 ms 95th, 351 ms 99th, 375 ms 99.9th.
"""
CONSUMER = """\
start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, \
rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec
2026-11-30 10:00:00:000, 2026-11-30 10:00:01:000, 976.5625, 976.5625, 1000000, 1000000.0, 200, 800, \
1220.7, 1250000.0
"""


class Parsers(unittest.TestCase):
    def test_only_the_final_line_of_a_producer_counts(self):
        self.assertEqual(measure.producer_lines(PRODUCER), [(10000, 51.40, 180.25, 184)])

    def test_a_long_call_is_told_from_a_sleep_in_one(self):
        events = [(1.000, "sched_switch: prev_pid=7 prev_state=S ==>"), (1.100, "sched_waking: pid=7"),  # in its ring
                  (2.000, "sys_enter: NR 40"), (2.001, "sched_switch: prev_pid=7 prev_state=R+ ==>"),
                  (2.030, "sys_exit: NR 40 = 1"),
                  (3.000, "sys_enter: NR 296"), (3.001, "sched_switch: prev_pid=7 prev_state=D ==>"),
                  (3.003, "sched_waking: pid=7"), (3.005, "sched_switch: prev_pid=7 prev_state=D ==>"),
                  (3.006, "sched_waking: pid=7"), (3.010, "sys_exit: NR 296 = 1")]
        longest, slept = kernel_trace.longest_call(f"shard-0-7 [000] ..... {at:.6f}: {what}" for at, what in events)
        self.assertEqual((round(longest, 3), round(slept, 3)), (30, 3))

    def test_no_summary_is_an_error(self):
        with self.assertRaises(AssertionError):
            measure.producer_lines(PRODUCER.splitlines()[0])

    def test_consumer_columns(self):
        columns = measure.consumer_columns(CONSUMER)
        self.assertEqual(columns["MB.sec"], "976.5625")
        self.assertEqual(columns["fetch.MB.sec"], "1220.7")
        with self.assertRaises(AssertionError):
            measure.consumer_columns(CONSUMER.splitlines()[0])

    def test_strace_table(self):
        table = "syscall  calls\n-------- ------\npwritev     10\nsendto   2\n-------- ------\ntotal 12\n"
        self.assertEqual(measure.strace_counts(table), {"pwritev": 10, "sendto": 2})


def summaries(ours, kafka, raw=None):
    return results.summarise({"consume": {"pelton": ours, "kafka": kafka, "raw": raw or []}})


def cpu(*values):
    return [{"cpu_s_per_gb": value} for value in values]


class Verdicts(unittest.TestCase):
    def test_minimum_for_cpu_median_for_the_rest(self):
        summary = summaries(cpu(3, 1, 2), cpu(9, 8, 10))
        self.assertEqual(results.value(summary, "consume", "pelton", "cpu_s_per_gb"), 1)
        summary = results.summarise({"start-1000": {"pelton": [
            {"start_ms": 30}, {"start_ms": 10}, {"start_ms": 20}]}})
        self.assertEqual(results.value(summary, "start-1000", "pelton", "start_ms"), 20)

    def test_one_round_that_breaks_a_bound_misses_the_goal(self):
        rounds = [{"rss_mib_max": mib} for mib in (50, 97, 50)]
        verdicts = goals.judge(results.summarise({"overload": {"pelton": rounds}}))
        self.assertEqual([verdict.reached for verdict in verdicts], [False])

    def test_a_target_is_uncertain_if_its_rounds_disagree(self):
        def outcome(samples):
            summary = results.summarise(samples)
            [goal] = [each for each in goals.GOALS if each.judge(summary)]
            return goals.outcome(goal, results.single_rounds(summary))

        for ours, expected in (((1, 2, 4), "reached"), ((2, 3, 5), "**missed**"), ((1,), "1 round"),
                               ((1, 3, 5), "uncertain: reached in 1 of 3 rounds")):
            self.assertEqual(outcome({"consume": {"pelton": cpu(*ours), "kafka": cpu(4, 8, 16)}}), expected)
        worst_cases = [{"rss_mib_max": mib} for mib in (50, 97, 50)]
        self.assertEqual(outcome({"overload": {"pelton": worst_cases}}), "**missed**")

    def test_ratio_at_its_limit_and_beyond(self):
        for ours, expected in ((2.0, True), (2.1, False)):
            self.assertEqual([verdict.reached for verdict in goals.judge(summaries(cpu(ours), cpu(8.0)))], [expected])

    def test_a_figure_near_its_limit_is_not_rounded_to_it(self):
        for ours, expected in ((2.0, "0.25 times"), (2.001, "0.2501 times"), (1.999, "0.2499 times")):
            self.assertEqual([verdict.measured for verdict in goals.judge(summaries(cpu(ours), cpu(8.0)))], [expected])
        self.assertEqual(goals.beside_limit(0.3334, 1 / 3), "0.3334")

    def test_what_was_not_measured_gets_no_verdict(self):
        self.assertEqual(goals.judge(summaries(cpu(1), [])), [])
        self.assertEqual(goals.judge({}), [])

    def test_absolute_limit(self):
        over, under = ([verdict.reached for verdict in goals.judge(results.summarise(
            {"start-1000": {"pelton": [{"start_ms": value}]}}))] for value in (100.5, 100.0))
        self.assertEqual((over, under), ([False], [True]))


class Summaries(unittest.TestCase):
    def test_curves_and_metrics_that_a_round_lacks_are_no_numbers_to_compare(self):
        taken = [{"mb_per_s": 1.0, "curve_us": [[50, 1]], "extra": 3}, {"mb_per_s": 3.0, "curve_us": [[50, 2]]}]
        found = results.summarise({"row": {"pelton": taken, "kafka": []}})["row"]
        self.assertEqual(found, {"pelton": {"mb_per_s": {"min": 1.0, "median": 2.0, "max": 3.0, "values": [1.0, 3.0]}}})


class Choice(unittest.TestCase):
    def names(self, *wanted):
        return [row.name for row in sections.choose(wanted)]

    def test_a_whole_name_is_that_row_alone_even_if_a_section_has_it(self):
        self.assertEqual(self.names("consume"), ["consume"])
        self.assertEqual(self.names("latency"), ["latency"])
        self.assertIn("latency-80", self.names("latency/"))

    def test_a_beginning_and_a_section(self):
        self.assertEqual(self.names("consume-"), ["consume-64k-buffer", "consume-tls"])
        self.assertIn("session-1000", self.names("partitions"))

    def test_what_is_extra_has_to_be_asked_for_unless_a_goal_needs_it(self):
        self.assertNotIn("calls-produce-16k", self.names())
        self.assertIn("overload", self.names())
        self.assertIn("calls-produce-16k", self.names("calls"))

    def test_every_goal_is_about_a_row(self):
        known = {row.name for row in sections.choose([], everything=True)} | {goals.IN_GUEST}
        self.assertEqual({goal.row for goal in sections.GOALS} - known, set())


class Sizes(unittest.TestCase):
    def test_no_scale_takes_a_warm_up_away(self):
        self.assertEqual(context.Context(None, quick=False, scale=0.3).size(3, 1), 1)

    def test_a_count_that_a_case_names_does_not_shrink_with_the_scale(self):
        run = context.Context(None, quick=False, scale=0.1)
        self.assertEqual((run.size(100, 5), run.named(10_000, 2000, "connections"), run.fewer), (10, 10_000, []))

    def test_a_quick_run_says_what_it_had_less_of(self):
        run = context.Context(None, quick=True)
        self.assertEqual((run.named(10_000, 2000, "connections"), run.fewer), (2000, ["2,000 connections"]))

    def test_an_unknown_name_is_an_error(self):
        with self.assertRaises(KeyError):
            sections.choose(["prodcue"])


class FakeRow:
    own_brokers, has_raw = True, True

    def __init__(self, name, fails=()):
        self.name, self.fails, self.order = name, fails, []

    def sample(self, _, kind):
        self.order.append(kind)
        if kind in self.fails:
            raise AssertionError("as told")
        return {"mb_per_s": 1.0}

    def raw_sample(self, context):
        return self.sample(context, "raw")


class Order(unittest.TestCase):
    def run_rows(self, *rows, minutes=1.0, earlier=None, **more):
        settings = {"rounds": 2, "minutes": minutes, "warm_up_gb": 0, "all": True} | more
        self.enterContext(unittest.mock.patch.object(host, "figures", return_value={}))
        waits = unittest.mock.patch.object(context.quiet_disk, "await_quiet", return_value=2.5)
        with contextlib.redirect_stdout(io.StringIO()), waits as self.waits:
            run = runner.Runner(settings, ["kafka", "pelton"], context.Context(None, False), rows, earlier or {})
            run.run()
        return run

    def test_brokers_take_turns_and_the_first_changes(self):
        row = FakeRow("one")
        self.run_rows(row)
        self.assertEqual(row.order, ["kafka", "pelton", "raw", "pelton", "kafka", "raw"])
        self.assertEqual(self.waits.call_count, len(row.order))

    def test_a_load_is_measured_only_after_the_clients_compiler_has_settled(self):
        row, shares = FakeRow("one"), iter([0.9, 0.4, 0.05, 0.02, 0.01])
        row.warm_up_kinds, row.has_kafka, row.has_raw = ("pelton",), False, False
        row.sample = lambda run, _: {"client_jit_share": next(shares), "topic": run.round}
        self.assertEqual(self.run_rows(row).samples["one"]["pelton"],
                         [{"client_jit_share": share, "topic": number, "round": number, "repeats": 0}
                          for number, share in enumerate((0.02, 0.01))])

    def test_a_failed_sample_is_told_and_the_rest_goes_on(self):
        run = self.run_rows(FakeRow("one", fails=["kafka"]), FakeRow("two"))
        self.assertEqual(len(run.failures), 2)
        taken = [{"mb_per_s": 1.0, "round": number, "repeats": 0} for number in range(2)]
        self.assertEqual(run.samples["one"], {"kafka": [], "pelton": taken, "raw": taken})
        self.assertEqual(len(run.samples["two"]["kafka"]), 2)

    def test_nothing_begins_when_the_time_is_over(self):
        row = FakeRow("one")
        run = self.run_rows(row, minutes=-1)
        self.assertEqual((row.order, len(run.failures)), ([], 6))

    def test_what_would_end_after_the_time_does_not_begin(self):
        row = FakeRow("one")
        self.run_rows(row, earlier={"one kafka": 90})
        self.assertEqual(row.order, ["pelton", "raw", "pelton", "raw"])

    def test_what_a_goal_needs_comes_first_and_round_by_round(self):
        taken = []
        rows = [FakeRow(name) for name in ("extra", "produce", "consume")]
        for row in rows:
            row.order = taken
            row.sample = lambda _, kind, name=row.name: taken.append(name) or {"mb_per_s": 1.0}
        self.run_rows(*rows)
        self.assertEqual(taken, (["produce"] * 3 + ["consume"] * 3) * 2 + ["extra"] * 6)


class TimeLeft(unittest.TestCase):
    def test_known_samples_by_their_own_time_others_by_the_mean(self):
        plan = [("a", "kafka"), ("a", "pelton"), ("b", "raw")]
        shown = []
        run = progress.Progress(plan, {"a kafka": 10, "a pelton": 20}, show=shown.append)
        self.assertEqual(run.seconds_left(), 45)
        run.begin()
        run.done("a", "kafka", "")
        self.assertEqual(run.seconds_left(), 30)
        self.assertIn("1/3", shown[0])

    def test_no_more_is_left_than_the_run_may_take(self):
        run = progress.Progress([("a", "kafka")], {"a kafka": 500}, limit=60)
        self.assertLessEqual(run.seconds_left(), 60)


class Comparison(unittest.TestCase):
    @staticmethod
    def file(values, kernel="6.1"):
        return {"machine": {"date": "today", "pelton": "1", "kernel": kernel},
                "settings": {"quick": 0, "scale": 1, "warm_up_gb": 2},
                "summary": summaries(cpu(*values), [])}

    def test_only_what_lies_beyond_the_spread(self):
        same = comparison.lines(self.file([1, 2]), self.file([1.5, 3]))
        self.assertIn("No difference", same[-1])
        worse = comparison.lines(self.file([1, 2]), self.file([3, 4]))
        self.assertIn("| 1 | 3 | 3.00 | worse |", worse[-1])

    def test_a_single_round_is_neither_better_nor_worse(self):
        self.assertIn("| 1 | 3 | 3.00 | 1 round |", comparison.lines(self.file([1]), self.file([3, 4]))[-1])

    def test_another_kernel_is_told(self):
        self.assertIn("Differs: kernel: 6.1 / 6.18", comparison.lines(self.file([1]), self.file([1], "6.18")))


if __name__ == "__main__":
    unittest.main()
