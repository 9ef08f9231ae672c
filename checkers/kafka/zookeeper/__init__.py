"""Rules about ZooKeeper itself, and about what Kafka's brokers and controllers do there."""
