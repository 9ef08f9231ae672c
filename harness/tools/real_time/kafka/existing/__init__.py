"""The user's own Kafka cluster, reached with --bootstrap-server."""
