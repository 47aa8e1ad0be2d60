"""Gives the cases that render the chart or run its scripts to pytest."""

from tests.kubernetes import chart_cases, script_cases
from tests.runner import cases


@cases.each_function("chart", chart_cases.CASES + script_cases.CASES)
def test_case(case):
    case()
