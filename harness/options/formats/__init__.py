"""Readers of the formats that both `advise` and `exec` take. They know nothing of Kafka."""
