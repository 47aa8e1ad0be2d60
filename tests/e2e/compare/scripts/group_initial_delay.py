"""group.initial.rebalance.delay.ms: the first members of a group wait for more, each new one prolongs it up to the
rebalance timeout."""

import time

from tests.e2e.compare.group_members import Member, wait_for_members

OVERRIDES = {"group.initial.rebalance.delay.ms": 3000}


def run(s):
    started = time.monotonic()
    one = Member(s, "delayed", "one")
    one.join("alone")
    s.waited("the first one waited", started, 2.7, 5.1)
    one.sync([(one, b"all")])
    two = Member(s, one.group, "two").take_id()
    started = time.monotonic()
    two.send_join()
    one.wait_for(27)
    one.send_join()
    one.joined("joined with two")
    two.joined("joined with one")
    s.waited("no delay when the group has members", started, 0, 2.4)
    one.leave()
    two.leave()
    started = time.monotonic()
    Member(s, one.group, "after").join("into the empty group")
    s.waited("the empty group waits again", started, 2.7, 5.1)
    _prolonged(s)
    _bounded(s)


def _prolonged(s):
    one, two = (Member(s, "delayed-two", name).take_id() for name in ("one", "two"))
    started = time.monotonic()
    one.send_join()
    wait_for_members(s, one.group, 1)
    two.send_join()
    one.joined("waited for two")
    two.joined("was waited for")
    s.waited("prolonged once", started, 5.1, 7.8)


def _bounded(s):
    """Not longer than the rebalance timeout."""
    one, two, three = (Member(s, "delayed-three", name, rebalance=5500).take_id() for name in ("one", "two", "three"))
    started = time.monotonic()
    one.send_join()
    wait_for_members(s, one.group, 1)
    two.send_join()
    time.sleep(3.3)  # The third member joins during the extension that the second one caused.
    three.send_join()
    for member in (one, two, three):
        member.joined("at the end")
    s.waited("the whole delay", started, 4.9, 7.6)
