"""Rules about the cluster's metadata: who may change it, what it is, and who follows it."""
