"""Gives the cases of this folder to pytest."""

from tests.platforms.cases import CASES
from tests.runner import cases


@cases.each_function("platforms", CASES)
def test_case(case):
    case()
