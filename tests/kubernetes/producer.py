"""Produces consecutive numbers until its standard input ends, and prints the outcome of each as a JSON line.

usage: producer.py SETTINGS TOPIC PARTITIONS
"""

import itertools
import json
import select
import sys

import confluent_kafka


def report(error, message):
    record = [message.partition(), message.offset(), int(message.value())]
    print(json.dumps({"error": error and str(error), "record": record, "seconds": message.latency()}), flush=True)


def main():
    settings, topic, partitions = sys.argv[1:]
    reliable = {"enable.idempotence": True, "delivery.timeout.ms": 900_000, "reconnect.backoff.max.ms": 1000}
    producer = confluent_kafka.Producer(json.loads(settings) | reliable)
    for number in itertools.count():
        producer.produce(topic, str(number), partition=number % int(partitions), on_delivery=report)
        producer.poll(0)
        if select.select([sys.stdin], [], [], 0.05)[0]:
            return producer.flush(300) != 0


if __name__ == "__main__":
    sys.exit(main())
