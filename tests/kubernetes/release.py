"""A release of the chart, in a namespace of its own that enforces the restricted Pod Security level."""

import base64
import json
import pathlib
import socket
import ssl
import urllib.request

from tests.e2e.case import expect
from tests.kubernetes import node
from tests.kubernetes.chart_cases import CHART
from tests.kubernetes.sandbox import LOGS, call, until
from tests.support import release_files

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
        self.chart = release_files.find("*.tgz") or CHART
        self.values, self._files = list(_SMALL_MACHINE), []
        self.kubectl("create", "namespace", namespace)
        self.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        logs = self.kubectl("logs", "-lapp.kubernetes.io/name=pelton", "--prefix", "--tail=2000", check=False)
        (LOGS / f"{self.namespace}.log").write_text(self.kubectl("get", "pods,events").stdout + logs.stdout)
        # A cascading deletion would give the pods their whole grace period.
        self.kubectl("delete", "statefulsets,jobs", "--all", "--cascade=orphan")
        self.kubectl("delete", "services", "--all")  # The next release needs the node ports.
        self.kubectl("delete", "pods", "--all", "--now")

    def kubectl(self, *arguments, **options):
        return call("kubectl", "--namespace", self.namespace, *arguments, **options)

    def helm(self, *arguments, **options):
        return call("helm", "--namespace", self.namespace, "--timeout=20m", *arguments, timeout=1500, **options)

    def get(self, name):
        return json.loads(self.kubectl("get", name, "--output=json").stdout)

    def add_values(self, **values):
        """Adds a file with these values to the following upgrades."""
        self._files += ["--values", node.write(f"{self.namespace}/values-{len(self._files)}.json", values)]

    def _upgrade(self, *arguments, **options):
        return self.helm(
            "upgrade", "pelton", self.chart, *self._files, "--set", ",".join(self.values), *arguments, **options
        )

    def apply(self, *values):
        """Installs or upgrades the release, with these values in addition to the earlier ones."""
        self.values += values
        self._upgrade("--install", "--wait")
        # Helm waits for the pods, but kube-proxy rejects connections until it too has seen that one is ready.
        address = self.get("service/pelton")["spec"]["clusterIP"]
        until(lambda: _accepts_connections(address), "the bootstrap Service to accept connections", seconds=60)

    def uninstall(self):
        # Helm's default watcher can stop before it has seen every resource. The legacy strategy polls each one.
        self.helm("uninstall", "pelton", "--wait=legacy", "--cascade=foreground")

    def expect_refusal(self, value, message):
        done = self._upgrade("--set", value, check=False)
        expect(done.returncode != 0 and message in done.stdout + done.stderr, f"{value} was not refused: {done}")
        return done.stdout + done.stderr

    def expect_only_in_secrets(self, text):
        expect(text not in json.dumps(self.get("configmaps,statefulsets,pods")), "a secret is outside its Secret")

    def create_secret(self, name, entries):
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": entries}
        self.kubectl("apply", "--filename=-", input=json.dumps(secret))

    def issue(self, name, **options):
        names = f"DNS:*.{self.namespace}.svc.cluster.local,IP:{node.ADDRESS}"
        return self.authority.issue(name, addresses=names, **options)

    def store_certificate(self, secret, identity):
        files = {"tls.key": identity.key, "tls.crt": identity.certificate, "ca.crt": self.authority.certificate}
        self.create_secret(secret, {name: path.read_text() for name, path in files.items()})

    def presented(self, pod, port):
        """Returns the certificate of a listener in DER, or None if the listener is closed."""
        service = pod.replace("broker", "external") if port == 9095 else pod
        try:
            text = ssl.get_server_certificate((f"{service}.{self.namespace}.svc.cluster.local", port), timeout=60)
        except OSError:
            return None
        return ssl.PEM_cert_to_DER_cert(text)

    def await_certificate(self, pod, port, identity):
        wanted = ssl.PEM_cert_to_DER_cert(identity.certificate.read_text())
        until(lambda: self.presented(pod, port) == wanted, f"{pod}:{port} to present the certificate {identity.name}")

    def apply_secured(self, *values):
        """Installs the release with TLS and logins, and returns its identity. `client` is then the administrator."""
        identity = self.issue(self.namespace)
        self.store_certificate("tls", identity)
        self.apply("tls.secretName=tls", "auth.enabled=true", *values)
        self.client |= {
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": str(self.authority.certificate),
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": "admin",
            "sasl.password": base64.b64decode(self.get("secret/pelton-auth")["data"]["admin"]).decode().strip(),
        }
        return identity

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
        until(
            lambda: self.containers().get(pod, former) != former,
            f"a new container of {pod} to become ready",
            interval=3,
        )

    def await_log(self, pod, text):
        until(lambda: text in self.kubectl("logs", pod, check=False).stdout, f"{pod} to log '{text}'", interval=5)

    def log_directory(self, pod, claim="data"):
        volume = self.get(f"pvc/{claim}-{pod}")["spec"]["volumeName"]
        return pathlib.Path(self.get(f"pv/{volume}")["spec"]["local"]["path"], "logs")

    def metric(self, pod, name):
        """Returns the sum of all series of a metric."""
        address = self.get(f"pod/{pod}")["status"]["podIP"]
        with urllib.request.urlopen(f"http://{address}:9404/metrics", timeout=60) as response:
            lines = [line for line in response.read().decode().splitlines() if line.startswith(name)]
        expect(lines, f"{pod} has no metric {name}")
        return sum(float(line.split()[-1]) for line in lines)
