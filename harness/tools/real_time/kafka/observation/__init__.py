"""What can be observed of a real Kafka cluster from outside: leaders, committed metadata and figures."""
