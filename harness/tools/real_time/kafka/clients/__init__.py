"""The clients that use a real Kafka cluster and record their operations."""
