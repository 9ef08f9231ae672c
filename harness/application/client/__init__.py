"""`fencepost client`: a campaign against a Kafka client library, through a driver that speaks JSON lines."""
