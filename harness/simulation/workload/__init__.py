"""The second stage of a run: generates the operations and faults that its spec lacks. Start with `generation.py`."""
