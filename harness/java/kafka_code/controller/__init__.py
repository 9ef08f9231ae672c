"""Kafka's own controller classes as the decisions of a simulated controller, and their comparison with the model's."""
