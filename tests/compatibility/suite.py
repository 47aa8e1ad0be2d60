"""Gives the cases of this folder to pytest."""

from tests.compatibility.cases import LONG_GOING_BACK, all_cases
from tests.runner import cases

_CASES = all_cases()
# A restored controller repeats the whole test of a cluster, and first waits for the session of a broker.
_RESTORES = [case for name, case in _CASES.items() if name.endswith(".cluster.restore")]


@cases.each(_CASES, long=_RESTORES + LONG_GOING_BACK)
def test_case(case, work_dir):
    case(work_dir)
