"""Gives the cases that render the chart to pytest."""

from tests.kubernetes.chart_cases import CASES
from tests.runner import cases


@cases.each_function("chart", CASES)
def test_case(case):
    case()
