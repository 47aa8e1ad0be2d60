"""Builds Pelton's image, and derives from it the substitutes for images that would come from a registry."""

import hashlib
import io
import json
import pathlib
import shutil
import tarfile

from tests.container.runtimes import image_archives
from tests.kubernetes.sandbox import call
from tests.support import cache, kafka_tools

PELTON = "pelton:latest"
RELEASED = "pelton:released"
PAUSE = "localhost/pause:latest"
CONTROLLER = "apache/kafka:4.4.0"
ARCHIVE = "images.tar"
_START_SCRIPT = pathlib.Path(__file__).with_name("start_controller.sh")
_FAST_START = "-XX:TieredStopAtLevel=1 -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote"
_MODULES = "java.se,jdk.crypto.ec,jdk.management,jdk.security.auth,jdk.unsupported"


def _build_controller_layer(folder):
    root = folder / "root"
    call("jlink", "--add-modules", _MODULES, "--output", root / "opt/java")
    call(root / "opt/java/bin/java", "-Xshare:dump")
    shutil.copytree(kafka_tools.libs(), root / "opt/kafka/libs")
    call("install", "-d", "-o", 1000, root / "opt/kafka/config")
    call("install", "-D", _START_SCRIPT, root / "etc/kafka/docker/run")
    call("tar", "-C", root, "-cf", folder / "layer.tar", "etc", "opt")
    shutil.rmtree(root)


def _add(archive, content, name=None):
    """Returns the name of the new member, which is its digest by default."""
    member = tarfile.TarInfo(name or hashlib.sha256(content).hexdigest())
    member.size = len(content)
    archive.addfile(member, io.BytesIO(content))
    return member.name


def _broker_layer(work, broker):
    call("install", "-D", "--strip", broker, work / "layer/usr/bin/pelton")
    call("tar", "-C", work / "layer", "-cf", work / "layer.tar", "usr")
    return (work / "layer.tar").read_bytes()


def build(work, released_broker=None):
    """Writes one Docker archive with the images. RELEASED is today's image with this broker."""
    sources = [_START_SCRIPT, _MODULES, str(kafka_tools.libs())]
    java_layer = cache.entry("controller-layer", sources, _build_controller_layer) / "layer.tar"
    _, built = image_archives(work / "image")
    with tarfile.open(built) as original, tarfile.open(work / ARCHIVE, "w") as archive:
        (manifest,) = json.load(original.extractfile("manifest.json"))
        base = json.load(original.extractfile(manifest["Config"]))
        layers = [_add(archive, original.extractfile(name).read()) for name in manifest["Layers"]]

        def image(tag, layers, config):
            rootfs = {"type": "layers", "diff_ids": [f"sha256:{layer}" for layer in layers]}
            content = json.dumps(base | {"config": config, "rootfs": rootfs, "history": []})
            return {"RepoTags": [tag], "Layers": layers, "Config": _add(archive, content.encode())}

        variables = ["PATH=/opt/java/bin:/usr/bin", f"JAVA_TOOL_OPTIONS={_FAST_START}"]
        controller = {"User": "appuser", "Cmd": ["/etc/kafka/docker/run"], "Env": variables}
        images = [
            image(PELTON, layers, base["config"]),
            image(PAUSE, layers, {"Cmd": ["/usr/bin/sleep", "86400"]}),
            image(CONTROLLER, [*layers, _add(archive, java_layer.read_bytes())], controller),
        ]
        if released_broker:
            layer = _add(archive, _broker_layer(work, released_broker))
            images.append(image(RELEASED, [*layers, layer], base["config"]))
        _add(archive, json.dumps(images).encode(), "manifest.json")
