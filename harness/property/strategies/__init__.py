"""Hypothesis strategies. Users import them from `fencepost.strategies` and `fencepost.testing`."""
