"""The row of new clients over TLS."""

import subprocess

from bench.load.suite import measure, pair
from bench.load.suite.read_rows import beside_unrelated, waiting_consumer


class Handshakes:
    """Full handshakes with an ECDSA P-256 key, or with an RSA one: as many as get through, and then at a set rate
    beside a consumer that waits at the end of a partition, on the plain listener. `raw`: OpenSSL's own server in
    memory."""

    own_brokers = False
    has_raw = True

    def __init__(self, name, per_s, seconds, tls=True):
        self.name, self.per_s, self.seconds, self.tls = name, per_s, seconds, tls

    def sample(self, context, kind):
        seconds = context.size(self.seconds, 3)
        new_clients = [*context.access(kind, self.tls).program_options(), "--pid", context.access(kind).pid]
        most = measure.program("handshakes", *new_clients, "--seconds", context.size(self.seconds, 2))
        alone = waiting_consumer(context.access(kind), f"{self.name}-{context.round}-alone", seconds)
        topic = f"{self.name}-{context.round}-beside"
        offered, beside = self._storm(new_clients, context.access(kind), topic, seconds)
        control = beside_unrelated(context, kind, beside,
                                   lambda other: self._storm(new_clients, other, topic, seconds)[1])
        return {"handshakes_per_s": most["per_s"], "cpu_us_per_handshake": most["broker_us"],
                "client_us_per_handshake": most["client_us"],
                "offered_per_s": self.per_s, "made_per_s": offered["per_s"],
                "alone_p99_us": alone["p99"], "beside_p99_us": beside["p99"],
                "beside_of_alone": beside["p99"] / alone["p99"], **control}

    def _storm(self, new_clients, tail_broker, topic, seconds):
        """Returns the results of the new clients and of the tail consumer."""
        # They begin before the consumer's warm-up is over and end after it.
        crowd = measure.processes.spawn(
            [measure.PROGRAMS / "handshakes", *new_clients, "--per-s", self.per_s, "--seconds", seconds + 3],
            stdout=subprocess.PIPE, text=True)
        beside = waiting_consumer(tail_broker, topic, seconds)
        return measure.json.loads(crowd.communicate(timeout=120)[0]), beside

    def raw_sample(self, context):
        server = context.pair.rsa_server if self.tls == pair.RSA else context.pair.server
        result = measure.program("raw_handshake", "--tls-server", server.pem, "--tls-ca", context.pair.ca)
        return {"cpu_us_per_handshake": result["server_us"], "client_us_per_handshake": result["client_us"]}
