"""The consumer group protocol (KIP-848): the coordinator assigns, and each member reconciles on its own.

Here a *consumer group* is a group of this protocol, as opposed to a *classic group*. The *target* is KIP-848's target
assignment. A *shard* is one loaded partition of __consumer_offsets. A group's records are the *rows* of five *tables*,
one for each type of record (`groups.consumer_records`).
"""
