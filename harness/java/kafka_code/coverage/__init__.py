"""Which code a patch of Kafka changes, and whether that has run. It knows nothing of what the classes do."""
