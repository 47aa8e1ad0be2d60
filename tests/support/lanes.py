"""Runs test jobs in parallel lanes.

A lane is a forked process that takes the next job from a common queue whenever it is free. Lanes are processes rather
than threads because cases change process-wide limits, and because a child process dies with the thread that started it.
"""

import argparse
import multiprocessing
import multiprocessing.connection
import os
import sys

from tests.support import processes

# Cases spend about half of their time waiting. Beyond 8 lanes, the longest job determines the duration of a run.
_DEFAULT_COUNT = min(2 * len(os.sched_getaffinity(0)), 8)


class LaneDied(Exception):
    """A lane ended abnormally, so the results of the run are incomplete."""


def add_argument(parser):
    parser.add_argument(
        "--lanes",
        type=_lane_count,
        default=_DEFAULT_COUNT,
        metavar="n",
        help="number of processes that run tests in parallel (default: %(default)s)",
    )


def _lane_count(text):
    if int(text) < 1:
        raise argparse.ArgumentTypeError("at least 1 lane is required")
    return int(text)


def run(jobs, count, work):
    """Starts the jobs in list order in up to `count` lanes, and yields their results as they arrive.

    Each lane calls the generator function work(lane_number, jobs_of_the_lane) once, so `work` can keep state such as a
    broker from one job to the next. Results must be picklable. Only the caller should print them, so that the output of
    two jobs never interleaves. If a lane dies, the other lanes finish the queue and then LaneDied is raised.
    """
    if count == 1:
        yield from work(1, iter(jobs))
        return
    forking = multiprocessing.get_context("fork")
    next_index = forking.Value("i", 0)
    running, deaths = {}, []
    sys.stdout.flush()
    for number in range(1, min(count, len(jobs)) + 1):
        receiver, sender = forking.Pipe(duplex=False)
        lane = forking.Process(
            target=_send_all, args=(work(number, _claim(jobs, next_index)), sender), name=f"lane {number}", daemon=True
        )
        lane.start()
        sender.close()
        running[receiver] = lane
    while running:
        for receiver in multiprocessing.connection.wait(running):
            try:
                result = receiver.recv()
            except EOFError:
                lane = running.pop(receiver)
                lane.join()
                if lane.exitcode != 0:
                    deaths.append(f"{lane.name} exited with status {lane.exitcode}")
            else:
                yield result
    if deaths:
        raise LaneDied(", ".join(deaths))


def _claim(jobs, next_index):
    """Yields the jobs that no other lane has taken."""
    while True:
        with next_index.get_lock():
            index = next_index.value
            next_index.value += 1
        if index >= len(jobs):
            return
        yield jobs[index]


def _send_all(results, sender):
    processes.die_with_parent()
    for result in results:
        sender.send(result)
