"""Runs parts of Kafka's own code in the simulation. Each part has a folder; what they share is here."""
