"""Unpacks packages of another Debian release or architecture, without root and without changing apt's own state."""

import pathlib
import tempfile

from tests.package import base_system
from tests.support import cache, processes


def unpack(suite, architecture, requirements, folder, only="*"):
    """Downloads packages with their dependencies, and unpacks the archives whose names match `only`.

    A requirement has the syntax of a Depends field."""
    with tempfile.TemporaryDirectory(dir=folder) as name:
        state = pathlib.Path(name)
        for part in ("lists/partial", "archives/partial", "empty"):
            (state / part).mkdir(parents=True)
        (state / "status").touch()
        suites = sorted({suite, suite.removesuffix("-backports")})
        (state / "sources.list").write_text("".join(f"deb {base_system.mirror()} {each} main\n" for each in suites))
        # This file is read after the machine's settings, so proxies still apply but hooks do not.
        (state / "apt.conf").write_text(f"""
            #clear APT::Architectures;
            #clear APT::Default-Release;
            #clear APT::Update;
            APT {{ Architecture "{architecture}"; Install-Recommends "false"; }};
            Acquire::Languages "none";
            Dir::Cache "{state}";
            Dir::State "{state}";
            Dir::State::status "{state}/status";
            Dir::Etc {{ sourcelist "{state}/sources.list"; sourceparts "{state}/empty"; }};
        """)
        apt = ["apt-get", "-qq", "--config-file", state / "apt.conf"]
        cache.fetch([*apt, "update", "--error-on=any"], state, 600)
        cache.fetch([*apt, "satisfy", "--download-only", "--target-release", suite, *requirements], state, 1800)
        for archive in sorted(state.glob(f"archives/{only}.deb")):
            processes.run(["dpkg-deb", "-x", archive, folder], timeout=600)
