"""Kafka clusters that Fencepost starts itself."""
