"""ZooKeeper.

These rules are about ZooKeeper's servers and sessions, and about how Kafka uses them. Those marked *ensemble* use only
what the clients of a real ensemble saw.
"""
