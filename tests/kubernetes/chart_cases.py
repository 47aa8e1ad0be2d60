"""The cases that render the chart. They need Helm, but no cluster and no build."""

import base64
import json
import os
import pathlib
import re
import shutil
import tempfile

from tests.e2e.case import expect, expect_equal
from tests.kubernetes import programs
from tests.support import processes, release_files, released

CHART = processes.ROOT / "tools/deploy/helm"
_ALERTS = processes.ROOT / "tools/monitoring/alerts.yml"
_SECURED = "mode=cluster,auth.enabled=true,tls.secretName=tls"


def _helm(*arguments, **options):
    environment = os.environ | {"KUBECONFIG": os.devnull}
    return processes.run([programs.helm(), *arguments], timeout=120, env=environment, **options)


def _render(*arguments):
    return _helm("template", "pelton", release_files.find("*.tgz") or CHART, *arguments).stdout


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
    expect_equal(text.count(" num.partitions=4"), 2, "files with the default number of partitions")
    text = _render(r"--set=mode=cluster,broker.config.broker\.session\.timeout\.ms=6000")
    expect_equal(text.count(" broker.session.timeout.ms=6000"), 2, "files with the session timeout")
    text = _render("--set=mode=cluster", '--set-json=broker.config={"remote.log.storage.system.enable":true}')
    expect_equal(text.count(" remote.log.storage.system.enable=true"), 2, "files that enable tiered storage")


def example_gets_exclusive_cores():
    """The kubelet reserves cores only for a whole number of them, with limits that equal the requests."""
    example = f"--values={CHART}/examples/exclusive-cores.yaml"
    for mode in ("single", "cluster"):
        text = _render(example, f"--set=mode={mode}", "--show-only=templates/broker.yaml")
        amounts = {"cpu": 4, "memory": "8Gi"}
        resources = [json.loads(each) for each in re.findall(r"^ +resources: (\{\".*)", text, re.M)]
        expect_equal(resources, [{"requests": amounts, "limits": amounts}], "the resources of the containers")
        _expect_lines(text, "pelton.pin.shards=true", "pelton.busy.poll.us=200")
        _expect_lines(text, 'nodeSelector: {"cpu-manager-policy":"static"}')


def rendering_is_repeatable():
    values = f"--set={_SECURED},auth.secretName=passwords"
    expect(_render(values) == _render(values), "tools that only render the chart would see a change")


def a_map_without_entries_is_empty():
    """YAML reads a key as null once its last entry has been removed, and Helm then drops the default."""
    maps = [f"{pod}.{name}" for pod in ("broker", "controller") for name in ("config", "podLabels", "podAnnotations")]
    nulls = [f"--set={name}=null" for name in (*maps, "prometheus.labels")]
    expect(_render("--set=mode=cluster", *nulls) == _render("--set=mode=cluster"), "null differs from an empty map")


def invalid_values_are_refused():
    for values, message in {
        "mode=clustered": "/mode",
        "mode=null": "mode",
        "tls=null": "missing property 'tls'",
        "broker.storage=null": "missing property 'storage'",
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
        "external.tlsSecretName=outside": "needs external.type",
        "auth.extraMechanisms={GSSAPI}": "need auth.enabled",
        "serviceAccount.annotations.role=a": "needs serviceAccount.create",
        "controller.storage.volumes=2": "'volumes' not allowed",
        "broker.config.key=1,declared.brokerDefaults.key=2": "would override key",
        "prometheus.rules=alerts.yml": "--set-file",
    }.items():
        done = _helm("template", "pelton", CHART, "--set", values, check=False)
        expect(done.returncode != 0 and message in done.stderr, f"{values} gave: {done.stderr}")


def pods_take_additions():
    def additions(component):
        lists = ("extraEnv", "extraEnvFrom", "extraVolumes", "extraVolumeMounts", "initContainers", "sidecars")
        return {name: [{"name": f"{component}-{name}"}] for name in lists}

    values = {component: additions(component) for component in ("broker", "controller")}
    text = _render("--set=mode=cluster,broker.storage.volumes=2", f"--set-json={json.dumps(values)}")
    for component, lists in values.items():
        for name in lists:
            expect_equal(text.count(f'"{component}-{name}"'), 1, f"uses of {component}.{name}")
    _expect_lines(text, "log.dirs=/var/lib/kafka/data/logs,/var/lib/kafka/data-1/logs", "- metadata: {name: data-1}")


def early_hooks_need_no_new_account():
    text = _render(f"--set={_SECURED},auth.usersSecretName=users,serviceAccount.create=true,declared.topics[0].name=a")
    pods = [document for document in text.split("\n---") if "containers:" in document]
    expect_equal(len(pods), 7, "kinds of pods")
    for pod in pods:
        expect(('serviceAccountName: "pelton"' in pod) != ("hook: pre-" in pod), f"wrong account in {pod}")


def network_policy_opens_only_client_ports():
    values = f"--set={_SECURED},networkPolicy.enabled=true,networkPolicy.metrics[0].ipBlock.cidr=10.0.0.0/8"
    rules = ['[{port: 9092}], from: [{"podSelector":{}}]', '[{port: 9404}], from: [{"ipBlock":{"cidr":"10.0.0.0/8"}}]']
    for external, more in (("None", []), ("NodePort", ["[{port: 9095}]"])):
        text = _render(values, f"--set=external.type={external}", "--show-only=templates/network-policy.yaml")
        expect_equal(re.findall(r"- \{ports: (.*)\}", text), rules + more, "rules with ports")
        expect_equal(text.count("policyTypes: [Ingress]"), 2, "policies")


def declared_values_restart_no_pod():
    values = r"--set=mode=cluster,broker.config.min\.insync\.replicas=3"
    plain = _render(values)
    _expect_lines(plain, '- {name: BROKER_SETTINGS, value: "min.insync.replicas=3"}')
    for declared in ({"brokerDefaults": {"min.insync.replicas": 3}}, "brokerDefaults:\n  min.insync.replicas: 3"):
        text = _render(values, f"--set-json=declared={json.dumps(declared)}")
        content = base64.b64decode(re.search(r'declared.yaml: "(.*)"', text)[1])
        expect_equal(content, b"brokerDefaults:\n  min.insync.replicas: 3\n", "the declared file")
        expect_equal(re.findall("checksum.*", text), re.findall("checksum.*", plain), "checksums")
        expect("check-settings" not in text, "a declared setting would be refused")


def misread_scalars_are_refused():
    def render(values):
        with tempfile.NamedTemporaryFile("w") as file:
            print(values, file=file, flush=True)
            return _helm("template", "pelton", CHART, "--values", file.name, check=False)

    longest = 2**63 - 1
    topic = "declared: {{topics: [{{name: a, config: {{{}}}}}]}}".format
    for values, message in {
        topic(f"flush.messages: {longest}"): "rounded declared.topics[0].config.flush.messages",
        topic("retention.ms: 600.000"): "a dot between the thousands",
        f"broker: {{config: {{log.retention.bytes: {2**53 + 1}}}}}": "rounded broker.config.log.retention.bytes",
        f"controller: {{config: {{log.retention.ms: -{longest}}}}}": "rounded controller.config",
        "declared: {topics: [{name: no}]}": "declared.topics[0].name is a name",
        "declared: {groups: [{name: 1.10}]}": "declared.groups[0].name is a name",
        "declared: {acls: [{topic: [a, on]}]}": "declared.acls[0].topic[1] is a name",
        "broker: {config: {broker.rack: no}}": "broker.rack is a name",
    }.items():
        done = render(values)
        expect(done.returncode != 0 and message in done.stderr and "uote" in done.stderr, f"{values}: {done.stderr}")

    done = render("declared: {topics: [{name: 007}], quotas: [{user: 1, config: {producer_byte_rate: 10.000}}]}")
    warned = ["declared.quotas[0].config.producer_byte_rate", "declared.quotas[0].user", "declared.topics[0].name"]
    expect_equal(re.findall(r'# WARNING: .*"(.*)"', done.stdout), warned, f"the warnings, after {done.stderr!r}")
    done = render(topic("retention.ms: 1"))
    expect('# WARNING: "declared.topics[0].config.retention.ms" is 1,' in done.stdout, f"no warning: {done.stderr}")
    config = f'flush.messages: "{longest}", retention.ms: "600", retention.bytes: {2**53 - 1}, preallocate: true'
    text = render(f'declared: {{topics: [{{name: "007", config: {{{config}}}}}]}}').stdout
    content = base64.b64decode(re.search(r'declared.yaml: "(.*)"', text)[1]).decode()
    _expect_lines(content, 'name: "007"', *config.split(", "))
    expect("WARNING" not in text, "a quoted value causes a warning")
    text = _render(rf"--set=broker.config.log\.flush\.interval\.messages={longest}")
    _expect_lines(text, f"log.flush.interval.messages={longest}")


def released_defaults_suffice():
    """With --reuse-values, Helm renders the new templates with the former chart's defaults."""
    with tempfile.TemporaryDirectory() as folder:
        chart = shutil.copytree(CHART, f"{folder}/chart")
        shutil.copy(released.source(pathlib.Path(folder), "tools/deploy/helm/values.yaml"), chart)
        secured = f"{_SECURED},auth.secretName=passwords,external.type=NodePort"
        for values in ("mode=single", secured, "serviceAccount.create=true,networkPolicy.enabled=true"):
            text = _helm("template", "pelton", chart, "--set", values).stdout
            expect(text == _render("--set", values), f"the released defaults change the result of {values}")


CASES = [
    default_is_one_broker_without_a_jvm,
    all_features_render,
    settings_keep_their_values,
    example_gets_exclusive_cores,
    rendering_is_repeatable,
    a_map_without_entries_is_empty,
    invalid_values_are_refused,
    pods_take_additions,
    early_hooks_need_no_new_account,
    network_policy_opens_only_client_ports,
    declared_values_restart_no_pod,
    misread_scalars_are_refused,
    released_defaults_suffice,
]
