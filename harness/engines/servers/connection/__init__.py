"""Connections to a real Kafka cluster: client construction, security settings and error names."""
