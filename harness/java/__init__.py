"""Finds Java and fetches the releases of Kafka and ZooKeeper."""
