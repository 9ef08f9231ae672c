"""Reads what a running cluster reports, to us or to Kafka's tools."""
