"""Rules about committed offsets of consumers, and who may commit them."""
