"""Consumer groups: what coordinators decide in the consumer protocol (KIP-848), and what consumers of any protocol own.

A consumer is one KafkaConsumer object. It reports its partitions only if the run sets its protocol, its assignor or
automatic commits; the header then has `reports_rebalances`.
"""
