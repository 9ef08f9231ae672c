"""Scripts that show a flaw of Kafka on real brokers (`--flaw`), each with a control that lacks one step.

A schedule injects faults at fixed times. A script instead waits for the cluster's state before each step. Its clients
are unmodified librdkafka, its faults are those of schedules, and the general rules check its history.
"""
