"""Gives the cases of this folder to pytest."""

from tests.compatibility.cases import all_cases
from tests.runner import cases


@cases.each(all_cases())
def test_case(case, work_dir):
    case(work_dir)
