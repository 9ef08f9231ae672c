"""Transactions.

These rules are about transactional producers, their coordinators and markers, and reads at `read_committed`.

Kafka does not promise the following, so none of it is a violation: isolation of writes, that a commit is visible at
once or in all partitions together, or that an abort rewinds the consumer.
"""
