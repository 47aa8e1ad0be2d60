"""group.initial.rebalance.delay.ms: the first members of a group wait for more, each new one prolongs it up to the
rebalance timeout."""

import select
import time

from tests.e2e.compare.group_members import Member, wait_for_members
from tests.e2e.compare.session import ENDLESS_MS

_DELAY_MS = 3000
OVERRIDES = {"group.initial.rebalance.delay.ms": _DELAY_MS, "group.min.session.timeout.ms": 1000,
             "offsets.topic.num.partitions": 1}


def _member(s, group, name, rebalance=ENDLESS_MS):
    return Member(s, group, name, session=ENDLESS_MS, rebalance=rebalance).take_id()


class _Timer:
    """A timer in the coordinator of all groups, so that a stalled machine delays it along with the timer under test.

    It is a rebalance that waits for an assigned member id to expire."""

    def __init__(self, s):
        self._s, self._leader = s, _member(s, "timer", "timer").send_join()
        self._finish()

    def _start(self, milliseconds):
        Member(self._s, "timer", "absent", session=milliseconds).take_id()
        self._leader.send_join()

    def _finish(self):
        self._leader.joined()
        self._leader.sync()

    def outlast_delay(self):
        self._start(_DELAY_MS + 100)
        self._finish()

    def expect_join_first(self, label, member, milliseconds, since, at_least):
        """The member's join must complete before a timer that starts now, but `at_least` seconds after `since`."""
        self._start(milliseconds)
        select.select([member.connection.socket, self._leader.connection.socket], [], [], 20)
        self._s.waited(label, since, at_least)
        state = self._s.main.call("DescribeGroups", 5, {"Groups": [member.group]})["Groups"][0]["GroupState"]
        assert state == "CompletingRebalance", f"{label}: the later timer expired first, and the group is {state}"
        self._finish()


def run(s):
    timer = _Timer(s)
    one = _alone(s, timer, "one", "the first one waited")
    one.sync([(one, b"all")])
    two = _member(s, one.group, "two").send_join()
    one.wait_for(27)
    one.send_join().wait_until_parked()
    timer.expect_join_first("no delay when the group has members", one, _DELAY_MS // 2, time.monotonic(), 0)
    one.joined("joined with two")
    two.joined("joined with one")
    one.leave()
    two.leave()
    _alone(s, timer, "after", "the empty group waits again")
    _prolonged(s, timer)
    _bounded(s, timer)


def _alone(s, timer, name, label):
    started = time.monotonic()
    member = _member(s, "delayed", name).send_join()
    wait_for_members(s, member.group, 1)
    timer.expect_join_first(label, member, _DELAY_MS + 1000, started, 2.7)
    member.joined("alone")
    return member


def _prolonged(s, timer):
    one, two = (_member(s, "delayed-two", name) for name in ("one", "two"))
    started = time.monotonic()
    one.send_join()
    wait_for_members(s, one.group, 1)
    two.send_join()
    timer.outlast_delay()
    timer.expect_join_first("prolonged once", one, _DELAY_MS + 1000, started, 5.1)
    one.joined("waited for two")
    two.joined("was waited for")


def _bounded(s, timer):
    """Not longer than the rebalance timeout."""
    one, two, three = (_member(s, "delayed-three", name, rebalance=5500) for name in ("one", "two", "three"))
    started = time.monotonic()
    one.send_join()
    wait_for_members(s, one.group, 1)
    two.send_join()
    timer.outlast_delay()
    three.send_join()  # The third member joins during the extension that the second one caused.
    timer.expect_join_first("the whole delay", one, _DELAY_MS + 1000, started, 4.9)
    for member in (one, two, three):
        member.joined("at the end")
