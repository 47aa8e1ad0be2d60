"""Java programs of the tests against Kafka's libraries of several versions: fetched with Maven, compiled,
cached by version and source."""

import functools
import os

from tests.support import cache, kafka_tools, processes, quick_run

SOURCES = processes.ROOT / "tests" / "e2e" / "clients" / "java"
FLAGS = [*kafka_tools.FAST_START, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
# Each of these programs has a source file, a pom and the version of its framework.
FLINK = ("FlinkCopy.java", "flink_pom.xml", "5.0.0-2.2")
SPRING = ("SpringClient.java", "spring_pom.xml", "4.1.2")


@functools.cache
def libraries(pom, version):
    """The folder with the jars of a pom of clients/java for one version of Kafka."""
    quick_run.needs("a JVM")

    def build(folder):
        options = " ".join(["-XX:TieredStopAtLevel=1", os.environ.get("MAVEN_OPTS", "")])
        # Maven's local repository is not safe for concurrent downloads. fetch_kafka takes the same lock.
        with cache.locked(processes.CACHE / "kafka.lock"):
            cache.fetch(["mvn", "-q", "-B", "-f", SOURCES / pom, f"-Dkafka.version={version}",
                         "dependency:copy-dependencies", f"-DoutputDirectory={folder / 'libs'}"], folder, 600,
                        env=os.environ | {"MAVEN_OPTS": options})

    name = f"java-{pom.removesuffix('.xml')}-{version}"
    return cache.entry(name, [SOURCES / pom, version], build) / "libs"


@functools.cache
def classes(source, classpath):
    """The folder with the compiled program, and with what it uses of the other programs."""

    def build(folder):
        processes.run(["javac", "-J-XX:TieredStopAtLevel=1", "-Xlint:all,-classfile", "-Werror", "-proc:none",
                       "-cp", classpath, "-sourcepath", SOURCES, "-d", folder, SOURCES / source], timeout=120)

    sources = [SOURCES / source, SOURCES / "JavaClient.java"]
    return cache.entry(source.removesuffix(".java"), [*sources, classpath], build)


def command(source, pom, version, *arguments, heap="256m"):
    """The command line of a JVM that runs a program of clients/java with the libraries of a pom."""
    classpath = f"{libraries(pom, version)}/*"
    return ["java", f"-Xmx{heap}", *FLAGS, "-cp", f"{classes(source, classpath)}:{classpath}",
            source.removesuffix(".java"), *map(str, arguments)]


def reference_command(source, *arguments):
    """The same with the reference's own jars."""
    return kafka_tools.java(source.removesuffix(".java"), *arguments, flags=kafka_tools.tool_flags(),
                            extra_classpath=[classes(source, kafka_tools.classpath())])
