"""Aiven's tiered storage plug-in for Apache Kafka, with its file system backend."""

import functools
import pathlib

from tests.support import cache, java_clients, kafka_tools, processes, tiered

VERSION = "1.0.0"
PACKAGE = "io.aiven.kafka.tieredstorage"
_SOURCES = [pathlib.Path(__file__).with_name(name) for name in ("ByteBufferInputStream.java", "DelayedStorage.java")]


@functools.cache
def classpath():
    jars = f"{java_clients.libraries('tiered_pom.xml', VERSION)}/*"
    needed = f"{jars}:{kafka_tools.classpath()}"

    def build(folder):
        processes.run(["javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", needed, "-d", folder, *_SOURCES], 600)

    return f"{cache.entry('tiered-plugin', [*_SOURCES, needed], build)}/:{jars}"


def settings(root, brokers=1):
    """Returns the settings of Apache Kafka, which Pelton must accept unchanged."""
    return tiered.settings(root) | {
        "remote.log.storage.manager.class.name": f"{PACKAGE}.RemoteStorageManager",
        "remote.log.storage.manager.class.path": classpath(),
        "remote.log.metadata.manager.listener.name": "PLAINTEXT",
        "rlmm.config.remote.log.metadata.topic.replication.factor": brokers,
        "rlmm.config.remote.log.metadata.topic.min.isr": 1,
        "rsm.config.storage.backend.class": f"{PACKAGE}.storage.filesystem.FileSystemStorage",
        "rsm.config.chunk.size": 4 << 20,
    }
