"""Partitions.

These rules are about the replicas of a partition: their logs, their high watermarks and the ISR.
"""
