"""The metadata of a real Kafka cluster, as it is observed from outside."""
