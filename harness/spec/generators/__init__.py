"""Generates the operations and faults that a spec lacks. Start with `generation.py`."""
