"""Clients older than Kafka 0.9, which find brokers through ZooKeeper and keep their consumer groups there."""
