"""A minimal Debian with a copy of this working tree in /pelton, and a user who may use sudo. It requires root.

As a program, it creates the root unless the folder exists, updates the copy, and runs a shell command there."""

import argparse
import filecmp
import os
import shutil
import socket
from pathlib import Path

from tests.support import processes
from tools.package import debian_archive

USER = "tester"
_AUTHORITIES = "usr/local/share/ca-certificates"


def private_folder() -> Path:
    """Returns a folder that only root can enter. USER may use sudo, and can have the id of a user of this machine."""
    folder = Path(processes.CACHE, "roots")
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    return folder


def create(root: Path, suite: str) -> None:
    archive = debian_archive.minimal_system(suite, "ca-certificates,git,sudo")
    (root / "var/cache/ccache").mkdir(parents=True)
    processes.run(["tar", "--numeric-owner", "-C", root, "-xf", archive], timeout=600)
    # A mirror of this machine may need its certificate authorities.
    shutil.copytree(f"/{_AUTHORITIES}", root / _AUTHORITIES, dirs_exist_ok=True)
    (root / "etc/hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n::1 localhost\n")
    (root / "etc/sudoers.d" / USER).write_text(f"{USER} ALL=(ALL) NOPASSWD: ALL\n")
    (root / "etc/dpkg/dpkg.cfg.d/no-sync").write_text("force-unsafe-io\n")  # The root can be created again.
    processes.run(["git", "init", "-q", root / "pelton"], timeout=60)
    processes.run(command(root, f"useradd --create-home {USER} && update-ca-certificates", "root"), timeout=600)


def copy_tree(root: Path, checkout: Path = processes.ROOT) -> None:
    """Copies the history and the files that differ, so that ninja rebuilds only what changed."""
    target = root / "pelton"
    processes.run(["chown", "-R", "0:0", target], timeout=600)  # Git refuses a repository of another user.
    wanted = _files(checkout)
    for name in _files(target) - wanted:
        (target / name).unlink()
    for name in wanted:
        source, copy = checkout / name, target / name
        if not copy.exists() or not filecmp.cmp(source, copy, shallow=False):
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, copy)
        shutil.copymode(source, copy)
    processes.run(["git", "-C", target, "fetch", "-q", "--update-shallow", checkout, "HEAD"], timeout=600)
    processes.run(["git", "-C", target, "reset", "-q", "FETCH_HEAD"], timeout=600)


def command(root: Path, script: str, user: str = USER) -> list[str]:
    """Returns the command that runs a shell script in the root. Killing it ends every process that it started."""
    _copy_network_settings(root)
    ccache = private_folder() / "ccache"
    ccache.mkdir(exist_ok=True)
    enter = Path(__file__).with_name("enter_root")
    return ["unshare", "--mount", "--pid", "--kill-child", str(enter), str(root), str(ccache), user, script]


def _copy_network_settings(root: Path) -> None:
    shutil.copy("/etc/resolv.conf", root / "etc")
    proxies = ((scheme, os.environ.get(f"{scheme}_proxy")) for scheme in ("http", "https"))
    settings = "".join(f'Acquire::{scheme}::Proxy "{proxy}";\n' for scheme, proxy in proxies if proxy)
    command = ["apt-config", "dump", "--no-empty", "Acquire::http::Proxy", "Acquire::https::Proxy"]
    (root / "etc/apt/apt.conf.d/proxy.conf").write_text(settings + processes.run(command, timeout=60).stdout)


def _files(checkout: Path) -> set[str]:
    listing = processes.run(["git", "-C", checkout, "ls-files", "-z", "-co", "--exclude-standard"], timeout=600)
    return {name for name in listing.stdout.split("\0") if (checkout / name).is_file()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--user", choices=[USER, "root"], default=USER)
    parser.add_argument("--suite", default="trixie")
    parser.add_argument("folder", type=Path)
    parser.add_argument("script", nargs="?", default="bash")
    options = parser.parse_args()
    root = options.folder.resolve()
    if not root.exists():
        create(root, options.suite)
    elif not (root / "home" / USER).is_dir():
        parser.error(f"{root} exists, but is not a root that this program created")
    copy_tree(root)
    os.execvp("unshare", command(root, options.script, options.user))


if __name__ == "__main__":
    main()
