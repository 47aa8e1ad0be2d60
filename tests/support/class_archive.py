"""Builds a class data sharing (CDS) archive of Apache Kafka's broker, tools and clients.

The tests start several hundred short-lived JVMs, which spend most of their CPU time loading classes. They use the
archive if it exists, and work without it.
"""

import os
import re

from tests.support import brokers, cache, kafka_tools, processes

# Between them, these commands load the admin client, the producer, the consumer and the argument parsers.
_TRAINING = (
    ("kafka-topics", "--create", "--topic", "training"),
    ("kafka-verifiable-producer", "--topic", "training", "--max-messages", 10),
    ("kafka-console-consumer", "--topic", "training", "--group", "training", "--from-beginning", "--max-messages", 10),
    ("kafka-consumer-groups", "--describe", "--group", "training"),
    ("kafka-configs", "--describe", "--all", "--entity-type", "brokers", "--entity-name", 1),
)


def build():
    """Builds the archive unless the cache has it, and links it to the path where the JVMs look for it."""
    # The JVM ignores an archive that another JVM version wrote, or whose jars have a different modification time.
    java_version = processes.run(["java", "-version"], timeout=60).stderr
    jars = [f"{jar} {jar.stat().st_mtime_ns}" for jar in sorted(kafka_tools.libs().iterdir())]
    entry = cache.entry("class-archive", [java_version, *jars, repr(_TRAINING)], _build)
    link = entry / f"link-{os.getpid()}"
    link.symlink_to(entry.resolve() / "classes.jsa")
    link.replace(kafka_tools.class_archive())


def _build(folder):
    kafka_tools.class_archive().unlink(missing_ok=True)
    _record_loaded_classes(folder)
    # Class ids are local to each list, and are only needed for classes from custom class loaders.
    classes = dict.fromkeys(
        re.sub(r" id: \d+$", "", line)
        for path in sorted(folder.glob("*.classes"))
        for line in path.read_text().splitlines()
        if " source: " not in line
    )
    (folder / "merged").write_text("".join(f"{line}\n" for line in classes))
    processes.run(
        [
            "java",
            "-Xshare:dump",
            "-XX:+UseSerialGC",
            f"-XX:SharedClassListFile={folder / 'merged'}",
            f"-XX:SharedArchiveFile={folder / 'classes.jsa'}",
            "-cp",
            kafka_tools.classpath(),
        ],
        timeout=600,
    )


def _record_loaded_classes(folder):
    broker = brokers.ApacheKafka(folder / "broker")
    broker.jvm_flags = [f"-XX:DumpLoadedClassList={folder / 'broker.classes'}"]
    broker.start_limit = 600  # This may run at a low priority beside a compiler.
    try:
        broker.start()
        for tool, *arguments in _TRAINING:
            flags = [*kafka_tools.tool_flags(), f"-XX:DumpLoadedClassList={folder / tool}.classes"]
            processes.run(
                kafka_tools.command(tool, "--bootstrap-server", broker.bootstrap, *arguments, flags=flags), timeout=600
            )
        broker.stop()
    finally:
        broker.close()
