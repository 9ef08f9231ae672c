"""Benchmarks the same cluster with ZooKeeper and with KRaft, in virtual time.

A measurement starts a cluster whose topics already exist, waits until it is idle, injects one fault or request, and
measures the reaction. It runs the full model with Kafka's default timeouts. `assumptions` holds the latencies and
processing times, which are printed with the results.
"""
