"""Runs steps on the model."""
