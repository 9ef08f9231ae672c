"""The parts of a spec that real Kafka cannot follow, in real time and in virtual time."""
