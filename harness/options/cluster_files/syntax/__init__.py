"""Texts with their positions: YAML, HCL and variables, and whether a text has a bearing on Kafka."""
