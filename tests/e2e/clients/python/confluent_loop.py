"""The consume-transform-produce loop that cases/coordinator/exactly_once.py describes, with librdkafka.

usage: confluent_loop.py BOOTSTRAP PROTOCOL NAME"""

import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer


def retry(operation, *arguments):
    while True:
        try:
            return operation(*arguments)
        except KafkaException as failure:
            if not failure.args[0].retriable():
                raise


def transact(consumer, producer, messages, output):
    """Returns whether the transaction was committed."""
    producer.begin_transaction()
    try:
        for message in messages:
            producer.produce(output, message.value().upper(), partition=message.partition())
        producer.flush()
        positions = consumer.position(consumer.assignment())
        retry(producer.send_offsets_to_transaction, positions, consumer.consumer_group_metadata())
        if input("open\n") == "commit":
            retry(producer.commit_transaction)
            return True
    except KafkaException as failure:
        if not failure.args[0].txn_requires_abort():
            raise
        print(failure, file=sys.stderr)
    retry(producer.abort_transaction)
    return False


def main(bootstrap, protocol, name):
    # After librdkafka has bootstrapped again, send_offsets_to_transaction() never returns, also with Apache Kafka.
    common = {"bootstrap.servers": bootstrap, "metadata.recovery.strategy": "none", "reconnect.backoff.max.ms": 200}
    producer = Producer(common | {"transactional.id": name, "transaction.timeout.ms": 600_000})
    retry(producer.init_transactions)
    settings = {"group.id": name, "group.protocol": protocol, "enable.auto.commit": False}
    settings |= {"auto.offset.reset": "earliest", "isolation.level": "read_committed", "fetch.wait.max.ms": 100}
    if protocol == "classic":
        settings |= {"session.timeout.ms": 3000, "heartbeat.interval.ms": 200}
    consumer = Consumer(common | settings)
    consumer.subscribe([f"{name}-in"])
    while True:
        messages = [message for message in consumer.consume(5, 0.1) if not message.error()]
        if messages and not transact(consumer, producer, messages, f"{name}-out"):
            for partition in consumer.committed(consumer.assignment()):
                if partition.offset < 0:
                    partition.offset = OFFSET_BEGINNING
                consumer.seek(partition)


if __name__ == "__main__":
    main(*sys.argv[1:])
