"""The case that takes a cluster from the released chart through the tasks of its operation, under load."""

import contextlib
import json
import pathlib
import re
import ssl
import time

from tests.e2e.case import expect, expect_equal
from tests.kubernetes import images, node
from tests.kubernetes.chart_cases import CHART
from tests.kubernetes.load import PARTITIONS, TOPIC, Load
from tests.kubernetes.release import Release
from tests.kubernetes.sandbox import call, until
from tests.support import certificates, released, s3_server

_BROKERS = [f"pelton-broker-{index}" for index in range(3)]
_CONTROLLERS = [f"pelton-controller-{index}" for index in range(3)]
_LIFETIME_SECONDS = 600
_RETENTION = r"broker.config.log\.retention\.hours"


class _Scenario:
    def __init__(self, release, store):
        self.release, self.store = release, store
        self.next_authority = certificates.Authority(pathlib.Path.cwd(), "next-authority")
        self.expiry = None

    def install_the_release(self):
        release = self.release
        release.chart = released.source(pathlib.Path.cwd(), "tools/deploy/helm")
        tag = images.RELEASED.partition(":")[2]
        release.apply_secured("mode=cluster", "external.type=NodePort", f"broker.image.tag={tag}", f"{_RETENTION}=72")
        both = release.authority.certificate.read_text() + self.next_authority.certificate.read_text()
        release.client["ssl.ca.location"] = str(node.write("authorities.crt", both))
        # A setting that is already overridden must not prevent an upgrade.
        release.cli("config", "set", "--broker-defaults", "log.retention.ms=86400000")

    def upgrade(self):
        release, before = self.release, self.release.containers()
        release.chart = CHART
        release.values.append("broker.image.tag=latest")
        release.expect_refusal("broker.storage.volumes=2", "broker.storage.volumes cannot change from 1 to 2")
        release.helm("upgrade", "pelton", CHART, "--wait", "--reuse-values", "--set", release.values[-1])
        for pod in _BROKERS:
            release.await_replacement(pod, before[pod])

    def refuse_settings(self):
        release, before = self.release, self.release.containers()
        output = release.expect_refusal(
            rf"broker.config.min\.insync\.replicas=3,{_RETENTION}=48",
            "First run: pelton-cli config set --broker-defaults min.insync.replicas=3",
        )
        expect_equal(release.containers(), before, "containers after the refusal")
        # The next upgrade shows that the printed command ends the refusal.
        release.cli(*re.search(r"First run: pelton-cli (.* log.retention.ms=\d+)", output)[1].split())
        release.values.append(f"{_RETENTION}=48")

    def tier_a_declared_topic(self):
        release = self.release
        keys = {"AWS_ACCESS_KEY_ID": s3_server.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": s3_server.SECRET_KEY}
        release.create_secret("s3", keys)
        config = s3_server.bucket_settings(self.store.url) | {
            "remote.log.storage.system.enable": True,
            "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
            "log.retention.check.interval.ms": 10_000,
        }
        tiered = {"remote.storage.enable": True, "local.retention.ms": 1000, "segment.ms": 120_000}
        release.add_values(
            broker={"config": config, "extraEnvFrom": [{"secretRef": {"name": "s3"}}]},
            declared={"topics": [{"name": TOPIC, "config": tiered}]},
        )
        release.apply("serviceAccount.create=true", "networkPolicy.enabled=true")
        release.expect_only_in_secrets(s3_server.SECRET_KEY)
        folders = [release.log_directory(pod) for pod in _BROKERS]
        first = [folder / f"{TOPIC}-{index}/{0:020}.log" for folder in folders for index in range(PARTITIONS)]
        until(lambda: not any(path.exists() for path in first), "the first records to leave all brokers")
        expect(len(list(self.store.bucket.rglob(f"{0:020}-*.log"))) >= PARTITIONS, "the store lacks a first segment")

    def replace_a_controller(self):
        """The active controller loses its volume while another one hangs, so it must not vote yet."""
        release, before = self.release, self.release.containers()
        states = json.loads(release.cli("cluster", "status", "--json"))["controllers"]
        (index,) = [row["id"] - 1000 for row in states if row["state"] == "active"]
        pod, hung = _CONTROLLERS[index], before[_CONTROLLERS[index - 1]]
        call("ctr", "--namespace=k8s.io", "tasks", "pause", hung)
        try:
            release.kubectl("delete", f"pvc/data-{pod}", f"pod/{pod}", "--wait=false")
            release.await_log(pod, "Waiting until a majority")
            expect(not release.log_directory(pod).exists(), "the volume was formatted without a majority")
        finally:
            call("ctr", "--namespace=k8s.io", "tasks", "resume", hung)
        release.await_replacement(pod, before[pod])
        segment = release.log_directory(pod) / f"__cluster_metadata-0/{0:020}.log"
        until(lambda: b"local.retention.ms" in segment.read_bytes(), "the new volume to have the metadata")

    def reject_a_wrong_key(self):
        release, before = self.release, self.release.containers()
        identity = release.issue("mismatched")
        identity.key = release.issue("other").key
        release.store_certificate("tls", identity)
        for pod in _CONTROLLERS:
            release.await_log(pod, "has not loaded it")
        for pod in _BROKERS:
            until(lambda pod=pod: release.metric(pod, "pelton_tls_reload_failures_total"), f"{pod} to reject the key")
        expect_equal(release.containers(), before, "containers")

    def renew(self):
        release, before = self.release, self.release.containers()
        identity = release.issue("short-lived", days=_LIFETIME_SECONDS / 86_400)
        self.expiry = time.time() + _LIFETIME_SECONDS
        release.store_certificate("tls", identity)

        def renewed():
            presented = [release.presented(pod, 9093) for pod in _CONTROLLERS]
            expect(presented.count(None) <= 1, "two controllers are down")
            return set(presented) == {ssl.PEM_cert_to_DER_cert(identity.certificate.read_text())}

        until(renewed, "the controllers to present the certificate")
        self._await_certificate(identity)
        expect(all(release.containers()[pod] == before[pod] for pod in _BROKERS), "a broker has restarted")

    def recover_from_expiry(self):
        """A restart after the expiry ends the quorum and strands a broker. The new Secret has another CA too."""
        release, before = self.release, self.release.containers()
        time.sleep(max(self.expiry + 1 - time.time(), 0))
        failure = release.kcat("-L", "-m", 10, check=False)
        expect(failure.returncode != 0 and "certificate verify failed" in failure.stderr, f"no expiry: {failure}")
        release.kubectl("rollout", "restart", "statefulset", "-lapp.kubernetes.io/instance=pelton")
        for pod in _CONTROLLERS:
            release.await_replacement(pod, before[pod])
        for pod in _BROKERS:
            release.await_log(pod, "certificate has expired")
        release.authority = self.next_authority
        identity = release.issue("after-expiry")
        release.store_certificate("tls", identity)
        release.kubectl("rollout", "status", "statefulset/pelton-broker")
        self._await_certificate(identity)

    def _await_certificate(self, identity):
        for pods, ports in ((_CONTROLLERS, [9093]), (_BROKERS, [9092, 9094, 9095])):
            for pod in pods:
                for port in ports:
                    self.release.await_certificate(pod, port, identity)


def second_day():
    """Each step leaves a healthy cluster with every acknowledged record."""
    store = s3_server.S3Server(pathlib.Path("s3").absolute(), host=node.ADDRESS)
    with Release("second-day") as release, contextlib.closing(store.start()):
        scenario = _Scenario(release, store)
        scenario.install_the_release()
        load = Load(release)
        load.run(scenario.upgrade)
        load.run(scenario.refuse_settings)
        load.run(scenario.tier_a_declared_topic)
        load.run(scenario.replace_a_controller)
        load.run(scenario.reject_a_wrong_key)
        load.run(scenario.renew)
        load.run(scenario.recover_from_expiry)
        load.stop()
