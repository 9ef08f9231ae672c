"""Consumer offsets.

These rules are about the offsets that groups commit, in Kafka or in ZooKeeper.
"""
