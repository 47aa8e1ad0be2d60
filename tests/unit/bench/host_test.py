"""Tests how the suite measures the host's disturbances, and when it repeats a round."""

import contextlib
import io
import pathlib
import tempfile
import unittest
import unittest.mock

from bench.load.report import tables
from bench.load.suite import context, host, machine, results, runner
from bench.load.suite.case import Case

QUIET, STOLEN, FROZEN = {"stolen_cores": 0}, {"stolen_cores": 1000}, {"frozen_share": 0.021}


class Writeback(unittest.TestCase):
    def setUp(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(unittest.mock.patch.object(machine, "_VM", folder))
        self.tuned = {"dirty_expire_centisecs": "60000", "dirty_writeback_centisecs": "0", "dirty_ratio": "80"}
        for name, value in (machine.DEFAULT_WRITEBACK | self.tuned).items():
            (folder / name).write_text(f"{value}\n")

    def test_a_run_has_the_defaults_and_restores_the_values_of_the_host(self) -> None:
        seen = []
        with self.assertRaises(SystemExit), machine.default_writeback():
            seen.append(machine.tuning(machine.writeback()))
            raise SystemExit
        self.assertEqual([*seen, machine.tuning(machine.writeback())], [{}, self.tuned])

    def test_a_run_without_the_right_names_the_value(self) -> None:
        refusal = unittest.mock.patch.object(pathlib.Path, "write_text", side_effect=PermissionError)
        with refusal, contextlib.redirect_stdout(io.StringIO()) as output, machine.default_writeback():
            self.assertIn("vm.dirty_expire_centisecs=60000", output.getvalue())


class Cores(unittest.TestCase):
    def test_the_rest_is_what_all_other_processes_used(self) -> None:
        with (
            unittest.mock.patch.object(host, "time", **{"monotonic.side_effect": [100, 110]}),
            unittest.mock.patch.object(
                host, "_cpu_seconds_by_process", side_effect=[{1: 1, 2: 5}, {1: 8.5, 2: 7, 3: 0.5}]
            ),
        ):
            self.assertEqual(host.observe_cores(10, iter([1, 8.5]).__next__), {"cores": 0.75, "other_cores": 0.25})

    def test_a_shortage_of_either_broker_marks_the_row(self) -> None:
        for kind in ("pelton", "kafka", "raw"):
            for cores, other, is_short in ((1, 0.5, False), (1.1, 0, True), (0.8, 0.8, True)):
                samples = {"row": {kind: [{"cores": cores, "other_cores": other}]}}
                document = {"samples": samples, "summary": results.summarise(samples), "machine": {"cores": 2}}
                mark = " (limit: the machine)" if is_short and kind != "raw" else ""
                self.assertEqual(tables.limits(document, "row"), mark)


class Repeats(unittest.TestCase):
    def take(
        self,
        *figures: dict[str, float],
        rounds: int = 1,
        repeats: int = runner.MAX_REPEATS,
        has_raw: bool = False,
        is_repeated: bool = True,
    ) -> dict:
        """The host has these figures in the successive samples, whose result is their number. Returns a document."""
        self.taken = []

        def sample(run: context.Context, kind: str) -> dict[str, float]:
            self.taken.append((kind, run.round))
            return {"p99_us": len(self.taken)}

        case = Case("paced-steady", "", ("kafka", "pelton", *["raw"] * has_raw), sample, is_repeated=is_repeated)
        settings = {"all": True, "rounds": rounds, "minutes": 1, "repeats": repeats}
        with (
            contextlib.redirect_stdout(io.StringIO()),
            unittest.mock.patch.object(host, "figures", side_effect=figures),
        ):
            run = runner.Runner(settings, ["kafka", "pelton"], context.Context(None, quick=True), [case], {})
            run.run()
        self.assertEqual((run.failures, len(self.taken)), ([], len(figures)))
        self.kept = {kind: [each["p99_us"] for each in taken] for kind, taken in run.samples[case.name].items()}
        summary = results.summarise(run.samples)
        return {"samples": run.samples, "summary": summary, "settings": settings, "machine": {"cores": 2}}

    def test_a_disturbance_of_either_broker_repeats_the_round_for_both(self) -> None:
        for first in ((STOLEN, QUIET), (QUIET, STOLEN), (FROZEN, QUIET), (QUIET, FROZEN)):
            document = self.take(*first, QUIET, QUIET)
            self.assertEqual(self.kept, {"kafka": [3], "pelton": [4]})
            self.assertEqual(tables.case_label(document, "paced-steady", "x"), "x")

    def test_a_repeat_has_its_own_topics_and_the_order_of_its_round(self) -> None:
        document = self.take(QUIET, QUIET, STOLEN, QUIET, QUIET, QUIET, rounds=2)
        self.assertEqual(self.taken[2:], [("pelton", 1), ("kafka", 1), ("pelton", 3), ("kafka", 3)])
        self.assertIn("Rounds that were repeated because of the host: 1 of 2. Repeats: 1.", tables.repeats(document))

    def test_the_third_attempt_counts_and_the_host_is_named_as_the_limit(self) -> None:
        document = self.take(*[QUIET, FROZEN] * 4, rounds=2)
        self.assertEqual(self.kept, {"kafka": [5, 8], "pelton": [6, 7]})
        self.assertEqual(tables.case_label(document, "paced-steady", "x"), "x (limit: the host)")
        self.assertIn("1 of 2. Repeats: 2.", tables.repeats(document))

    def test_a_limit_of_the_raw_program_does_not_end_the_repeats_of_the_brokers(self) -> None:
        only_raw = (QUIET, QUIET, STOLEN)
        self.take(*only_raw * 3, QUIET, FROZEN, STOLEN, *only_raw, rounds=2, has_raw=True)
        self.assertEqual(self.kept, {"kafka": [7, 14], "pelton": [8, 13], "raw": [9, 15]})

    def test_a_case_without_repeats_is_still_marked(self) -> None:
        document = self.take(STOLEN, QUIET, is_repeated=False)
        self.assertEqual(tables.case_label(document, "paced-steady", "x"), "x (limit: the host)")

    def test_a_quick_run_repeats_nothing(self) -> None:
        self.assertIn("No round was repeated", tables.repeats(self.take(STOLEN, STOLEN, repeats=0)))

    def test_the_limit_of_steal_time_is_a_share_of_the_cores(self) -> None:
        for stolen, cores, expected in ((0.1, 2, False), (0.11, 2, True), (0.11, 8, False)):
            self.assertEqual(host.is_disturbed({"stolen_cores": stolen, "p99_us": 1e9}, cores), expected)


class Figures(unittest.TestCase):
    def test_only_the_last_measurement_counts(self) -> None:
        readings = [host._Reading(*each) for each in ((0, 0, 0), (10, 5, 5), (12, 6, 5.5), (20, 9, 9))]
        with unittest.mock.patch.object(host, "_read", side_effect=readings):
            host.begin()
            host.begin()
            host.end()
            self.assertEqual(host.figures(), {"stolen_cores": 0.5, "frozen_share": 0.25})

    def test_a_probe_without_real_time_scheduling_leaves_only_the_steal_time(self) -> None:
        with host.watching_freezes(pathlib.Path("/bin/true")):
            host.begin()
            self.assertEqual(list(host.figures()), ["stolen_cores"])


class Sites(unittest.TestCase):
    def test_a_shared_site_starts_once_and_the_others_stop_before_the_next_case(self) -> None:
        events = []

        def shared(_context: context.Context, _folder: pathlib.Path, held: contextlib.ExitStack) -> None:
            events.append("start shared")
            held.callback(events.append, "stop shared")

        def own(run: context.Context, _folder: pathlib.Path, held: contextlib.ExitStack) -> None:
            run.site(shared)
            events.append("start own")
            held.callback(events.append, "stop own")

        def sample(run: context.Context, _kind: str) -> dict[str, float]:
            run.site(own)
            return {"mb_per_s": 1}

        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cases = [Case(name, "", ("pelton",), sample, shares=(shared,)) for name in "ab"]
        with contextlib.redirect_stdout(io.StringIO()):
            runner.Runner({"rounds": 2, "minutes": 1}, ["pelton"], context.Context(folder, True), cases, {}).run()
        self.assertEqual(events, ["start shared", *["start own", "stop own"] * 2, "stop shared"])
        self.assertEqual(list(folder.iterdir()), [])
