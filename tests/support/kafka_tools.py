"""Apache Kafka's unmodified command-line tools, run as their start scripts do but with a small heap
and without a shell."""

import functools
import os
import pathlib
import subprocess

from tests.support import processes, quick_run

CLASSES = {
    "client-compatibility": "org.apache.kafka.tools.ClientCompatibilityTest",
    "kafka-acls": "org.apache.kafka.tools.AclCommand",
    "kafka-broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
    "kafka-cluster": "org.apache.kafka.tools.ClusterTool",
    "kafka-configs": "org.apache.kafka.tools.ConfigCommand",
    "kafka-console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "kafka-console-producer": "org.apache.kafka.tools.ConsoleProducer",
    "kafka-console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
    "kafka-consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "kafka-consumer-perf-test": "org.apache.kafka.tools.ConsumerPerformance",
    "kafka-delegation-tokens": "org.apache.kafka.tools.DelegationTokenCommand",
    "kafka-delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
    "kafka-dump-log": "org.apache.kafka.tools.DumpLogSegments",
    "kafka-e2e-latency": "org.apache.kafka.tools.EndToEndLatency",
    "kafka-features": "org.apache.kafka.tools.FeatureCommand",
    "kafka-get-offsets": "org.apache.kafka.tools.GetOffsetShell",
    "kafka-groups": "org.apache.kafka.tools.GroupsCommand",
    "kafka-leader-election": "org.apache.kafka.tools.LeaderElectionCommand",
    "kafka-log-dirs": "org.apache.kafka.tools.LogDirsCommand",
    "kafka-metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand",
    "kafka-producer-perf-test": "org.apache.kafka.tools.ProducerPerformance",
    "kafka-reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    "kafka-replica-verification": "org.apache.kafka.tools.ReplicaVerificationTool",
    "kafka-server": "kafka.Kafka",
    "kafka-share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    "kafka-storage": "kafka.tools.StorageTool",
    "kafka-streams-application-reset": "org.apache.kafka.tools.StreamsResetter",
    "kafka-streams-groups": "org.apache.kafka.tools.streams.StreamsGroupCommand",
    "kafka-topics": "org.apache.kafka.tools.TopicCommand",
    "kafka-transactions": "org.apache.kafka.tools.TransactionsCommand",
    "kafka-verifiable-consumer": "org.apache.kafka.tools.VerifiableConsumer",
    "kafka-verifiable-producer": "org.apache.kafka.tools.VerifiableProducer",
    "kafka-verifiable-share-consumer": "org.apache.kafka.tools.VerifiableShareConsumer",
}

_SMALL_JVM = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto"]
# These flags reduce the CPU time of a short-lived JVM. The JVM's own log is off because it goes to standard output.
FAST_START = [*_SMALL_JVM, "-XX:-UsePerfData", "-Xlog:disable", "-XX:+UnlockDiagnosticVMOptions",
              "-XX:-BytecodeVerificationRemote"]
# Log4j's simple logger also writes warnings and errors to standard error, and starts faster than log4j-core.
_SIMPLE_LOGGER = ["-Dlog4j2.loggerContextFactory=org.apache.logging.log4j.simple.SimpleLoggerContextFactory",
                  "-Dorg.apache.logging.log4j.simplelog.level=WARN"]
resident = None  # resident_tools.enabled() sets it.


@functools.cache
def libs():
    """The folder of Apache Kafka's jars; assembles it the first time."""
    quick_run.needs("a JVM")
    fetch = processes.ROOT / "tests" / "support" / "fetch_kafka"
    done = processes.run([fetch], timeout=600)
    return pathlib.Path(done.stdout.strip())


def class_archive():
    """Returns the path at which class_archive.py publishes its archive."""
    return libs().parent / "classes.jsa"


def fast_start_flags():
    """Returns the flags of a short-lived JVM that runs with Apache Kafka's jars."""
    return FAST_START + ([f"-XX:SharedArchiveFile={class_archive()}"] if class_archive().exists() else [])


def tool_flags():
    return fast_start_flags() + _SIMPLE_LOGGER


def classpath(*extra):
    """The jars come first, because the class archive only applies to a class path that starts with them."""
    return ":".join([f"{libs()}/*", *map(str, extra)])


def java(main_class, *arguments, heap="256m", flags=None, extra_classpath=()):
    """The command line of a JVM that runs `main_class` with Apache Kafka's jars."""
    options = _SMALL_JVM if flags is None else flags
    return ["java", f"-Xmx{heap}", *options,
            f"-Dlog4j2.configurationFile={libs().parent / 'log4j2.properties'}",
            "-cp", classpath(*extra_classpath), main_class, *map(str, arguments)]


def command(tool, *arguments, **options):
    options.setdefault("flags", tool_flags())
    return java(CLASSES[tool], *arguments, **options)


def run(tool, *arguments, timeout=60, check=True, **options):
    """Runs a tool to its end: stdout, stderr, returncode as text."""
    if resident and not options and resident.accepts(tool):
        return resident.run(tool, arguments, timeout, check)
    return processes.run(command(tool, *arguments), timeout=timeout, check=check, **options)


def start(tool, *arguments, **options):
    """Starts a tool in the background (verifiable producer, console consumer, ...)."""
    options.setdefault("stdout", subprocess.PIPE)
    options.setdefault("stderr", subprocess.PIPE)
    return processes.spawn(command(tool, *arguments), text=True, **options)
