"""Kafka's Raft client and metadata log as each node's replica."""
