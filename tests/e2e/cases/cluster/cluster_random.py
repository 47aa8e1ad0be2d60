"""Random faults in a cluster under load.

PELTON_FAULT_SECONDS sets the duration (default 1800), and PELTON_FAULT_SEED repeats the choices of an earlier run. The
file `faults` in the cluster's work directory lists the faults as they begin.
"""

import collections
import os
import random
import time

from tests.e2e.case import case
from tests.support.cluster import own_cluster
from tests.support.cluster_load import PARTITIONS, TOPICS, Load
from tests.support.cluster_network import Network


class _Faults:
    """Each fault takes the brokers in a random order. repair() undoes all faults."""

    def __init__(self, cluster, network, chance):
        self._cluster, self._network, self._chance = cluster, network, chance

    def kill(self, nodes):
        nodes[0].kill9()

    def kill_all(self, nodes):
        for node in nodes:
            node.kill9()

    def stop(self, nodes):
        nodes[0].stop()

    def pause(self, nodes):
        if nodes[0].running():
            nodes[0].pause()

    def wipe(self, nodes):
        nodes[0].kill9()
        nodes[0].wipe()

    def reshard(self, nodes):
        nodes[0].kill9()
        nodes[0].overrides["pelton.shards"] = self._chance.randint(1, 3)

    def isolate(self, nodes):
        self._network.separate(nodes[:1])

    def separate_from_controllers(self, nodes):
        self._network.separate(nodes[:1], self._cluster.controllers)

    def separate_from_brokers(self, nodes):
        self._network.separate(nodes[:1], nodes[1:])

    def drop_requests(self, nodes):
        self._network.drop_requests(*nodes[:2])

    def drop_responses(self, nodes):
        for server in (nodes[1], *self._cluster.controllers):
            self._network.drop_responses(nodes[0], server)

    def kill_controller(self, _nodes):
        self._cluster.active_controller().kill9()

    def pause_controller(self, _nodes):
        self._cluster.active_controller().pause()

    def reassign(self, nodes):
        topic = self._chance.choice([*TOPICS, "__consumer_offsets", "__transaction_state"])
        self._cluster.reassign(topic, [node.id for node in nodes[:3]], self._chance.choice(PARTITIONS))

    def repair(self):
        self._network.heal()
        for node in self._cluster.nodes:
            if node.paused and node.alive():
                node.resume()
        self._cluster.expect_no_crash()
        self._cluster.start()
        self._cluster.await_in_sync()


# These faults can begin while another one is in effect.
_SECOND = (
    "kill",
    "pause",
    "isolate",
    "separate_from_controllers",
    "separate_from_brokers",
    "drop_requests",
    "drop_responses",
)
_FIRST = (*_SECOND, "kill_all", "stop", "wipe", "reshard", "kill_controller", "pause_controller", "reassign")


@case(heavy="takes 30 minutes")
def faults(context):
    """Four brokers hold three replicas of each partition. After one or two faults, the cluster must recover fully."""
    seconds = float(os.environ.get("PELTON_FAULT_SECONDS", 1800))
    seed = int(os.environ.get("PELTON_FAULT_SEED", random.randrange(1 << 32)))
    context.note(f"PELTON_FAULT_SEED={seed}")
    chance, counts = random.Random(seed), collections.Counter()
    overrides = {"replica.lag.time.max.ms": 4000, "replica.socket.timeout.ms": 5000}
    snapshots = {"metadata.log.max.record.bytes.between.snapshots": 50_000}
    cluster = own_cluster(context, 4, overrides, start=False, controllers=3, controller_overrides=snapshots)
    with Network(cluster) as network, open(cluster.work_dir / "faults", "w") as journal:
        load, injector = Load(context, cluster.start(), pause_ms=60), _Faults(cluster, network, chance)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for name in [chance.choice(_FIRST), *chance.sample(_SECOND, chance.randint(0, 1))]:
                nodes = chance.sample(list(cluster.brokers.values()), len(cluster.brokers))
                print(time.strftime("%T"), name, [node.id for node in nodes], file=journal, flush=True)
                cluster.expect_no_crash()
                getattr(injector, name)(nodes)
                counts[name] += 1
                time.sleep(chance.uniform(0, 8))  # About half of the faults outlast a session and the lag limit.
            print(time.strftime("%T"), "repair", file=journal, flush=True)
            injector.repair()
            cluster.elect()
            load.await_progress()
        load.verify()
    context.note(f"{counts.total()} faults: {dict(counts)}")
