"""Gives the cases of this folder to pytest."""

import os
import tempfile
from pathlib import Path

import pytest

from tests.platforms import release_cases
from tests.platforms.cases import BUILD_SECONDS, CASES
from tests.runner import cases, deadline
from tests.support import processes, release_files

pytestmark = pytest.mark.deadline(BUILD_SECONDS + deadline.LONG_SECONDS)


@pytest.fixture(scope="session")
def release():
    """Builds a release, unless the environment names the folder of one."""
    with tempfile.TemporaryDirectory(prefix="pelton-release-", dir="/var/tmp") as folder:
        if not os.environ.get(release_files.VARIABLE):
            processes.run([processes.ROOT / "tools/release", folder], timeout=BUILD_SECONDS)
            os.environ[release_files.VARIABLE] = folder
        yield


@cases.each_function("platforms", CASES)
def test_case(case):
    case()


@pytest.mark.usefixtures("release")
@cases.each_function("release", release_cases.CASES)
def test_case_of_release(case):
    with tempfile.TemporaryDirectory(prefix="pelton-", dir="/var/tmp") as work:
        case(Path(work))
