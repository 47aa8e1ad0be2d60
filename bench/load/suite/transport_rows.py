"""Runs the same loads in plaintext, with user-space TLS and with kernel TLS, for `run tls` and a publication."""

from collections.abc import Callable
from typing import Any

from bench.load.suite import kernel_tls, pair
from bench.load.suite.context import MIB, Context, UnsupportedError
from bench.load.suite.latency_rows import Latency
from bench.load.suite.throughput_rows import DEFAULT_BATCH, FlatOut

# With 10 rounds, a false difference in a row of two ratios is rarer than 1%. With 8, that holds for one ratio.
ROUNDS, PUBLISHED_ROUNDS = 10, 8
TRANSPORTS = {"plaintext": "Plaintext", "user-space": "User-space TLS", "kernel": "Kernel TLS"}
_LISTENERS = {"plaintext": False, "user-space": pair.USER_SPACE, "kernel": True}
_LOADS: dict[str, Callable[[str, object], Any]] = {
    "produce": lambda name, tls: FlatOut(name, "produce", 15, DEFAULT_BATCH, 100_000, tls),
    "consume": lambda name, tls: FlatOut(name, "fetch", 15, MIB, 5_000, tls),
    "latency": lambda name, tls: Latency(name, pair.PAGE_CACHE, 5_000, tls),
}


def row_name(load: str, transport: str) -> str:
    return f"transport-{load}-{transport}"


KERNEL_ROWS = [row_name(load, "kernel") for load in _LOADS]


class OverTransport:
    """Runs one load over one transport, and fails unless the kernel confirms that transport."""

    own_brokers = False
    has_raw = False
    rounds = PUBLISHED_ROUNDS

    def __init__(self, load: str, transport: str) -> None:
        self.name, self.tls = row_name(load, transport), _LISTENERS[transport]
        self._in_kernel = transport == "kernel"
        self._load = _LOADS[load](self.name, self.tls)
        self.has_kafka = not self._in_kernel
        self.warm_up_kinds = self._load.warm_up_kinds

    def sample(self, context: Context, kind: str) -> dict[str, float]:
        if self._in_kernel and not kernel_tls.is_available():
            raise UnsupportedError("the kernel's tls module is not loaded")
        sessions = kernel_tls.transmit_sessions()
        sample: dict[str, float] = self._load.sample(context, kind)
        if self._in_kernel and isinstance(self._load, Latency):
            # A latency sample rarely inspects the broker's sockets, so the kernel's counter has to suffice.
            sample["kernel_tls"] = int(kernel_tls.transmit_sessions() > sessions)
        if bool(sample.get("kernel_tls")) != self._in_kernel:
            found = "did not encrypt" if self._in_kernel else "encrypted"
            raise AssertionError(f"the kernel {found} the connection; see the broker's log, which --keep preserves")
        return sample


CASES = [
    (f"{title}, {load}", OverTransport(load, transport)) for load in _LOADS for transport, title in TRANSPORTS.items()
]
