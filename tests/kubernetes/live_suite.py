"""Gives the cases that start Compose and Kubernetes to pytest. `run --live` starts it inside the sandbox."""

import pytest

from tests.kubernetes import cluster_cases, compose_case, sandbox
from tests.runner import cases


@pytest.fixture(scope="session", autouse=True)
def furnished_sandbox():
    sandbox.check_machine()
    sandbox.furnish()


@cases.each_function("deploy", [compose_case.compose, *cluster_cases.CASES])
def test_case(case):
    case()
