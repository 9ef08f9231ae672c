"""Hypothesis strategies for sequences of steps."""
