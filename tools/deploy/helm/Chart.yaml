apiVersion: v2
name: pelton
description: A low-latency broker for the Apache Kafka protocol, as a single node or as a cluster
version: 0.8.0
kubeVersion: ">=1.28.0-0"
