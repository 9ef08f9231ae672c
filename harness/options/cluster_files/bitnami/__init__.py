"""Reads the values of Bitnami's Helm chart for Kafka, by the version of that chart."""
