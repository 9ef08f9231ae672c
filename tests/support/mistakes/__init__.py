"""Mistakes that tests plant in the model, in Kafka or in a check."""
