"""Gets systems and packages of any Debian release from the mirrors that this machine's apt uses."""

import platform
import re
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from tests.support import cache, processes


def codename() -> str:
    return platform.freedesktop_os_release()["VERSION_CODENAME"]


def source(suite: str) -> str:
    """Returns the line of a sources.list for a suite such as trixie, trixie-security or trixie-backports."""
    kind = "-security" if suite.endswith("-security") else ""
    own = tuple(f"{name}{kind} main " for name in (codename(), "stable", "oldstable"))
    command = ["apt-get", "indextargets", "--no-release-info", "--format", "$(RELEASE) $(COMPONENT) $(SITE)"]
    for line in processes.run(command, timeout=60).stdout.splitlines():
        if line.startswith(own):
            site = line.split()[2]
            # Debian's cloud images name their mirrors in a file, which another root does not have.
            if site.startswith("mirror+file:"):
                site = re.findall(r"^\w+://\S+", Path(site.partition(":")[2]).read_text(), re.MULTILINE)[0]
            return f"deb {site} {suite} main"
    raise AssertionError(f"apt's configuration has no source for {own[0].strip()}")


def minimal_system(suite: str, packages: str) -> Path:
    """Returns the tar archive from the cache, and builds it at the first use. Building requires root."""

    def build(folder: Path) -> None:
        command = [cache.program("mmdebstrap", "mmdebstrap"), "--variant=minbase", f"--include={packages}"]
        cache.fetch([*command, suite, folder / "root.tar", source(suite)], folder, 1800)

    return Path(cache.entry(f"debian-{suite}", [packages], build), "root.tar")


def download(suite: str, architecture: str, requirements: Sequence[str]) -> Iterator[Path]:
    """Yields temporary files of packages and their dependencies. It needs no root and leaves apt's own state alone.

    A requirement has the syntax of a Depends field. A suite such as trixie-security includes its base release."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        state = Path(name)
        for part in ("lists/partial", "archives/partial", "empty"):
            (state / part).mkdir(parents=True)
        (state / "status").touch()
        (state / "sources.list").write_text("".join(f"{source(each)}\n" for each in {suite, suite.split("-")[0]}))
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
        preference = ["--target-release", suite] if suite.endswith("-backports") else []
        cache.fetch([*apt, "update", "--error-on=any"], state, 600)
        cache.fetch([*apt, "satisfy", "--download-only", *preference, *requirements], state, 1800)
        yield from sorted(state.glob("archives/*.deb"))


def unpack(suite: str, architecture: str, requirements: Sequence[str], folder: Path, only: str = "*") -> None:
    """Downloads packages with their dependencies, and unpacks those whose file names match `only`."""
    for archive in download(suite, architecture, requirements):
        if archive.match(f"{only}.deb"):
            processes.run(["dpkg-deb", "-x", archive, folder], timeout=600)
