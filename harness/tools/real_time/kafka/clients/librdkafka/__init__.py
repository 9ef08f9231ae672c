"""The clients that use librdkafka (confluent-kafka): transactions, and consumers with the user's settings.

kafka-python has no KIP-848. Both libraries speak only version 1 of the transaction protocol. Only runs that need these
clients import this package.
"""
