"""The consumer group protocol (KIP-848): the coordinator assigns, and each member reconciles on its own."""
