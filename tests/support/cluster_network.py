"""Gives each node of a cluster its own network namespace, and drops or delays packets between them.

The test process moves into a further namespace, which routes between the nodes. The test and its clients therefore
reach every node at all times. None of the namespaces has a link to the machine's network or a name, so they disappear
with their processes.
"""

import collections
import contextlib
import ctypes
import fcntl
import ipaddress
import os
import pathlib
import select
import struct
import threading
import time

from tests.e2e.case import Impossible
from tests.support import cache, java_clients, processes

_CLONE_NEWNET = 0x40000000
_TUNSETIFF, _IFF_TUN, _IFF_NO_PI = 0x400454CA, 0x1, 0x1000
_libc = ctypes.CDLL(None, use_errno=True)


def _check(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _ip(*commands):
    processes.run(["ip", "-batch", "-"], timeout=60, input="".join(f"{command}\n" for command in commands))


def _return_packets_late(device, seconds, ended):
    held = collections.deque()
    while not ended.is_set() or held:
        if select.select([device], [], [], 0.005)[0]:
            held.append((time.monotonic() + seconds, device.read(65536)))
        while held and (ended.is_set() or held[0][0] <= time.monotonic()):
            device.write(held.popleft()[1])


class Network:
    """Enter it with `with` before the cluster starts."""

    def __init__(self, cluster):
        self._cluster, self._rules, self._cleanup = cluster, set(), contextlib.ExitStack()

    def __enter__(self):
        if os.geteuid() != 0:
            raise Impossible("only root can route between network namespaces")
        # Downloads are impossible inside the namespace.
        cache.program("ip", "iproute2")
        java_clients.reference_command("ClusterLoad.java")
        with self._cleanup:
            original = self._current_namespace()
            try:
                router = self._enter_new_namespace()
                self._cleanup.callback(lambda: _check(_libc.setns(original, _CLONE_NEWNET)))
                pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
            except OSError as error:
                raise Impossible(f"cannot route in a network namespace: {error}") from error
            _ip("link set lo up")
            for node in self._cluster.nodes:
                self._attach(node, router)
            self._cleanup = self._cleanup.pop_all()
        return self

    def __exit__(self, *_):
        self._cleanup.close()

    def drop_requests(self, client, server):
        """Affects only the connections that `client` opens to `server`, so the opposite direction keeps working."""
        self._drop(f"from {client.host} to {server.host} ipproto tcp dport {server.port}")

    def drop_responses(self, client, server):
        """A request on an established connection still reaches the server and takes effect."""
        self._drop(f"from {server.host} to {client.host} ipproto tcp sport {server.port}")

    @contextlib.contextmanager
    def rejecting(self, first, second):
        """Resets the connections between two nodes, and refuses new ones. Each claims the other's address for that."""

        def change(verb):
            for node, other in ((first, second), (second, first)):
                processes.run([*node.runner, "ip", "address", verb, f"{other.host}/32", "dev", "lo"], timeout=60)

        change("add")
        try:
            yield
        finally:
            change("del")

    def separate(self, nodes, others=None):
        """Drops all packets between `nodes` and `others`, which default to the rest of the cluster."""
        for node in nodes:
            for other in others or self._cluster.nodes:
                if other not in nodes:
                    self._drop(f"from {node.host} to {other.host}")
                    self._drop(f"from {other.host} to {node.host}")

    @contextlib.contextmanager
    def delayed(self, node, seconds):
        """Delays the packets from `node` to all other nodes. They pass through a TUN device, because not every kernel
        has netem."""
        with open("/dev/net/tun", "r+b", buffering=0) as device:
            fcntl.ioctl(device, _TUNSETIFF, struct.pack("16sH22x", b"delay", _IFF_TUN | _IFF_NO_PI))
            for name in ("all", "delay"):
                pathlib.Path(f"/proc/sys/net/ipv4/conf/{name}/rp_filter").write_text("0")
            ended = threading.Event()
            thread = threading.Thread(target=_return_packets_late, args=(device, seconds, ended))
            rule = f"priority 200 iif node{node.id} lookup 200"
            _ip("link set delay txqueuelen 10000 up", "route add default dev delay table 200", f"rule add {rule}")
            thread.start()
            try:
                yield
            finally:
                _ip(f"rule del {rule}")
                ended.set()
                thread.join()

    def move(self, node):
        """Gives the node the next address. Its port at the former one drops all packets."""
        self._drop(f"to {node.host} ipproto tcp dport {node.port}")
        node.host = str(ipaddress.ip_address(node.host) + 1)
        processes.run([*node.runner, "ip", "address", "add", f"{node.host}/24", "dev", "uplink"], timeout=60)

    @staticmethod
    def is_connecting(client, server):
        """Returns whether `client` waits for the response to a SYN that it has sent to the port of `server`."""
        return f":{server.port:04X} 02 " in pathlib.Path(f"/proc/{client.pid}/net/tcp").read_text()

    @contextlib.contextmanager
    def inside(self, node):
        """Lets this thread reach the listeners on the node's loopback address."""
        router = self._current_namespace()
        with open(f"/proc/{node.pid}/ns/net") as namespace:
            _check(_libc.setns(namespace.fileno(), _CLONE_NEWNET))
        try:
            yield
        finally:
            _check(_libc.setns(router, _CLONE_NEWNET))

    def heal(self):
        _ip(*["rule del priority 100"] * len(self._rules))
        self._rules.clear()

    def _drop(self, selector):
        if selector not in self._rules:
            _ip(f"rule add priority 100 {selector} blackhole")
            self._rules.add(selector)

    def _current_namespace(self):
        descriptor = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self._cleanup.callback(os.close, descriptor)
        return descriptor

    def _enter_new_namespace(self):
        _check(_libc.unshare(_CLONE_NEWNET))
        return self._current_namespace()

    def _attach(self, node, router):
        descriptors, link, gateway = f"/proc/{os.getpid()}/fd", f"node{node.id}", f"198.18.{node.id}.1"
        node.host = f"198.18.{node.id}.2"  # RFC 2544 reserves this range for tests.
        node.runner = ("nsenter", f"--net={descriptors}/{self._enter_new_namespace()}")
        _ip(
            f"link add name uplink type veth peer name {link} netns {descriptors}/{router}",
            f"address add {node.host}/24 dev uplink",
            "link set lo up",
            "link set uplink up",
            f"route add 198.18.0.0/16 via {gateway}",
        )
        _check(_libc.setns(router, _CLONE_NEWNET))
        _ip(f"address add {gateway}/24 dev {link}", f"link set {link} up")
