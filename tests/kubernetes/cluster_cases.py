"""The cases that install the chart on Kubernetes."""

import json

from tests.e2e.case import expect, expect_equal
from tests.kubernetes import node
from tests.kubernetes.load import PARTITIONS, TOPIC, Load
from tests.kubernetes.release import Release
from tests.kubernetes.sandbox import call, until
from tests.support import kafka_tools


def single_node():
    """The data survives a change to TLS and logins, and a reinstallation. Users come from Secrets."""
    with Release("single") as release:
        release.apply()
        expect_equal(list(release.containers()), ["pelton-broker-0"], "pods")
        release.cli("produce", "kept", input="one\n")
        release.create_secret("pelton-auth", {"admin": "a+/=_.@%:!-\n", "node": "unused"})
        release.create_secret("users", {"alice": 'any "text", too'})
        release.apply_secured("auth.secretName=pelton-auth", "auth.usersSecretName=users")
        read = ("-C", "-e", "-t", "kept")
        alice = {"sasl.username": "alice", "sasl.password": 'any "text", too'}
        denied = release.kcat(*read, client=alice, check=False).stderr
        expect("authorization failed" in denied, f"a user without ACLs got: {denied}")
        release.cli("acl", "add", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "kept")
        release.cli("user", "set", "admin", input="replaced\n")
        release.create_secret("pelton-auth", {"admin": "replaced", "node": "unused"})
        release.expect_refusal("mode=cluster", "mode cannot change")
        release.uninstall()
        release.create_secret("users", {"alice": "changed"})
        release.apply()
        expect_equal(release.kcat(*read, client=alice | {"sasl.password": "changed"}).stdout, "one\n", "records")


def _stop_a_second_broker(release):
    """While one broker is down, another one cannot be evicted, and keeps serving after its pod was deleted."""
    container = release.containers()["pelton-broker-2"]
    release.kubectl("cordon", "node")
    try:
        release.kubectl("delete", "pod/pelton-broker-1")
        until(lambda: release.get("pdb/pelton-broker")["status"]["currentHealthy"] == 2, "the budget to change")
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "pelton-broker-2"}}
        path = f"/api/v1/namespaces/{release.namespace}/pods/pelton-broker-2/eviction"
        refusal = release.kubectl("create", "--raw", path, "--filename=-", input=json.dumps(eviction), check=False)
        expect("disruption budget" in refusal.stderr, f"the eviction was not refused: {refusal}")
        release.kubectl("delete", "pod/pelton-broker-2", "--wait=false")
        until(lambda: "await-can-stop" in release.kubectl("exec", "pelton-broker-2", "--", "ps").stdout, "the hook")
        release.cli("produce", "kept", input="two\n")
    finally:
        release.kubectl("uncordon", "node")
    release.await_replacement("pelton-broker-2", container)
    expect_equal(min(map(len, _isr_history(release))), 2, "the smallest ISR")


def plain_cluster():
    """A cluster without TLS and logins comes back after all its pods were removed at once."""
    with Release("plain") as release:
        release.apply("mode=cluster", "controller.replicas=1")
        release.cli("produce", "kept", input="one\n")
        _stop_a_second_broker(release)
        release.uninstall()
        release.apply()
        expect_equal(release.kcat("-C", "-c2", "-t", "kept").stdout, "one\ntwo\n", "records")


def _isr_history(release):
    """Returns every ISR that any partition has had. Unlike polling, the metadata log misses no short dip."""
    segments = sorted(release.log_directory("pelton-controller-0").glob("__cluster_metadata-0/*.log"))
    files = ",".join(map(str, segments))
    dump = kafka_tools.run("kafka-dump-log", "--cluster-metadata-decoder", "--files", files, timeout=600).stdout
    records = [json.loads(line.partition("payload: ")[2]) for line in dump.splitlines() if '"isr"' in line]
    return [record["data"]["isr"] for record in records]


def _upgrade(release):
    before, passwords = release.containers(), release.get("secret/pelton-auth")["data"]
    release.apply(r"broker.config.pelton\.io\.backend=epoll", "controller.podAnnotations.revision=second")
    for pod, container in before.items():
        release.await_replacement(pod, container)
    expect(release.get("secret/pelton-auth")["data"] == passwords, "the passwords have changed")
    history = _isr_history(release)
    expect_equal(min(map(len, history)), 2, f"the smallest ISR in {history}")
    release.expect_refusal("clusterId=5L6g3nShT-eMCtK--X86sw", "clusterId cannot change")
    release.expect_refusal("controller.replicas=5", "controller.replicas cannot change")


def _fail_broker(release, fault):
    """Returns how the cluster noticed the fault. That depends on races in Kubernetes, so nothing asserts it."""

    def reports():
        accepted = 'pelton_failover_reports_total{result="accepted"}'
        return sum(release.metric(f"pelton-broker-{peer}", accepted) for peer in (0, 2))

    def shutdowns():
        return release.kubectl("logs", "pelton-broker-0").stdout.count('broker=1 state="shutting_down"')

    # Earlier restarts may have left the broker without a partition to lead.
    release.cli("partition", "elect")
    reports_before, shutdowns_before, container = reports(), shutdowns(), release.containers()["pelton-broker-1"]
    fault("pelton-broker-1", container)
    release.await_replacement("pelton-broker-1", container)
    remark = "Covered by fast failover." if reports() > reports_before else "Not covered by fast failover."
    return remark + (" The broker began a controlled shutdown." if shutdowns() > shutdowns_before else "")


def _kill_a_process(release):
    def kill(_, container):
        call("ctr", "--namespace=k8s.io", "tasks", "kill", "--signal=SIGKILL", container)

    return _fail_broker(release, kill)


def _delete_a_pod_by_force(release):
    return _fail_broker(release, lambda pod, _: release.kubectl("delete", "pod", pod, "--force", "--grace-period=0"))


def _lose_a_volume(release):
    pod = "pelton-broker-2"
    container, directory = release.containers()[pod], release.log_directory(pod)
    release.kubectl("delete", f"pvc/data-{pod}", f"pod/{pod}", "--wait=false")
    release.await_replacement(pod, container)
    refilled = release.log_directory(pod)
    expect(refilled != directory, "the pod has its former volume")
    for partition in range(PARTITIONS):
        segment = f"{TOPIC}-{partition}/{0:020}.log"
        # The end of the former replica may not have been committed.
        former = (directory / segment).read_bytes()
        expect(former[: len(former) // 2] in (refilled / segment).read_bytes(), f"{segment} was not refilled")


def _scale_up(release):
    before = release.containers()
    release.apply("broker.replicas=4")
    expect(before.items() < release.containers().items(), "scaling has restarted a pod")
    release.cli("cluster", "rebalance", "--execute")
    expect(any(release.log_directory("pelton-broker-3").glob(f"{TOPIC}-*")), "the new broker has no replica")


def _scale_down(release):
    before = release.containers()
    deployed = json.loads(call("helm", "status", "pelton", "-n", release.namespace, "-ojson").stdout)["version"]
    release.expect_refusal("broker.replicas=3", "Refusing to remove broker 3, which has replicas")
    rollback = release.helm("rollback", "pelton", 1, check=False)
    expect(rollback.returncode != 0 and "check-scale-down" in rollback.stderr, f"no refusal: {rollback}")
    # Helm leaves a refused rollback pending, which blocks upgrades.
    release.helm("rollback", "pelton", deployed)
    expect_equal(release.containers(), before, "containers after the refusals")
    release.cli("broker", "drain", 3, "--execute")
    release.apply("broker.replicas=3")
    release.kubectl("wait", "--for=delete", "pod/pelton-broker-3", "--timeout=10m")
    release.cli("broker", "unregister", 3, "--yes")


def cluster_under_load():
    """A secured cluster goes through its life while a client outside produces to it."""
    with Release("secured") as release:
        release.apply_secured("mode=cluster", "external.type=NodePort", "racks.enabled=true")
        release.client["bootstrap.servers"] = f"{node.ADDRESS}:30092"
        addresses = {broker["name"] for broker in json.loads(release.kcat("-L", "-J").stdout)["brokers"]}
        expect_equal(addresses, {f"{node.ADDRESS}:{30092 + broker}" for broker in range(3)}, "external addresses")
        expect(node.ZONE in release.cli("config", "get", "--broker", 1, "broker.rack"), "the zone is not the rack")
        until(lambda: [b["status"]["disruptionsAllowed"] for b in release.get("pdb")["items"]] == [1, 1], "budgets")
        load = Load(release)
        for step in (_upgrade, _kill_a_process, _delete_a_pod_by_force, _lose_a_volume, _scale_up, _scale_down):
            load.run(step, release)
        load.stop()


CASES = [single_node, plain_cluster, cluster_under_load]
