"""A release of the chart, in a namespace of its own that enforces the restricted Pod Security level."""

import base64
import json
import pathlib
import socket
import urllib.request

from tests.e2e.case import expect
from tests.kubernetes import node
from tests.kubernetes.chart_cases import CHART
from tests.kubernetes.sandbox import LOGS, call, until

# With these values, the pods fit on two cores, and a starting JVM does not make the other nodes seem dead.
_SMALL_MACHINE = (
    "broker.resources.requests.cpu=200m",
    "broker.resources.requests.memory=256Mi",
    r"controller.config.broker\.session\.timeout\.ms=18000",
    r"controller.config.controller\.quorum\.election\.timeout\.ms=4000",
    r"controller.config.controller\.quorum\.fetch\.timeout\.ms=8000",
    r"controller.config.controller\.quorum\.request\.timeout\.ms=8000",
)


def _accepts_connections(address):
    with socket.socket() as probe:
        probe.settimeout(5)
        return probe.connect_ex((address, 9092)) == 0


class Release:
    def __init__(self, namespace):
        self.namespace = namespace
        self.authority = node.start()
        self.client = {"bootstrap.servers": f"pelton.{namespace}.svc.cluster.local:9092"}
        self.values = list(_SMALL_MACHINE)
        self.kubectl("create", "namespace", namespace)
        self.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        logs = self.kubectl("logs", "-lapp.kubernetes.io/name=pelton", "--prefix", "--tail=2000", check=False)
        (LOGS / f"{self.namespace}.log").write_text(self.kubectl("get", "pods,events").stdout + logs.stdout)
        # A cascading deletion would give the pods their whole grace period.
        self.kubectl("delete", "statefulsets,jobs", "--all", "--cascade=orphan")
        self.kubectl("delete", "pods", "--all", "--now")

    def kubectl(self, *arguments, **options):
        return call("kubectl", "--namespace", self.namespace, *arguments, **options)

    def helm(self, *arguments, **options):
        return call("helm", "--namespace", self.namespace, "--timeout=20m", *arguments, timeout=1500, **options)

    def get(self, name):
        return json.loads(self.kubectl("get", name, "--output=json").stdout)

    def apply(self, *values):
        """Installs or upgrades the release, with these values in addition to the earlier ones."""
        self.values += values
        self.helm("upgrade", "--install", "pelton", CHART, "--wait", "--set", ",".join(self.values))
        # Helm waits for the pods, but kube-proxy rejects connections until it too has seen that one is ready.
        address = self.get("service/pelton")["spec"]["clusterIP"]
        until(lambda: _accepts_connections(address), "the bootstrap Service to accept connections", seconds=60)

    def uninstall(self):
        # Helm's default watcher can stop before it has seen every resource. The legacy strategy polls each one.
        self.helm("uninstall", "pelton", "--wait=legacy", "--cascade=foreground")

    def expect_refusal(self, value, message):
        done = self.helm("upgrade", "pelton", CHART, "--set", ",".join([*self.values, value]), check=False)
        expect(done.returncode != 0 and message in done.stdout + done.stderr, f"{value} was not refused: {done}")

    def create_secret(self, name, entries):
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": entries}
        self.kubectl("apply", "--filename=-", input=json.dumps(secret))

    def apply_secured(self, *values):
        """Installs the release with TLS and logins. `client` then describes the administrator."""
        names = f"DNS:*.{self.namespace}.svc.cluster.local,IP:{node.ADDRESS}"
        identity = self.authority.issue(self.namespace, addresses=names)
        files = {"tls.key": identity.key, "tls.crt": identity.certificate, "ca.crt": self.authority.certificate}
        self.create_secret("tls", {name: path.read_text() for name, path in files.items()})
        self.apply("tls.secretName=tls", "auth.enabled=true", *values)
        self.client |= {
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": str(self.authority.certificate),
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": "admin",
            "sasl.password": base64.b64decode(self.get("secret/pelton-auth")["data"]["admin"]).decode().strip(),
        }

    def cli(self, *arguments, **options):
        command = ["pelton-cli", *arguments, "--command-config", "/etc/pelton/config/client.properties"]
        return self.kubectl("exec", "--stdin", "pelton-broker-0", "--", *command, **options).stdout

    def kcat(self, *arguments, client=None, **options):
        settings = [f"-X{key}={value}" for key, value in (self.client | (client or {})).items()]
        return call("kcat", "-m", 60, *settings, *arguments, **options)

    def containers(self):
        """Returns the ID of the container of each broker and controller that is ready."""
        return {
            pod["metadata"]["name"]: status["containerID"].removeprefix("containerd://")
            for pod in self.get("pods")["items"]
            for status in pod["status"].get("containerStatuses", [])
            if status["ready"] and status["name"] in ("broker", "controller")
        }

    def await_replacement(self, pod, former):
        until(lambda: self.containers().get(pod, former) != former, f"a new container of {pod} to become ready")

    def log_directory(self, pod):
        volume = self.get(f"pvc/data-{pod}")["spec"]["volumeName"]
        return pathlib.Path(self.get(f"pv/{volume}")["spec"]["local"]["path"], "logs")

    def metric(self, pod, name):
        """Returns the sum of all series of a metric."""
        address = self.get(f"pod/{pod}")["status"]["podIP"]
        with urllib.request.urlopen(f"http://{address}:9404/metrics", timeout=60) as response:
            lines = [line for line in response.read().decode().splitlines() if line.startswith(name)]
        expect(lines, f"{pod} has no metric {name}")
        return sum(float(line.split()[-1]) for line in lines)
