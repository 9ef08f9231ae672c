"""The messages that nodes exchange, with Kafka's names. A message must not be changed after it is sent."""
