"""Compiles the test clients and benchmark programs that a default run does not execute."""

from tests.e2e.case import case, expect
from tests.support import installs, java_clients, kafka_tools, processes, toolchains

_JAVAC = ("javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none")


@case(brokers=("pelton",))
def java_frameworks_compile(_context):
    for source, pom, version in (java_clients.FLINK, java_clients.SPRING):
        java_clients.classes(source, f"{java_clients.libraries(pom, version)}/*")


@case(brokers=("pelton",))
def java_benchmarks_compile(context):
    sources = processes.ROOT.glob("bench/**/*.java")
    processes.run([*_JAVAC, "-cp", kafka_tools.classpath(), "-d", context.folder("classes"), *sources], 600)


@case(brokers=("pelton",))
def go_benchmarks_compile(_context):
    sources = sorted(processes.ROOT.glob("bench/**/*.go"))
    expect(sources, "bench has no Go programs")
    for source in sources:
        installs.check_go(source)


@case(brokers=("pelton",))
def rust_clients_compile(_context):
    installs.check_rust()


@case(brokers=("pelton",))
def node_syntax(_context):
    processes.run([toolchains.node(), "--check", java_clients.SOURCES.parent / "node_rdkafka/node_rdkafka.js"], 600)
