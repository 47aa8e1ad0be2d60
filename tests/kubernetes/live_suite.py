"""Gives the cases that start Compose and Kubernetes to pytest. `run --live` starts it inside the sandbox."""

import pytest

from tests.kubernetes import cluster_cases, compose_case, sandbox, second_day_case, values_case
from tests.runner import cases, deadline

pytestmark = pytest.mark.deadline(deadline.LONG_SECONDS)


@pytest.fixture(scope="session", autouse=True)
def furnished_sandbox():
    sandbox.check_machine()
    sandbox.furnish()


@cases.each_function(
    "deploy", [compose_case.compose, *cluster_cases.CASES, values_case.usual_values, second_day_case.second_day]
)
def test_case(case):
    case()
