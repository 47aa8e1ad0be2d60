"""Installs Helm, Compose, Kubernetes and its container runtime into the test cache, and nowhere else."""

import shutil

from tests.e2e.case import Skip
from tests.support import cache, processes


def _conda(name, *packages):
    def build(folder):
        if not shutil.which("micromamba"):
            raise Skip(f"{name} comes from conda-forge, and micromamba is not installed")
        command = ["micromamba", "create", "--quiet", "--yes", "--override-channels", "--channel", "conda-forge"]
        cache.fetch([*command, "--prefix", folder / "files", *packages], folder, 1800)

    return cache.entry(name, packages, build) / "files"


def helm():
    return _conda("helm", "kubernetes-helm=4") / "bin/helm"


def orchestrators():
    kubernetes = [f"kubernetes-{part}=1.34" for part in ("server", "node", "client")]
    return _conda("kubernetes", *kubernetes, "etcd", "coredns", "docker-compose")


def runtimes():
    """Only unpacks the packages, because installing them would add a service and change Podman's default network."""
    packages = ("containerd", "containernetworking-plugins", "netavark", "aardvark-dns")

    def build(folder):
        cache.fetch(["apt-get", "update", "-qq"], folder, 600)
        cache.fetch(["apt-get", "download", "-qq", "-o", "APT::Sandbox::User=root", *packages], folder, 600)
        for archive in folder.glob("*.deb"):
            processes.run(["dpkg-deb", "--extract", archive, folder], timeout=600)
            archive.unlink()

    return cache.entry("container-runtimes", packages, build) / "usr"
