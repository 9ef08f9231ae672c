"""Histories of Kafka and ZooKeeper that a test writes event by event."""
