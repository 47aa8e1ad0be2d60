"""A minimal Debian 13 with a copy of this working tree in /pelton, and a user who may use sudo. It requires root.

As a program, it creates the root unless the folder exists, updates the copy, and runs a shell command there."""

import argparse
import filecmp
import os
import pathlib
import shutil
import socket

from tests.package import base_system
from tests.support import processes

USER = "tester"
_AUTHORITIES = "usr/local/share/ca-certificates"


def create(root):
    archive = base_system.minimal("trixie", "ca-certificates,git,sudo")
    (root / "var/cache/ccache").mkdir(parents=True)
    processes.run(["tar", "--numeric-owner", "-C", root, "-xf", archive], timeout=600)
    # The root shares this machine's network, so it needs the same name servers and certificate authorities.
    shutil.copy("/etc/resolv.conf", root / "etc")
    shutil.copytree(f"/{_AUTHORITIES}", root / _AUTHORITIES, dirs_exist_ok=True)
    (root / "etc/hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n::1 localhost\n")
    (root / "etc/sudoers.d" / USER).write_text(f"{USER} ALL=(ALL) NOPASSWD: ALL\n")
    processes.run(["git", "init", "-q", root / "pelton"], timeout=60)
    processes.run(command(root, f"useradd --create-home {USER} && update-ca-certificates", "root"), timeout=600)


def copy_tree(root):
    """Copies the history and the files that differ, so that ninja rebuilds only what changed."""
    target = root / "pelton"
    processes.run(["chown", "-R", "0:0", target], timeout=600)  # Git refuses a repository of another user.
    wanted = _files(processes.ROOT)
    for name in _files(target) - wanted:
        (target / name).unlink()
    for name in wanted:
        source, copy = processes.ROOT / name, target / name
        if not copy.exists() or not filecmp.cmp(source, copy, shallow=False):
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, copy)
        shutil.copymode(source, copy)
    processes.run(["git", "-C", target, "fetch", "-q", "--update-shallow", processes.ROOT, "HEAD"], timeout=600)
    processes.run(["git", "-C", target, "reset", "-q", "FETCH_HEAD"], timeout=600)


def command(root, script, user=USER):
    """Returns the command that runs a shell script in the root. Killing it ends every process that it started."""
    ccache = processes.CACHE / "ccache-debian13"
    ccache.mkdir(exist_ok=True)
    enter = pathlib.Path(__file__).with_name("enter_root")
    return ["unshare", "--mount", "--pid", "--kill-child", enter, root, ccache, user, script]


def _files(checkout):
    listing = processes.run(["git", "-C", checkout, "ls-files", "-z", "-co", "--exclude-standard"], timeout=600)
    return {name for name in listing.stdout.split("\0") if (checkout / name).is_file()}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--user", choices=[USER, "root"], default=USER)
    parser.add_argument("folder", type=pathlib.Path)
    parser.add_argument("script", nargs="?", default="bash")
    options = parser.parse_args()
    root = options.folder.resolve()
    if not root.exists():
        create(root)
    elif not (root / "home" / USER).is_dir():
        parser.error(f"{root} exists, but is not a root that this program created")
    copy_tree(root)
    os.execvp("unshare", command(root, options.script, options.user))


if __name__ == "__main__":
    main()
