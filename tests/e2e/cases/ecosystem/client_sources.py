"""Checks the sources of programs that a default run does not execute, without downloading their libraries."""

from tests.e2e.case import case
from tests.support import java_clients, kafka_tools, processes, toolchains

_JAVAC = ("javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none")


@case(brokers=("pelton",))
def java_syntax(context):
    only_parse = ("-XDshould-stop.ifNoError=PARSE", "-XDshould-stop.ifError=PARSE")
    processes.run([*_JAVAC, *only_parse, "-d", context.folder("classes"), *java_clients.SOURCES.glob("*.java")], 600)


@case(brokers=("pelton",))
def java_benchmarks_compile(context):
    sources = processes.ROOT.glob("bench/**/*.java")
    processes.run([*_JAVAC, "-cp", kafka_tools.classpath(), "-d", context.folder("classes"), *sources], 600)


@case(brokers=("pelton",))
def node_syntax(_context):
    processes.run([toolchains.node(), "--check", java_clients.SOURCES.parent / "node_rdkafka/node_rdkafka.js"], 600)
