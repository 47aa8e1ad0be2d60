"""The case that installs a single node with the values that extend its pod."""

import os
import pathlib
import urllib.request

from tests.e2e.case import expect, expect_equal
from tests.kubernetes import images
from tests.kubernetes.release import Release
from tests.kubernetes.sandbox import LOGS, call, daemon, until
from tests.support import kdc, processes, tokens

_POD = "pelton-broker-0"
_LOGINS = "/etc/pelton/logins"
_BROKER = {
    "seccompProfile": {"type": "Localhost", "localhostProfile": "pelton.json"},
    "storage": {"volumes": 2},
    "extraEnv": [{"name": "KRB5_CONFIG", "value": f"{_LOGINS}/krb5.conf"}],
    "extraVolumes": [{"name": "logins", "secret": {"secretName": "logins"}}],
    "extraVolumeMounts": [{"name": "logins", "mountPath": _LOGINS}],
    "initContainers": [{"name": "first", "image": images.PELTON, "imagePullPolicy": "Never", "command": ["true"]}],
    "sidecars": [{"name": "beside", "image": images.PAUSE, "imagePullPolicy": "Never"}],
    "config": {
        "pelton.io.backend": "io_uring",
        "pelton.status.page": "on",
        "sasl.oauthbearer.jwks.endpoint.url": f"file:{_LOGINS}/keys.json",
        "sasl.oauthbearer.expected.issuer": tokens.ISSUER,
        "sasl.oauthbearer.expected.audience": tokens.AUDIENCE,
        "sasl.kerberos.service.name": "kafka",
        "listener.name.clients.gssapi.sasl.jaas.config": f"${{dir:{_LOGINS}:jaas}}",
    },
}
_DECLARED = {
    "topics": [{"name": "orders", "partitions": 2, "config": {"retention.ms": 6_048_000_000}}],
    "acls": [{"principal": "User:alice", "topic": "orders", "operations": ["Read", "Write"]}],
    "quotas": [{"user": "alice", "config": {"producer_byte_rate": 1048576}}],
}


def _create_logins(release, realm, signing_key):
    keytab = pathlib.Path("kafka.keytab").absolute()
    for host in ("pelton", _POD):
        service = f"kafka/{host}.{release.namespace}.svc.cluster.local"
        realm.add(service)
        realm.rotate(service, keytab)
    module = "com.sun.security.auth.module.Krb5LoginModule"
    jaas = f'{module} required useKeyTab=true storeKey=true keyTab="{_LOGINS}/kafka.keytab" principal="*";'
    files = [f"--from-file={keytab}", f"--from-file={realm.config}"]
    texts = [f"--from-literal=jaas={jaas}", f"--from-literal=keys.json={tokens.key_set(signing_key)}"]
    release.kubectl("create", "secret", "generic", "logins", *files, *texts)


def _log_in(release, realm, signing_key):
    def cli(login, *arguments, **options):
        settings = {key: value for key, value in release.client.items() if not key.startswith("sasl.")} | login
        properties = [word for key, value in settings.items() for word in ("-X", f"{key}={value}")]
        return call("./pelton-cli", *arguments, *properties, env=os.environ | realm.environment, **options).stdout

    token = pathlib.Path("token").absolute()
    token.write_text(signing_key.token("alice"))
    oauth = {"sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": token.as_uri()}
    cli(oauth, "produce", "orders", input="one\n")
    kerberos = {"sasl.mechanism": "GSSAPI", "sasl.jaas.config": realm.jaas("alice", realm.add("alice"))}
    expect_equal(cli(kerberos, "consume", "orders", "--exit-at-end"), "one\n", "records")


def _check_pod(release):
    pod = release.get(f"pod/{_POD}")
    expect_equal(pod["spec"]["serviceAccountName"], "pelton", "service account")
    expect_equal({row["name"] for row in pod["status"]["containerStatuses"]}, {"broker", "beside"}, "containers")
    for volume in ("data", "data-1"):
        expect(any(release.log_directory(_POD, volume).glob("orders-*")), f"{volume} has no partition")
    forwarder = daemon("kubectl", "port-forward", _POD, "9404", namespace=release.namespace)
    until(lambda: "Forwarding" in (LOGS / "kubectl.log").read_text(), "the forwarded port")
    with urllib.request.urlopen("http://localhost:9404/api/topics", timeout=60) as response:
        expect(b"6048000000" in response.read(), "the status page lacks the declared retention")
    forwarder.kill()


def _change_values(release):
    before = release.containers()
    expect("1048576" in release.cli("quota", "list"), "the declared quota is missing")
    release.expect_refusal("declared.topics[0].partitions=many", "partitions: many")
    release.cli("config", "set", "--broker", 0, "message.max.bytes=2000000")
    release.expect_refusal(r"broker.config.message\.max\.bytes=3000000", "set --broker 0 message.max.bytes=3000000")
    release.add_values(declared={"topics": [{"name": "payments"}]})
    release.apply()
    expect_equal(release.cli("topic", "list").split(), ["orders", "payments"], "topics")
    expect_equal(release.containers(), before, "containers")


def usual_values():
    """OAuth and Kerberos work from a Secret, and the external listener renews a certificate of its own."""
    with Release("usual") as release, kdc.Kdc("kdc") as realm:
        signing_key, outside, renewed = tokens.SigningKey("."), release.issue("outside"), release.issue("renewed")
        profile = processes.ROOT / "tools/package/image/seccomp.json"
        call("install", "-D", profile, "/var/lib/kubelet/seccomp/pelton.json")
        _create_logins(release, realm, signing_key)
        release.store_certificate("outside", outside)
        release.add_values(broker=_BROKER, declared=_DECLARED, auth={"extraMechanisms": ["OAUTHBEARER", "GSSAPI"]})
        release.add_values(external={"type": "NodePort", "firstNodePort": 30192, "tlsSecretName": "outside"})
        inside = release.apply_secured("serviceAccount.create=true", "networkPolicy.enabled=true")
        release.await_certificate(_POD, 9095, outside)
        release.store_certificate("outside", renewed)
        _log_in(release, realm, signing_key)
        _check_pod(release)
        _change_values(release)
        release.await_certificate(_POD, 9095, renewed)
        release.await_certificate(_POD, 9092, inside)
