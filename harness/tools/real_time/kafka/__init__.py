"""Runs on real Kafka clusters: `managed` ones that Fencepost starts, and `existing` ones of the user."""
