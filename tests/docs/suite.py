"""Gives the cases of this folder to pytest."""

from tests.docs.cases import CASES, LONG_CASES
from tests.runner import cases


@cases.each_function("docs", CASES, long=LONG_CASES)
def test_case(case):
    case()
