"""Runs on a real ZooKeeper ensemble: its servers and its clients."""
