"""Whole simulated clusters, assembled from controllers, brokers, ZooKeeper servers and clients."""
