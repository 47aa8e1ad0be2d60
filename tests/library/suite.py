"""Gives the cases of this folder to pytest."""

import pytest

from tests.library.cases import DEFAULT, LONG, Installation
from tests.runner import cases


@pytest.fixture(scope="session")
def installation(lane_dir):
    return Installation(lane_dir / "installed")


@cases.each_function("library", DEFAULT + LONG, long=LONG)
def test_case(case, installation, work_dir):
    case(installation, work_dir)
