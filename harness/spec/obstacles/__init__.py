"""The parts of a spec that whole Kafka cannot follow."""
