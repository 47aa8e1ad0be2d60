"""Starts a Kubernetes cluster with one node inside the sandbox. Its files are in the working directory."""

import functools
import json
import pathlib
import resource

from tests.kubernetes import images, programs
from tests.kubernetes.sandbox import call, daemon, succeeds, until
from tests.support import certificates

ADDRESS = "10.244.0.1"
ZONE = "zone-a"
_PODS, _SERVICES = "10.244.0.0/24", "10.96.0.0/24"
_VOLUMES = 32
# The kubelet demands these values, which are global to the host. It sees files instead, so the kernel is unchanged.
_KERNEL_SETTINGS = {
    "kernel/keys/root_maxbytes": 25_000_000,
    "kernel/keys/root_maxkeys": 1_000_000,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
}


def write(name, content):
    """Writes text, or any other value as JSON, and returns the absolute path."""
    path = pathlib.Path(name).absolute()
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content, default=str))
    return path


def _create_network():
    # A bridge without an address of its own would change it whenever a pod leaves.
    call("ip", "link", "add", "pods", "up", "address", "02:00:00:00:00:01", "type", "bridge")
    call("ip", "address", "add", f"{ADDRESS}/24", "dev", "pods")
    call("ip", "route", "add", _SERVICES, "dev", "pods")
    write("/proc/sys/net/ipv4/ip_forward", "1")
    write("/proc/sys/net/bridge/bridge-nf-call-iptables", "1")
    bridge = {"type": "bridge", "bridge": "pods", "hairpinMode": True, "isDefaultGateway": True}
    bridge["ipam"] = {"type": "host-local", "subnet": _PODS}
    write("/etc/pods/pods.conflist", {"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge]})


def _start_runtime():
    config = f"""version = 2
        disabled_plugins = ["io.containerd.internal.v1.opt"]
        [plugins."io.containerd.grpc.v1.cri"]
        disable_apparmor = true
        restrict_oom_score_adj = true
        sandbox_image = "{images.PAUSE}"
        cni = {{conf_dir = "/etc/pods", bin_dir = "{programs.runtimes()}/lib/cni"}}
    """
    daemon("containerd", config=write("containerd.toml", config))
    until(lambda: succeeds("ctr", "version"), "containerd")
    call("ctr", "--namespace=k8s.io", "images", "import", images.ARCHIVE)


def _start_control_plane(authority, identity):
    server = {"server": f"https://{ADDRESS}:6443", "certificate-authority": authority.certificate}
    kubeconfig = {
        "clusters": [{"name": "test", "cluster": server}],
        "users": [{"name": "test", "user": {"client-certificate": identity.certificate, "client-key": identity.key}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    write("kubeconfig", kubeconfig).chmod(0o600)
    daemon("etcd", data_dir="/run/etcd")
    daemon(
        "kube-apiserver",
        advertise_address=ADDRESS,
        authorization_mode="RBAC",
        client_ca_file=authority.certificate,
        etcd_servers="http://127.0.0.1:2379",
        feature_gates="PodTopologyLabelsAdmission=true",
        kubelet_client_certificate=identity.certificate,
        kubelet_client_key=identity.key,
        service_account_issuer="https://kubernetes.default.svc",
        service_account_key_file=identity.certificate,
        service_account_signing_key_file=identity.key,
        service_cluster_ip_range=_SERVICES,
        tls_cert_file=identity.certificate,
        tls_private_key_file=identity.key,
    )
    until(lambda: succeeds("kubectl", "get", "--raw=/readyz"), "the API server")
    flags = {"kubeconfig": "kubeconfig", "leader_elect": False, "secure_port": 0}
    daemon("kube-controller-manager", flex_volume_plugin_dir="/run/plugins", node_monitor_grace_period="1h", **flags)
    daemon("kube-scheduler", **flags)


def _start_kubelet(authority):
    for name, value in _KERNEL_SETTINGS.items():
        call("mount", "--bind", "--read-only", write(f"sysctl/{name}", value), f"/proc/sys/{name}")
    config = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "authentication": {"x509": {"clientCAFile": authority.certificate}},
        "clusterDNS": [ADDRESS],
        "clusterDomain": "cluster.local",
        "enforceNodeAllocatable": [],
        # The images could not be pulled again, so a full disk must not remove them.
        "evictionHard": {"nodefs.available": "0%"},
        "imageGCHighThresholdPercent": 100,
        "failSwapOn": False,
        "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
        "oomScoreAdj": 0,
        "protectKernelDefaults": True,
        "resolvConf": "",
        # A changed Secret reaches the pods after this time instead of a minute.
        "syncFrequency": "20s",
        "volumePluginDir": "/run/plugins",
    }
    zone = f"topology.kubernetes.io/zone={ZONE}"
    daemon("kubelet", config=write("kubelet.json", config), kubeconfig="kubeconfig", node_ip=ADDRESS, node_labels=zone)
    until(lambda: succeeds("kubectl", "wait", "--for=condition=Ready", "node/node"), "the node")


def _start_services():
    # With these zeros, kube-proxy leaves the kernel's connection tracking as it is.
    conntrack = [
        f"--conntrack-{name}=0" for name in ("max-per-core", "tcp-timeout-established", "tcp-timeout-close-wait")
    ]
    daemon("kube-proxy", *conntrack, kubeconfig="kubeconfig", cluster_cidr=_PODS, oom_score_adj=0)
    # Real clusters also cache names for 30 s, which has caused trouble in rolling updates.
    corefile = """cluster.local {
          cache 30
          kubernetes {
            kubeconfig kubeconfig
            ttl 30
          }
        }
    """
    daemon("coredns", conf=write("Corefile", corefile))
    until(lambda: succeeds("getent", "hosts", "kubernetes.default.svc.cluster.local"), "CoreDNS")


def _volume(index):
    """Returns a volume that resembles a new disk: it belongs to root and has lost+found."""
    folder = pathlib.Path(f"/var/lib/volumes/disk-{index}")
    (folder / "lost+found").mkdir(mode=0o700, parents=True)
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "100Gi"},
        "local": {"path": str(folder)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": folder.name}, "spec": spec}


@functools.cache
def start():
    """Returns the cluster's certificate authority. The cluster runs until the sandbox ends."""
    authority = certificates.Authority(pathlib.Path.cwd())
    identity = authority.issue("admin", "/O=system:masters/CN=admin", f"IP:{ADDRESS}")
    _create_network()
    _start_runtime()
    _start_control_plane(authority, identity)
    _start_kubelet(authority)
    _start_services()
    call("kubectl", "create", "--filename=-", input="\n".join(json.dumps(_volume(i)) for i in range(_VOLUMES)))
    return authority
