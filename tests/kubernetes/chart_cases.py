"""The cases that render the chart or run its scripts. They need Helm, but no cluster and no build."""

import os
import re

from tests.e2e.case import expect, expect_equal
from tests.kubernetes import programs
from tests.support import processes

CHART = processes.ROOT / "tools/deploy/helm"
_ALERTS = processes.ROOT / "tools/monitoring/alerts.yml"
_SECURED = "mode=cluster,auth.enabled=true,tls.secretName=tls"


def _helm(*arguments, **options):
    environment = os.environ | {"KUBECONFIG": os.devnull}
    return processes.run([programs.helm(), *arguments], timeout=120, env=environment, **options)


def _render(*arguments):
    return _helm("template", "pelton", CHART, *arguments).stdout


def _expect_lines(text, *lines):
    expect_equal(set(lines) - {line.strip() for line in text.splitlines()}, set(), "missing lines")


def default_is_one_broker_without_a_jvm():
    text = _render()
    expect_equal(re.findall(r"^ +(?:image|replicas): (.*)", text, re.M), ["1", '"pelton:latest"'], "pods")
    version = re.search(r"^ *version : '(.*)'", (processes.ROOT / "meson.build").read_text(), re.M)[1]
    _expect_lines((CHART / "Chart.yaml").read_text(), f"version: {version}")


def all_features_render():
    values = [
        f"--set={_SECURED},auth.usersSecretName=users,racks.enabled=true,spreading=required",
        '--set-json=external={"type":"LoadBalancer","host":"k{id}.example.com","annotations":{"dns":"k{id}"}}',
        "--set=prometheus.podMonitor=true,prometheus.labels.release=watcher,podSecurityContext.runAsUser=null",
        f"--set-file=prometheus.rules={_ALERTS}",
    ]
    _helm("lint", "--strict", CHART, *values)
    text = _render(*values)
    _expect_lines(text, "kind: PodMonitor", 'annotations: {"dns":"k2"}', "pelton.failover.fast=true")
    _expect_lines(text, "requiredDuringSchedulingIgnoredDuringExecution:", "whenUnsatisfiable: DoNotSchedule")
    expect_equal(text.count('"alert":'), _ALERTS.read_text().count("- alert:"), "alerts")
    expect_equal(text.count('"release":"watcher"'), 2, "labelled Prometheus resources")
    expect("runAsUser" not in text, "the user ID cannot be removed")


def settings_keep_their_values():
    config = r'{"log.retention.ms":604800000,"pelton.failover.fast":false,"broker.rack":"a\\b\nc","num.partitions":4}'
    text = _render("--set=mode=cluster", f"--set-json=broker.config={config}")
    _expect_lines(text, "log.retention.ms=604800000", "pelton.failover.fast=false", r"broker.rack=a\\b\nc")
    expect_equal(text.count("num.partitions=4"), 2, "files with the default number of partitions")
    text = _render(r"--set=mode=cluster,broker.config.broker\.session\.timeout\.ms=6000")
    expect_equal(text.count("broker.session.timeout.ms=6000"), 2, "files with the session timeout")
    text = _render("--set=mode=cluster", '--set-json=broker.config={"remote.log.storage.system.enable":true}')
    expect_equal(text.count("remote.log.storage.system.enable=true"), 2, "files that enable tiered storage")


def rendering_is_repeatable():
    values = f"--set={_SECURED},auth.secretName=passwords"
    expect(_render(values) == _render(values), "tools that only render the chart would see a change")


def invalid_values_are_refused():
    for values, message in {
        "mode=clustered": "/mode",
        "mode=null": "mode",
        r"mode=cluster,broker.config.min\.insync\.replicas=4": "must not exceed broker.replicas",
        f"{_SECURED},external.type=NodePort,external.firstNodePort=65534": "one port for each broker",
        "brokers.replicas=3": "'brokers' not allowed",
        "clusterId=mine": "/clusterId",
        "mode=cluster,broker.replicas=2": "/broker/replicas",
        "mode=cluster,controller.replicas=2": "/controller/replicas",
        "broker.config.log.retention.hours=1": "/broker/config/log",
        "broker.replicas=5": "needs mode=cluster",
        "broker.config.listeners=x": "sets listeners itself",
        "mode=cluster,auth.enabled=true": "needs tls.secretName",
        "auth.secretName=passwords": "need auth.enabled",
        "external.type=NodePort": "external.allowInsecure",
        f"{_SECURED},external.type=LoadBalancer,external.host=one.example.com": "for each broker",
        "prometheus.rules=alerts.yml": "--set-file",
    }.items():
        done = _helm("template", "pelton", CHART, "--set", values, check=False)
        expect(done.returncode != 0 and message in done.stderr, f"{values} gave: {done.stderr}")


def stop_hook_outlasts_a_failed_probe():
    """A shell function replaces the probes. /can-stop succeeds at its 20th call."""
    for ready, calls in (("calls % 2 == 0", "20"), ("0", "5")):
        script = f"""
            timeout() {{ if [[ $* == */can-stop ]]; then ((++calls == 20)); else (({ready})); fi; }}
            sleep() {{ :; }}
            source "$0" 600
            echo $calls"""
        done = processes.run(["bash", "-c", script, CHART / "scripts/await-can-stop.sh"], timeout=120)
        expect_equal(done.stdout.strip(), calls, f"calls of /can-stop if readiness is {ready}")


CASES = [
    default_is_one_broker_without_a_jvm,
    all_features_render,
    settings_keep_their_values,
    rendering_is_repeatable,
    invalid_values_are_refused,
    stop_hook_outlasts_a_failed_probe,
]
