"""Requests in a form that means the same to the model and to real Kafka."""
