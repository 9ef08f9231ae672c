"""Exchanges in Kafka's protocol."""
