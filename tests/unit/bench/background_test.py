"""Tests the timing and the targets of the section `background`."""

import itertools
import pathlib
import sys
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))

from bench.load.suite import background_overwrite, background_rows, background_work, goals, results, sections
from bench.load.suite.background_writes import Span, latencies_us, percentile


def reached(row: str, **kinds: dict[str, float]) -> list[bool]:
    summary = results.summarise({f"background-{row}": {kind: [sample] for kind, sample in kinds.items()}})
    return [verdict.reached for verdict in goals.judge(summary, sections.GOALS)]


def speeds(row: str, **kinds: float) -> list[bool]:
    return reached(row, **{kind: {"mb_per_s": speed} for kind, speed in kinds.items()})


class Targets(unittest.TestCase):
    def test_each_case_can_be_selected_alone(self) -> None:
        for first, second in itertools.permutations(background_rows.CASES, 2):
            self.assertFalse(first.name.startswith(second.name), first.name)

    def test_deletion_beside_few_writes_has_a_lower_limit(self) -> None:
        for row, limit in (("move-xfs-2", 70), ("deletion-xfs-2", 40)):
            self.assertEqual(speeds(row, pelton=limit, unpaced=100), [True])
            self.assertEqual(speeds(row, pelton=limit - 1, unpaced=100), [False])

    def test_a_move_at_a_limit_of_bytes_keeps_most_of_it(self) -> None:
        self.assertEqual(reached("limit-bytes-1000", pelton={"p99_us": 15_000, "mb_per_s": 82}), [True, True])
        self.assertEqual(reached("limit-bytes-1000", pelton={"p99_us": 15_001, "mb_per_s": 81}), [False, False])

    def test_half_of_the_speed_is_enough_beside_many_writes(self) -> None:
        for unpaced, expected in ((100, True), (101, False)):
            self.assertEqual(speeds("move-own-1000", pelton=50, unpaced=unpaced), [expected])

    def test_apache_kafka_excuses_a_delay_only_beside_many_writes(self) -> None:
        ours = {"p99_us": 12_000.0, "alone_p99_us": 1000.0}
        self.assertEqual(reached("move-own-1000", pelton=ours, kafka={"p99_us": 12_001}), [True])
        self.assertEqual(reached("move-own-1000", pelton=ours, kafka={"p99_us": 12_000}), [False])
        self.assertEqual(reached("move-own-2", pelton=ours, kafka={"p99_us": 12_001}), [False])

    def test_a_replica_must_join_only_if_it_does_with_pacing_off(self) -> None:
        for ours, unpaced, expected in ((1, 1, True), (0, 1, False), (0, 0, True)):
            found = reached("join-2", pelton={"joined": ours, "join_s": 1}, unpaced={"joined": unpaced, "join_s": 1})
            self.assertEqual(found, [expected])

    def test_compaction_must_not_keep_up_by_slowing_the_producer(self) -> None:
        unpaced = {"growth_mb_per_s": 0.0, "produced_mb_per_s": 50.0}
        for growth, rate, expected in ((1, 50, True), (30, 50, False), (1, 20, False)):
            ours = {"growth_mb_per_s": float(growth), "produced_mb_per_s": float(rate)}
            self.assertEqual(reached("overwrite-own", pelton=ours, unpaced=unpaced), [expected])


class Figures(unittest.TestCase):
    def test_only_the_writes_of_a_span_count(self) -> None:
        trace = [[1_000_000, 900], [1_500_000, 30], [2_000_000, 20], [2_500_000, 800]]
        self.assertEqual(latencies_us(trace, Span(1.2, 2.2)), [20, 30])
        self.assertEqual(latencies_us(trace, Span(1.45, 1.46)), [30])

    def test_the_p99_of_few_writes_is_the_longest(self) -> None:
        self.assertEqual([percentile(list(range(1, count + 1)), 99) for count in (1, 6, 200)], [1, 6, 198])

    def test_the_growth_ignores_the_rise_within_a_cycle(self) -> None:
        cycle_s = background_overwrite.CYCLE_S
        for left in (0, 1000):
            sizes = [((cycle + step / 10) * cycle_s, cycle * left + step) for cycle in range(4) for step in range(1, 9)]
            self.assertAlmostEqual(background_overwrite.growth_per_s(sizes, 4), left / cycle_s)

    def test_slow_work_is_cut_off_at_its_next_progress(self) -> None:
        work = unittest.mock.MagicMock(size=1000)
        work.finished.return_value, work.done_bytes.side_effect = False, [100, 100, 200, 300]
        with unittest.mock.patch.object(background_work, "make_durable") as make_durable:
            timing = background_work.timed(work, 0)
        make_durable.assert_called_once()
        self.assertEqual((timing.done_bytes, timing.figures()["cut_off"]), (200, 1))

    def test_the_final_sync_is_part_of_the_work(self) -> None:
        timing = background_work.Timing(Span(0, 1), Span(1, 4), 100_000_000, finished=True)
        self.assertEqual(timing.figures()["mb_per_s"], 25)


if __name__ == "__main__":
    unittest.main()
